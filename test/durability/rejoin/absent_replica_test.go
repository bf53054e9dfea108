//go:build interop

package rejoin

import (
	"os"
	"path/filepath"
	"testing"

	"barnabas/test/support/fixture"
)

func TestAMajorityThatFsyncedServesAtOnceDespiteTornWrites(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.OnDisks(128), shortSessions, fixture.With("majority.leader.election.wait.ms=600000"))
	c.Run("topics create --topic t --replica-assignment 3:1:2 --config min.insync.replicas=2")
	c.Produce("t", "kept=")
	for _, n := range c.Nodes {
		awaitLine(t, n, "replication-offset-checkpoint", "t 0 1")
		n.Disk.Sync()
	}
	c.LosePower(c.Nodes...)
	back := c.Nodes[:2]
	for _, n := range back { // the size of an unacknowledged write has reached the disk, and its bytes have not
		segment := firstSegment(n, "t")
		fixture.Check(t, os.Truncate(segment, sizeOf(t, segment)+4096))
	}
	c.Launch(back...)
	survivors := c.Via(back...)
	survivors.Produce("t", "new=")
	fixture.Equal(t, survivors.Read("t", 0), "0:kept=", "1:new=")
	fixture.Lacks(t, survivors.Output("why t"), "may have lost acknowledged records")
}

func TestTheOnlyCompleteLogSurvivesItsRemovalAndAnAcknowledgedLoss(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, shortSessions)
	complete := c.Node(1)
	behind := c.Node(2)
	c.Run("topics create --topic t --replica-assignment 1:2 --config min.insync.replicas=1")
	behind.Stop()
	c.Produce("t", numbered("only", 200)...)
	size := sizeOf(t, firstSegment(complete, "t"))
	complete.Kill()
	c.Launch(behind)

	survivors := c.Via(behind, c.Node(3))
	survivors.Await("why t", "has no leader", "live brokers [2 3]")
	survivors.Run("leader-election --election-type unclean --topic t --partition 0")
	survivors.Reassign("t", 2, 3)
	survivors.Await("topics describe t", "Replicas: 2,3 Isr")
	survivors.Await("status", "t-0 may have lost acknowledged records")
	survivors.Run("acknowledge-loss --topic t")

	c.Start(complete)
	c.Await("status", "stray-logs")
	kept, err := filepath.Glob(filepath.Join(complete.Dir, "t.*stray*", "*.log"))
	if err != nil || len(kept) != 1 || sizeOf(t, kept[0]) != size {
		t.Errorf("the broker keeps %v (%v), want one segment of %d bytes", kept, err, size)
	}
}
