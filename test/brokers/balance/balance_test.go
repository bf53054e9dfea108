//go:build interop

package balance

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/operation/inspect"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The throttle is so low that each kill hits moves in flight; raising it lets them finish.
// Only make test-release kills the source and the target as well.
func TestGrowDrainAndHealUnderLoad(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	fillTopic(c, "bulk", 8, []int32{1, 2, 3}, 300_000, nil)
	fillTopic(c, "live", 4, []int32{1, 2, 3}, 0, map[string]*string{"min.insync.replicas": new("2")})
	l := load.Start(t, "live", 4, c.Seeds())
	l.More(100)
	addBroker(c, 4)
	if copies := plannedCopies(c, "rebalance"); copies != 9 {
		t.Errorf("%d of 36 replicas move", copies)
	}
	run := real.Start(t, "rebalance", c.Command("rebalance --execute --throttle 1"))
	untilStatus(c, "moves", moving)
	run.Kill() // the controller has the intent
	crash := func(id int32) {
		c.Node(int(id)).Kill()
		untilStatus(c, "a broker down", func(s *inspect.ClusterStatus) bool { return s.Controller != id && broker(s, id).State == "down" })
		l.More(100)
		c.Node(int(id)).Restart(t)
		untilStatus(c, "moves and no unhealthy partition", func(s *inspect.ClusterStatus) bool {
			return moving(s) && len(s.Unhealthy) == 0 && broker(s, id).State == "up" && s.Balancer != nil && s.Balancer.Intent != nil && s.Balancer.Progress.Moving > 0
		})
	}
	crash(untilStatus(c, "moves", moving).Controller)
	if load.EveryVariant() {
		m := untilStatus(c, "moves", moving).Moves[0]
		crash(load.Describe(t, load.NewAdmin(t, c.Seeds()), m.Topic)[m.Partition].Leader)
		crash(4)
	}
	c.Succeeds("rebalance --execute --throttle 100000000", "Finished.")
	untilStatus(c, "an even cluster", func(s *inspect.ClusterStatus) bool {
		return settled(s) && s.Skew.Replicas == 0 && broker(s, 4).Replicas == 9
	})
	c.Succeeds("rebalance", "Nothing to move.")
	untilThrottles(c, "", "bulk", "live")

	c.Succeeds("decommission --broker 2 --execute", "It is safe to turn off.")
	untilStatus(c, "broker 2 empty", func(s *inspect.ClusterStatus) bool {
		return settled(s) && broker(s, 2).Replicas == 0 && broker(s, 2).State == "cordoned"
	})
	c.Succeeds("status", "The cluster is healthy")
	c.Node(2).Stop()

	c.Run("configs --alter --entity-type brokers --entity-default --add-config balance.auto.enable=true,balance.auto.grace.ms=1000")
	c.Node(3).Kill()
	addBroker(c, 5)
	untilStatus(c, "broker 3 replaced", func(s *inspect.ClusterStatus) bool {
		return settled(s) && broker(s, 3).Replicas == 0 && broker(s, 5).Replicas == 12
	})
	untilThrottles(c, "", "bulk", "live")
	l.More(100)
	l.Finish()
	var logs string
	for _, b := range c.Nodes {
		logs += b.Output()
	}
	if !strings.Contains(logs, "automatic=true") || !strings.Contains(logs, "broker removal") {
		t.Error("no controller logged why it acted")
	}
}

func TestRemovalsThatWouldLoseReplicasAreRejected(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	fillTopic(c, "three", 1, []int32{1, 2, 3}, 0, map[string]*string{"min.insync.replicas": new("2")})
	fillTopic(c, "shrink", 1, []int32{1, 2, 3}, 1000, nil)
	fillTopic(c, "single", 1, []int32{3}, 1000, nil)
	c.Exits(1, "decommission --broker 3 --execute", "shrink-0: replication factor 3 needs 3 brokers, but only 2")
	c.Exits(1, "topics --alter --topic three --replication-factor 4", "needs 4 brokers")
	c.Exits(1, "topics --alter --topic three --replication-factor 1", "min.insync.replicas=2")
	c.Succeeds("topics --alter --topic three --replication-factor 2", "Finished.")
	c.Node(3).Stop()
	untilStatus(c, "an offline partition", func(s *inspect.ClusterStatus) bool { return s.State == "unavailable" })
	c.Exits(3, "status", "single-0 is offline")
	c.Exits(1, "rebalance --execute", "brokers [3] are down")
	// A move that was planned before the partition went offline.
	stale := balance.Move{Topic: "single", From: []int32{3}, To: []int32{1}}
	rejected, err := mover.Client{Kafka: load.NewAdmin(t, c.Seeds()).Raw}.Reassign(t.Context(), []balance.Move{stale})
	if err != nil || !errors.Is(rejected[stale.TopicPartition()], wire.LeaderNotAvailable) {
		t.Errorf("the controller responded with %v, %v", rejected, err)
	}
	c.Succeeds("topics --alter --topic shrink --replication-factor 2", "Finished.")
	c.Exits(1, "decommission --broker 3 --execute", "single-0: it is offline")
	c.Node(3).Restart(t)
	s := untilStatus(c, "recovery", func(s *inspect.ClusterStatus) bool { return s.State == "healthy" })
	if replicas := load.Describe(t, load.NewAdmin(t, c.Seeds()), "single")[0].Replicas; broker(s, 3).State != "up" || s.Balancer.Intent != nil || !slices.Equal(replicas, []int32{3}) {
		t.Errorf("something changed: %+v, replicas %v", s, replicas)
	}
}

//tier:release runs a cluster for a rarer case
func TestCancelKeepsTheOperatorsThrottlesAndLiftsTheCordon(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	fillTopic(c, "t", 2, []int32{2}, 200_000, map[string]*string{"leader.replication.throttled.replicas": new("0:7")})
	c.Run("configs --alter --entity-type brokers --entity-default --add-config follower.replication.throttled.rate=5")
	const theirs = "/follower.replication.throttled.rate=5 t/leader.replication.throttled.replicas=0:7"
	untilThrottles(c, theirs, "t")
	run := real.Start(t, "decommission", c.Command("decommission --broker 2 --execute"))
	untilStatus(c, "moves", moving)
	real.Until(t, patience, "the cordon", func() bool {
		out := c.Output("topics --create --topic probe --replica-assignment 2 --config min.insync.replicas=1")
		if strings.Contains(out, "Created") {
			c.Run("topics --delete --topic probe")
		}
		return strings.Contains(out, "cordoned")
	})
	c.Exits(1, "topics --create --topic wide --replication-factor 2", "Brokers 2 are cordoned")
	c.Succeeds("topics --create --topic new --partitions 4", "Created")
	c.Succeeds("decommission --broker 2 --cancel", "Broker 2 is no longer cordoned.")
	if status := run.Wait(patience); status != 1 || !strings.Contains(run.Output(), "canceled") {
		t.Errorf(`exit status = %d, want 1 with "canceled": %s`, status, run.Output())
	}
	untilStatus(c, "the old assignment", func(s *inspect.ClusterStatus) bool {
		return settled(s) && broker(s, 2).State == "up" && broker(s, 2).Replicas == 2 && broker(s, 1).Replicas == 4
	})
	untilThrottles(c, theirs, "t")
}

//tier:release runs a cluster for a rarer case
func TestACordonedDirectoryGetsNoLogsAndIsEmptied(t *testing.T) {
	t.Parallel()
	old, other := filepath.Join(t.TempDir(), "old"), filepath.Join(t.TempDir(), "other")
	c := newCluster(t, 1, "log.dirs="+old+","+other)
	logsIn := func(dir string) (n int) {
		for _, name := range []string{"a-0", "a-1", "b-0", "b-1"} {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				n++
			}
		}
		return n
	}
	fillTopic(c, "a", 2, []int32{1}, 10_000, nil)
	const cordon = "configs --alter --entity-type brokers --entity-name 1 --add-config"
	c.Exits(1, cordon+" cordoned.log.dirs=/nowhere", "does not have")
	c.Run(cordon + " cordoned.log.dirs=" + old)
	untilStatus(c, "the cordon", func(s *inspect.ClusterStatus) bool { return broker(s, 1).Dirs[0].Cordoned })
	fillTopic(c, "b", 2, []int32{1}, 0, nil)
	if logsIn(old) != 1 || logsIn(other) != 3 {
		t.Errorf("%d logs in the cordoned directory, %d in the other", logsIn(old), logsIn(other))
	}
	c.Succeeds("rebalance --execute", "cordoned directory")
	if logsIn(old) != 0 || logsIn(other) != 4 {
		t.Errorf("%d logs in the cordoned directory, %d in the other", logsIn(old), logsIn(other))
	}
	untilThrottles(c, "", "a", "b")
}

func TestTheBrokerWithTheEmbeddedZooKeeperIsNotSafeToTurnOff(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "balance.disk.limit.percent=100")
	addBroker(c, 2)
	c.Exits(2, "decommission --broker 1 --execute", "Do not turn it off")
	c.Exits(1, "decommission --broker 11 --execute", "never existed; the running brokers are [1 2]")
}

//tier:release runs a cluster for a rarer case
func TestAnInternalTopicGetsAnotherReplica(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, "offsets.topic.num.partitions=2", "offsets.topic.replication.factor=1")
	fillTopic(c, "t", 1, []int32{1, 2}, 1000, nil)
	offsets := kadm.Offsets{"t": {0: {Topic: "t", At: 1, LeaderEpoch: -1}}}
	group := kadm.NewClient(load.NewAdmin(t, c.Seeds()).Raw)
	if err := group.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	c.Succeeds("topics --alter --topic __consumer_offsets --replication-factor 2", "Finished.")
	coordinator := group.FindGroupCoordinators(t.Context(), "g")["g"]
	if coordinator.Err != nil {
		t.Fatal(coordinator.Err)
	}
	c.Node(int(coordinator.NodeID)).Stop()
	group = kadm.NewClient(load.NewAdmin(t, c.Seeds()).Raw) // the old client remembers the coordinator
	real.Until(t, patience, "the offset on the other broker", func() bool {
		got, _ := group.FetchOffsets(t.Context(), "g")
		return got["t"][0].At == 1
	})
}

// The commands drive the moves themselves. make test-release has only Kafka brokers.
//
//tier:release starts JVMs
func TestCommandsUnderAKafkaController(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	for id := int32(1); id <= 3; id++ {
		if id > 1 && !load.EveryVariant() {
			addBroker(c, id)
			continue
		}
		c.AddKafka(int(id), "3.9.1", fixture.With("inter.broker.protocol.version=3.9", "replica.fetch.max.bytes=20000"))
	}
	fillTopic(c, "t", 6, []int32{1, 2}, 200_000, nil)
	if copies := plannedCopies(c, "rebalance --disk-limit 100"); copies != 4 {
		t.Errorf("%d of 12 replicas move", copies)
	}
	run := real.Start(t, "rebalance", c.Command("rebalance --execute --throttle 1 --disk-limit 100"))
	untilStatus(c, "moves", moving)
	run.Kill()
	c.Succeeds("rebalance --cancel", "Canceled.")
	untilStatus(c, "the old assignment", func(s *inspect.ClusterStatus) bool { return settled(s) && broker(s, 3).Replicas == 0 })
	untilThrottles(c, "", "t")

	run = real.Start(t, "rebalance", c.Command("rebalance --execute --throttle 1 --disk-limit 100"))
	untilStatus(c, "moves", moving)
	run.Kill()
	c.Succeeds("rebalance --execute --disk-limit 100", "Finished.")
	untilStatus(c, "an even cluster", func(s *inspect.ClusterStatus) bool { return settled(s) && s.Skew.Replicas == 0 && s.Skew.Leaders == 0 })
	untilThrottles(c, "", "t")

	c.Succeeds("decommission --broker 1 --execute --disk-limit 100", "It is safe to turn off.")
	c.Succeeds("rebalance --disk-limit 100", "Nothing to move.")
	c.Succeeds("topics --alter --topic t --replication-factor 1", "Finished.")
	untilStatus(c, "one replica each", func(s *inspect.ClusterStatus) bool {
		return settled(s) && broker(s, 1).State == "cordoned" && broker(s, 2).Replicas == 3 && broker(s, 3).Replicas == 3
	})
	untilThrottles(c, "", "t")
}
