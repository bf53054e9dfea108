//go:build interop && release

package rejoin

import (
	"testing"

	"barnabas/test/support/fixture"
)

func TestTheOnlyCompleteLogSurvivesItsRemovalUnderAKafkaLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, fixture.Standalone)
	controller := c.Add(3, fixture.With("zookeeper.session.timeout.ms=30000"))
	controllerOf(c)
	complete := c.Add(1)
	behind := c.AddKafka(2, "3.9.1", fixture.With("inter.broker.protocol.version=2.8", "zookeeper.session.timeout.ms=30000"))
	operator := c.Via(controller)
	operator.Run("topics create --topic t --replica-assignment 1:2 --config min.insync.replicas=1")
	behind.Stop()
	operator.Produce("t", numbered("only", 200)...)
	complete.Stop()
	size := sizeOf(t, firstSegment(complete, "t"))
	behind.Restart(t)

	operator.Await("why t", "has no leader", "live brokers [2 3]")
	operator.Run("leader-election --election-type unclean --topic t --partition 0")
	operator.Reassign("t", 2, 3)
	operator.Await("topics describe t", "Replicas: 2,3 Isr")

	complete.Restart(t)
	operator.Await("status", "healthy: 3 brokers")
	complete.Stop()
	if kept := sizeOf(t, firstSegment(complete, "t")); kept != size {
		t.Errorf("the broker keeps %d bytes, want %d", kept, size)
	}
}
