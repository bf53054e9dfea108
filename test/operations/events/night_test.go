//go:build interop && release

package events

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// twentyTimesFaster shortens the history's times, and those of retention to match.
var twentyTimesFaster = fixture.With("history.interval.ms=500", "log.retention.check.interval.ms=15000", "log.segment.delete.delay.ms=3000")

// night is a cluster on which much goes wrong while nobody watches.
type night struct {
	*fixture.Secured
	t                        *testing.T
	posts                    *receiver
	bob, carol, shop, loader fixture.User
}

func TestEventsExplainABadNight(t *testing.T) {
	t.Parallel()
	posts := &receiver{}
	server := httptest.NewServer(posts)
	t.Cleanup(server.Close)

	n := &night{t: t, posts: posts, Secured: fixture.Init(t, 3, fixture.OnDisks(400), twentyTimesFaster, fixture.With("notify.url="+server.URL))}
	const everything = "--operation All --topic clicks --group *"
	n.bob, n.carol = addUser(n.Secured, "bob", everything), addUser(n.Secured, "carol", everything)
	n.shop, n.loader = addUser(n.Secured, "shop", everything), addUser(n.Secured, "loader", everything)
	n.Run("topics create clicks --partitions 3 --config retention.ms=3d --config segment.ms=5s")
	n.Run("status --wait=1m")

	began := time.Now()
	n.write(n.shop, "checkout", 100)
	dashboard := n.consume("dashboard")
	old := n.moveAStoppedGroup()
	n.shortenTheRetention(dashboard)
	n.breakNodes()
	n.loop()
	n.flood()

	n.Await("status", "The cluster is healthy")
	n.AwaitGone("events", "have been rejected") // the history notes the end at its next check
	output := n.Succeeds("events --since " + began.Format("2006-01-02T15:04:05"))
	t.Logf("barnabas events:\n%s\nstatus:\n%s\nposts:\n%s", output, n.Run("status"), posts)

	n.expectExplained("the commands", n.Run("status")+output, old)
	n.expectExplained("the web UI", n.browse(began), old)
	if lines := strings.Count(output, "\n"); lines > 27 {
		t.Errorf("the night takes %d lines, want about 20 and the peaks", lines)
	}

	// An event says "at least" if its broker was killed soon after the loss. The warnings have outlasted each kill.
	n.Succeeds("status", `group "billing" has lost`, `group "dashboard" has lost`)
	posts.expectEachOnce(t, "disk-full", "group-lost-records", "broker-down")
}

// expectExplained asks the questions of the morning after. old are the offsets that the moved group had.
func (n *night) expectExplained(source, output string, old []any) {
	for question, pattern := range map[string]string{
		"whether anything happened":                `In the last 24 hours: unread records lost in 1 topic.*node failure`,
		"who changed the retention, and from what": `bob set retention.ms of clicks from 3d to 20s`,
		"who moved the group":                      `(?s)bob moved group billing back by .*carol moved group billing forward`,
		"from which offsets":                       fmt.Sprintf(`clicks-0 from %d to 0, clicks-1 from %d to 0, clicks-2 from %d to 0`, old...),
		"did a running group lose records":         `group dashboard lost (at least )?[\d,]+ unread records of clicks`,
		"which node flapped, and when":             `(?s):\d\d  node 3 crashed or was killed.*:\d\d  node 3 was unreachable for`,
		"were disks full, and writes rejected":     `had a full disk for .*acks=all were rejected`,
		"who flooded, and how fast":                `writes to clicks rose from .* to \d.* MiB/s .*loader \(client backfill\)`,
		"how far behind were the groups":           `Highest lags: .*billing [\d,]+ records`,
		"did a group loop, and why":                `group search rebalanced \d+ times.*indexer.*max.poll.interval.ms`,
	} {
		if !regexp.MustCompile(pattern).MatchString(output) {
			n.t.Errorf("nothing in %s says %s: want a match of %s", source, question, pattern)
		}
	}
}

// browse returns what the admin reads in a node's web UI.
func (n *night) browse(since time.Time) string {
	script := real.Playwright(n.t, "../ui/browser/night.js")
	script.Env = append(script.Env, "UI=https://"+n.Address(1, fixture.UIPort)+"/", "PASSWORD="+n.Password, "SINCE="+since.Format(time.RFC3339))
	pages := real.Run(n.t, patience, script)
	n.t.Logf("the web UI:\n%s", pages)
	return pages
}

// write sends records of 1 KiB at a rate per second, until the test ends or stop is called.
func (n *night) write(u fixture.User, clientID string, rate int) (stop func()) {
	producer := u.Client(kgo.ClientID(clientID))
	ctx, cancel := context.WithCancel(n.t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		value := make([]byte, 1024)
		for pace := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-pace {
			for i := range rate / 10 {
				producer.TryProduce(ctx, &kgo.Record{Topic: "clicks", Partition: int32(i % 3), Value: value}, nil)
			}
		}
	})
	n.t.Cleanup(writing.Wait)
	return func() {
		cancel()
		writing.Wait()
		producer.Close()
	}
}

// consume runs a member of a group until the test ends or its client is closed.
func (n *night) consume(group string) *kgo.Client {
	consumer := n.shop.Client(kgo.ClientID(group+"-app"), kgo.ConsumerGroup(group), kgo.ConsumeTopics("clicks"), kgo.AutoCommitInterval(time.Second))
	var polling sync.WaitGroup
	polling.Go(func() {
		for n.t.Context().Err() == nil && !consumer.PollFetches(n.t.Context()).IsClientClosed() {
			continue
		}
	})
	n.t.Cleanup(polling.Wait)
	return consumer
}

// moveAStoppedGroup returns the offsets that the group had.
func (n *night) moveAStoppedGroup() (old []any) {
	billing := n.consume("billing")
	n.Eventually(func() error {
		if offset := n.Committed("billing", "clicks", 2); offset < 100 {
			return fmt.Errorf("billing has committed offset %d, want 100", offset)
		}
		return nil
	})
	billing.Close()
	for partition := range int32(3) {
		old = append(old, n.Committed("billing", "clicks", partition))
	}

	n.bob.Run("groups reset-offsets billing --topic clicks --to-earliest --execute")
	n.carol.Run("groups reset-offsets billing --topic clicks --to-latest --execute")
	return old
}

// shortenTheRetention deletes records under a stopped group, and under one whose consumer has paused.
func (n *night) shortenTheRetention(dashboard *kgo.Client) {
	dashboard.PauseFetchTopics("clicks")
	n.bob.Run("configs set clicks retention.ms=20s --yes")
	n.Eventually(func() error {
		for partition := range int32(3) {
			start, _, err := n.Bounds("clicks", partition)
			if committed := n.Committed("dashboard", "clicks", partition); err != nil || start < committed+100 {
				return fmt.Errorf("partition %d starts at %d (%v), want it well past %d", partition, start, err, committed)
			}
		}
		return nil
	})
	n.bob.Run("configs alter clicks --delete-config retention.ms --yes")

	dashboard.ResumeFetchTopics("clicks")
	n.Await("events", "group dashboard lost", "group billing lost")
	n.consume("billing")
}

func (n *night) breakNodes() {
	others := n.Via(n.Node(1), n.Node(2))
	n.Node(3).Kill()
	others.Await("events", "node 3 has been unreachable", "broker 3 is missing (down)")
	real.Until(n.t, patience, "the post of broker-down", func() bool { return strings.Contains(n.posts.String(), "broker-down") })
	n.Start(n.Node(3))
	n.Run("status --wait=2m")

	n.Node(3).Freeze()
	others.Await("events", "node 3 has been unreachable")
	n.Node(3).Thaw()
	n.Run("status --wait=2m")

	var status struct{ Controller int }
	fixture.Check(n.t, json.Unmarshal([]byte(n.Run("status --wait=2m --output json")), &status))
	controller := n.Node(status.Controller)
	controller.Kill()
	n.Await("events", fmt.Sprintf("node %d has been unreachable", controller.ID))
	n.Start(controller)
	n.Run("status --wait=2m")
}

func (n *night) loop() {
	script := real.Python(n.t, "testdata/slow_consumer.py", n.Bootstrap, filepath.Join(n.Out, "ca.pem"), "shop", password)
	consumer := real.Start(n.t, "slow consumer", script)
	n.Await("events", "group search rebalanced")
	consumer.Kill()
}

// flood writes until the disks are full. They are then grown, by the removal of a file that took a part of each.
func (n *night) flood() {
	var ballast []string
	for _, node := range n.Nodes {
		path := filepath.Join(node.Disk.Path, "ballast")
		real.Run(n.t, patience, exec.Command("fallocate", "--length", "200M", path))
		ballast = append(ballast, path)
	}

	stop := n.write(n.loader, "backfill", 9000)
	n.Await("events", "had a full disk", "acks=all")
	stop()
	for _, path := range ballast {
		fixture.Check(n.t, os.Remove(path))
	}
}

// receiver is the service behind notify.url.
type receiver struct {
	mu struct {
		sync.Mutex
		posts []post
	}
}

type post struct {
	Text         string
	Began, Ended []struct {
		Code     string
		Resource struct{ Kind, Name string }
	}
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var p post
	if err := json.NewDecoder(request.Body).Decode(&p); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.posts = append(r.mu.posts, p)
}

func (r *receiver) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var texts strings.Builder
	for _, p := range r.mu.posts {
		fmt.Fprintln(&texts, strings.ReplaceAll(p.Text, "```\n", ""))
	}
	return texts.String()
}

// recurring are the problems that each of the night's outages causes again. A full disk also keeps a group from committing.
var recurring = []string{
	"broker-down", "voter-down", "failure-detected", "partition-under-replicated", "partition-under-min-isr", "group-stalled",
}

// expectEachOnce checks that some codes were posted, and that no problem began twice. Only a recurring one may, after its end.
func (r *receiver) expectEachOnce(t *testing.T, codes ...string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	lasts, posted := map[string]bool{}, map[string]bool{}
	for _, p := range r.mu.posts {
		for _, problem := range p.Ended {
			if slices.Contains(recurring, problem.Code) {
				delete(lasts, fmt.Sprint(problem))
			} else if problem.Code == "group-lost-records" {
				t.Errorf("the end of %v was posted, want it to last for a day", problem)
			}
		}
		for _, problem := range p.Began {
			if lasts[fmt.Sprint(problem)] {
				t.Errorf("%v was posted again, want it once", problem)
			}
			lasts[fmt.Sprint(problem)], posted[problem.Code] = true, true
		}
	}

	for _, code := range codes {
		if !posted[code] {
			t.Errorf("posted codes = %v, want %s among them", posted, code)
		}
	}
}
