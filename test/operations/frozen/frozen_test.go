//go:build interop

package frozen

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/relay"
)

// unnoticed keeps a paused node in the metadata, and in its roles.
var unnoticed = fixture.With(real.PatientPeers, "zookeeper.session.timeout.ms=40000")

//tier:release limits the time on the clock, which needs a machine that is not busy
func TestEveryReaderEndsInTimeBesideAFrozenNode(t *testing.T) {
	for id := 1; id <= 3; id++ {
		t.Run(fmt.Sprint("node ", id), func(t *testing.T) {
			c := startWithReaders(t)
			readers := allReaders(t, c.User)
			healthy := runOnHealthyCluster(t, readers)

			byTime := slices.SortedFunc(slices.Values(healthy), func(a, b outcome) int { return cmp.Compare(a.took, b.took) })
			usual := byTime[len(byTime)*3/4].took

			frozen := c.Node(id)
			frozen.Freeze()
			defer frozen.Thaw()
			name := regexp.MustCompile(fmt.Sprintf(`(?i)broker %d\b|brokers \[%d\]|%s`, id, id, regexp.QuoteMeta("at "+frozen.Addr)))
			for i, o := range runAtOnce(readers) {
				// A hundred readers at once wait for the CPU, all the more on a busy machine. The healthy round shows for how long.
				limit := 15*time.Second + healthy[i].took + 3*usual
				isAsBefore := o.status == healthy[i].status && (o.output == healthy[i].output || o.status == http.StatusNotImplemented)
				hasResult := o.succeeded() || isAsBefore
				if o.took > limit || !hasResult && !name.MatchString(o.output) {
					t.Errorf("%s ends with %d after %v, want its result or the name of broker %d within %v:\n%.500s", readers[i].name, o.status, o.took, id, limit, o.output)
				} else if o.took > 14*time.Second {
					t.Logf("%s took %v, and %v without the fault", readers[i].name, o.took, healthy[i].took)
				}
			}
		})
	}
}

//tier:release runs every reader twice more
func TestAPauseFailsNoReader(t *testing.T) {
	c := startWithReaders(t, unnoticed)
	readers := allReaders(t, c.User)
	healthy := runOnHealthyCluster(t, readers)

	c.Node(2).Freeze()
	thaw := time.AfterFunc(8*time.Second, c.Node(2).Thaw)
	defer thaw.Stop()
	checkNoneFails(t, readers, healthy, runAtOnce(readers))
}

//tier:release runs every reader twice more
func TestALongRoundTripFailsNoReader(t *testing.T) {
	var distant []string
	behindRelay := func(t testing.TB, n *fixture.Node) {
		address := "127.0.0.1:" + real.FreePort(t)
		front := relay.Start(t, address, relay.Options{Delay: 500 * time.Millisecond})
		distant = append(distant, front.Addr)
		n.Properties = append(n.Properties,
			fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,FAR://%s", n.Addr, n.Controller, address),
			fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,FAR://%s", n.Addr, front.Addr),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,FAR:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT")
	}
	c := startWithReaders(t, unnoticed, behindRelay)
	near := runOnHealthyCluster(t, allReaders(t, c.User))

	readers := allReaders(t, c.At(strings.Join(distant, ",")))
	checkNoneFails(t, readers, near, runAtOnce(readers))
}

// checkNoneFails allows status to call the cluster degraded, which is its result.
func checkNoneFails(t *testing.T, readers []reader, healthy, got []outcome) {
	t.Helper()
	for i, o := range got {
		isVerdict := readers[i].name == "status" && o.status == cli.ExitDegraded
		if !o.succeeded() && o.status != healthy[i].status && !isVerdict {
			t.Errorf("%s ends with %d after %v, want %d:\n%.500s", readers[i].name, o.status, o.took, healthy[i].status, o.output)
		}
	}
}

//tier:release keeps a node frozen until the commands have given up on it
func TestLongCommandsOutlastAFreeze(t *testing.T) {
	c := startWithReaders(t)
	c.Run("topics create skewed --replica-assignment 1:2,1:2,1:2")
	filler := c.Client()
	for partition := range int32(3) {
		for range 2 { // the throttle delays only the fetches after the first, which takes one such batch
			c.Send(filler, "skewed", partition, "k="+strings.Repeat("v", 900_000))
		}
	}

	followers := []*real.Process{
		real.Start(t, "consume", c.Command("consume orders --from-beginning --follow")),
		real.Start(t, "consume in a group", c.Command("consume orders --follow --group b --commit-on-write")),
	}
	produce := c.Command("produce orders --partition 1")
	input, err := produce.StdinPipe()
	fixture.Check(t, err)
	producer := real.Start(t, "produce", produce)
	pass := func(line string) {
		_, err := fmt.Fprintln(input, line)
		fixture.Check(t, err)
		for _, f := range followers {
			f.UntilRunning(2*time.Minute, "the record "+line, func() bool { return strings.Contains(f.Output(), line) })
		}
	}
	pass("before")
	rebalance := real.Start(t, "rebalance", c.Command("rebalance execute --throttle 100000"))
	c.Await("status", "Moves in progress")

	// This node leads the partition. A reader that names it shows that the freeze has lasted long enough.
	c.Node(2).Freeze()
	silenced := real.Start(t, "a command that knows only the frozen node", c.Via(c.Node(2)).Command("topics list"))
	pass("during")
	if status := silenced.Wait(time.Minute); status != 1 || !strings.Contains(silenced.Output(), c.Node(2).Addr+" did not respond") {
		t.Errorf("topics list at the frozen node exits with %d, want 1 and its address:\n%s", status, silenced.Output())
	}
	c.Node(2).Thaw()
	pass("after")

	fixture.Check(t, input.Close())
	for name, p := range map[string]*real.Process{"produce": producer, "rebalance": rebalance} {
		if status := p.Wait(3 * time.Minute); status != 0 {
			t.Errorf("%s exits with %d, want 0:\n%s", name, status, p.Output())
		}
	}
	if got := c.Read("orders", 1); len(got) != 4 {
		t.Errorf("records = %q, want the first, and each of the three lines once", got)
	}
}
