//go:build interop

package safeguards

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// reuseExpiredOffsets lets broker 2 expire six records and stop. Broker 3, which has only the first, is elected
// uncleanly and writes others at those offsets. Broker 2 returns, and then leads. The options apply
// until broker 2 stops, after which every broker starts as this build.
func reuseExpiredOffsets(t *testing.T, options ...fixture.Option) (c *fixture.Cluster, written []string) {
	c = fixture.StartOn(t, fixture.Embedded, 1, append(options, fixture.With(quick...))...)
	c.BootstrapFrom(c.Node(1))
	c.User = c.Using(quickRetries...)
	emptied, behind := c.Add(2), c.Add(3)
	c.CreateTopicOn("orders", []int32{2, 3}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
	c.Produce("orders", "first=1")
	behind.Stop()
	c.AwaitISR("orders", 2, 1)

	c.Produce("orders", "old=1", "old=2", "old=3", "old=4", "old=5")
	setConfig(c, "orders", "retention.ms", "1")
	untilLogIsEmpty(c, "orders", 2)
	emptied.Stop()
	setConfig(c, "orders", "retention.ms", "-1")

	c.Node(1).Stop()
	c.Node(1).RestartAs(t, "")
	behind.RestartAs(t, "")
	c.AwaitISR("orders", 3, 1)
	for i := range 8 {
		c.Produce("orders", fmt.Sprint("new=", i))
		written = append(written, fmt.Sprint(i+1, ":new=", i))
	}

	emptied.RestartAs(t, "")
	c.AwaitISR("orders", 3, 2)
	behind.Stop()
	c.AwaitISR("orders", 2, 1)
	behind.Restart(t)
	c.AwaitISR("orders", 2, 2)
	return c, written
}

func TestAnEmptiedReplicaCopiesTheRecordsThatReuseItsOffsets(t *testing.T) {
	t.Parallel()
	c, written := reuseExpiredOffsets(t)
	fixture.Equal(t, c.Read("orders", 0), written...)
}

// Release 0.9.0 saved no epoch for an emptied log.
//
//problem:causes leader-lacks-older-records needs a log that an earlier release has emptied
//tier:release needs release 0.9.0, and the next test reaches the same safeguard
func TestAnEmptiedReplicaWithoutAnEpochMakesNoOtherDelete(t *testing.T) {
	t.Parallel()
	c, written := reuseExpiredOffsets(t, fixture.OfRelease(real.Release0_9))
	c.Await("status", "leader-lacks-older-records", "broker 2 leads orders-0 from offset 6 on, but some of brokers [3] hold records from offset 0 on")
	untilRetentionHasRun(c, 3, "witness")

	c.Exits(1, "decommission 3 --execute", "may remove their only copy", "delete-records", "leader-lacks-older-records:orders")
	c.Succeeds("decommission 2", "orders-0: [2 3] ->")

	// The runbook's steps: the holder leads, and the other replica is rebuilt.
	c.Reassign("orders", 3, 2)
	c.Await("topics describe orders", "Replicas: 3,2")
	c.Run("leader-election --election-type preferred --topic orders --partition 0")
	c.Await("get-offsets orders --time earliest", "orders:0:0")
	c.AwaitGone("status", "leader-lacks-older-records")
	c.Reassign("orders", 3)
	c.AwaitISR("orders", 3, 1)
	c.Reassign("orders", 3, 2)
	c.AwaitISR("orders", 3, 2)

	c.Reassign("orders", 2)
	c.AwaitISR("orders", 2, 1)
	fixture.Equal(t, c.Read("orders", 0), append([]string{"0:first=1"}, written...)...)
}

// Broker 2 has an epoch, but follows broker 3, which lacks the older records too and so cannot compare it.
func TestAnEmptiedReplicaBehindALeaderThatHasMissedRecordsMakesNoOtherDelete(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 4)
	first, restarted, holder := c.Node(2), c.Node(3), c.Node(4)
	c.CreateTopicOn("orders", []int32{2, 3, 4}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
	restarted.Stop()
	holder.Stop()
	c.AwaitISR("orders", 2, 1)
	c.Produce("orders", "old=1", "old=2")
	c.DeleteRecords("orders", 0, 2)

	restarted.Restart(t) // at the leader's start, without an epoch
	c.AwaitISR("orders", 2, 2)
	restarted.Stop()
	first.Stop()
	holder.Restart(t)
	c.AwaitISR("orders", 4, 1)
	for _, pair := range []string{"new=0", "new=1", "new=2"} {
		c.Produce("orders", pair)
	}

	restarted.Restart(t)
	c.AwaitISR("orders", 4, 2)
	holder.Stop()
	c.AwaitISR("orders", 3, 1)
	holder.Restart(t)
	first.Restart(t)
	c.AwaitISR("orders", 3, 3)
	c.Produce("orders", "new=3") // which all three have fetched

	restarted.Stop()
	c.AwaitISR("orders", 2, 2)
	c.Await("status", "leader-lacks-older-records", "broker 2 leads orders-0 from offset 2 on")
	first.Stop()
	c.AwaitISR("orders", 4, 1)
	fixture.Equal(t, c.Read("orders", 0), "0:new=0", "1:new=1", "2:new=2", "3:new=3")
}
