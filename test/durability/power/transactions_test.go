//go:build interop

package power

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/bank"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTransactionsGoOnAfterARebootOrAPowerLossOfAllNodes(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " replicas"), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.New(t), 0))
			c := fixture.Start(t, nodes, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, shortSessions)
			var scripts []*script
			for _, protocol := range []int{1, 2} {
				// Under protocol 1 the steps share an epoch, so only their markers tell them apart.
				for _, steps := range [][]step{{commit}, {commit, abort}, {abort, commit}, {commit, leaveOpen}} {
					scripts = append(scripts, newScript(t, c, protocol, steps...))
				}
			}
			unevenly := func(nodes ...*fixture.Node) { c.LosePowerUnevenly(rng, nodes...) }
			outages := []func(...*fixture.Node){c.LosePower, c.Reboot}
			for range rounds() {
				outages = append(outages, unevenly)
			}
			for _, strike := range outages {
				// Those that run last have had no time for their markers.
				for _, i := range rng.Perm(len(scripts)) {
					scripts[i].run()
				}
				strike(c.Nodes...)
				c.Start(c.Nodes...)
				for _, s := range scripts {
					s.resume()
				}
			}
			fixture.Lacks(t, c.Output("status"), "was aborted")
		})
	}
}

func TestWithoutFsyncAPowerLossHarmsNoTransactionOfTheApplication(t *testing.T) {
	c := threeNodes(t, real.NoFsync)
	b := bank.New(bank.Options{Sink: true, NoQueue: true})
	run := c.StartBank(b)
	fixture.Check(t, run.Await(2))
	for round := range rounds() {
		if round%2 == 0 {
			fixture.Check(t, run.Hold())
		}
		outage(t, c, run, c.Nodes...)
	}
	fixture.Check(t, run.Finish().DespitePlainLoss().Err())
	fixture.Check(t, b.Rejections().Err())
}

// On btrfs, a broker cannot tell a container's restart from a volume that was mounted again.
func TestAContainersRestartTearsNoCommitAndReportsNoLoss(t *testing.T) {
	const partitions = 100
	c := fixture.Start(t, 1, fixture.InContainersOnBtrfs(diskMegabytes), fixture.WithoutFsync)
	c.Run(fmt.Sprint("topics create --topic wide --partitions ", partitions))
	c.Produce("plain", "key=")
	p := c.Transactor("wide", 1)
	consumer := c.Client(kgo.ConsumeTopics("wide"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for round := range 1 + rounds() {
		key := fmt.Sprint("round-", round)
		fixture.Check(t, p.Write("wide", partitions, key))
		fixture.Check(t, p.End(true))
		c.Node(1).Kill()
		c.Start(c.Nodes...)

		fixture.Check(t, p.RepeatEnd())
		fixture.Equal(t, poll(t, c, consumer, partitions), slices.Repeat([]string{key}, partitions)...)
		fixture.Lacks(t, c.Output("status"), "may have lost", "was aborted")
	}
}

func TestAnOffsetBeyondTheLostTailOfItsInputSkipsNothingAndIsReported(t *testing.T) {
	c := fixture.Start(t, 1, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync)
	c.Produce("input", "kept=")
	c.Node(1).Disk.Sync()
	dropTail := markTail(t, c.Node(1), "input")
	c.Produce("input", "lost=", "lost=")
	groups := map[string]int{"v1": 1, "v2": 2}
	for group, protocol := range groups {
		p := c.Transactor(group, protocol)
		fixture.Check(t, p.SendOffset(group, "input", 3, 0))
		fixture.Check(t, p.End(true))
	}
	c.LosePower(c.Nodes...)
	dropTail()
	c.Start(c.Nodes...)

	c.Produce("input", "a=", "b=", "c=")
	for group := range groups {
		real.Until(t, time.Minute, "the offset of "+group, func() bool { return c.Committed(group, "input", 0) == 3 })
		consumer := c.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("input"))
		fixture.Equal(t, poll(t, c, consumer, 3), "a", "b", "c")
	}
	c.Await("status", "input-0 may have lost acknowledged records") // for consumers that check no epochs
}

// The coordinator is down until after the reboot, so it learns of both possible losses at once.
func TestARebootDoesNotHideAnEarlierUncleanElection(t *testing.T) {
	c := fixture.Start(t, 3, fixture.OnDisks(diskMegabytes), fixture.WithoutFsync, shortSessions)
	complete := c.Node(1)
	behind := c.Node(2)
	create := "topics create --config min.insync.replicas=1 --topic "
	c.Run(create + "__transaction_state --replica-assignment 1 --config cleanup.policy=compact")
	c.Run(create + "orders --replica-assignment 1:2 --config unclean.leader.election.enable=true")
	producers := []*bank.Transactor{c.Transactor("v1", 1), c.Transactor("v2", 2)}
	for _, p := range producers {
		fixture.Check(t, p.Write("orders", 1, "replicated"))
	}
	behind.Stop()
	for _, p := range producers {
		fixture.Check(t, p.Write("orders", 1, "lost"))
	}
	complete.Kill()
	c.Launch(behind)
	survivors := c.At(c.Node(3).Addr)
	survivors.Await("status", "orders-0 may have lost acknowledged records")

	c.Reboot(behind)
	c.Launch(behind)
	survivors.Produce("orders", "plain=")
	c.Start(complete)
	fixture.Equal(t, committedKeys(c, "orders", 0), "plain")
	for _, p := range producers {
		if p.End(true) == nil {
			t.Error("a transaction was committed without one of its records")
		}
	}
}

// poll returns the keys of the next records, once there are at least n.
func poll(t *testing.T, c *fixture.Cluster, consumer *kgo.Client, n int) (keys []string) {
	t.Helper()
	ctx := c.Context()
	for len(keys) < n {
		for _, r := range consumer.PollFetches(ctx).Records() { // a truncation also comes as an error
			keys = append(keys, string(r.Key))
		}
		if ctx.Err() != nil {
			t.Fatalf("timed out after %d of %d records: %s", len(keys), n, strings.Join(keys, " "))
		}
	}
	return keys
}
