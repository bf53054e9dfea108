//go:build interop

package transactions

import (
	"fmt"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A producer keeps the group's coordinator until that sends it away, also after __consumer_offsets has moved.
//
//tier:release it needs two brokers for one error code
func TestABrokerWithoutAGroupsOffsetsSendsAProducerAway(t *testing.T) {
	c := fixture.StartOn(t, fixture.Standalone, 2, fixture.With("offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"))
	c.CreateTopicOn("orders", []int32{2})
	c.Commit("g", "orders", 0, 0)
	c.Reassign("__consumer_offsets", 1)
	c.AwaitISR("__consumer_offsets", 1, 1)

	conn := raw.Dial(t, c.Node(2).Addr)
	r := kmsg.NewPtrTxnOffsetCommitRequest()
	r.Version, r.TransactionalID, r.Group = 5, "app", "g"
	r.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "orders", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}}}
	c.Eventually(func() error {
		if got := wire.Code(raw.Do[*kmsg.TxnOffsetCommitResponse](conn, r).Topics[0].Partitions[0].ErrorCode); got != wire.NotCoordinator {
			return fmt.Errorf("code = %v, want %v", got, wire.NotCoordinator)
		}
		return nil
	})
}
