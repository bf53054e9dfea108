//go:build interop

package groups

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestATopicThatIsReplacedWhileItsCoordinatorIsDownHasNoOffsets(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(real.PatientPeers, "offsets.topic.num.partitions=1",
		"group.coordinator.rebalance.protocols=classic,consumer"))
	u, coordinator := c.Via(c.Node(1)), c.Node(2)
	u.AwaitLiveBrokers(2)
	u.CreateTopicOn("__consumer_offsets", []int32{2}, "cleanup.policy=compact")
	u.CreateTopicOn("replaced", []int32{1})
	u.CreateTopicOn("kept", []int32{1})

	// The consumer protocol, too, is available once the coordinator knows that no broker is Kafka.
	conn := raw.Dial(t, coordinator.Addr)
	real.Until(t, patience, "the identification of broker 1", func() bool {
		beat := &kmsg.ConsumerGroupHeartbeatRequest{Group: "none", MemberID: "m", MemberEpoch: 1}
		return wire.Code(raw.Do[*kmsg.ConsumerGroupHeartbeatResponse](conn, beat).ErrorCode) == wire.GroupIDNotFound
	})
	u.Commit("g", "replaced", 0, 100)
	u.Commit("g", "kept", 0, 7)

	coordinator.Stop()
	u.Eventually(func() error {
		_, err := u.SharedAdmin().DeleteTopic(u.Context(), "replaced")
		return err
	})
	real.Until(t, patience, "the deletion", func() bool { return c.Znode("/brokers/topics/replaced") == nil })
	u.CreateTopicOn("replaced", []int32{1})
	c.Start(coordinator)

	for topic, want := range map[string]int64{"replaced": -1, "kept": 7} {
		if got := u.Committed("g", topic, 0); got != want {
			t.Errorf("offset of %s among all topics = %d, want %d", topic, got, want)
		}
		if got := fetchOffsets(t, coordinator.Addr, "g", topic, 0)[0]; got != want {
			t.Errorf("offset of %s by name = %d, want %d", topic, got, want)
		}
	}

	u.Commit("g", "replaced", 0, 3)
	if got := u.Committed("g", "replaced", 0); got != 3 {
		t.Errorf("offset after a new commit = %d, want 3", got)
	}
}
