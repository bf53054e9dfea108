//go:build interop

package groups

import (
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A commit that is on its way while another member joins carries the previous epoch (KIP-1251).
//
//tier:release runs a cluster for a rarer case
func TestACommitWithThePreviousEpochIsAcceptedForAKeptPartition(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("group.consumer.heartbeat.interval.ms=100", "group.consumer.min.heartbeat.interval.ms=100"))
	c.Produce("orders", "a=1")
	c.Produce("other", "a=1")
	join := func(topic string) *kgo.Client {
		member := c.Client(kgo.ConsumerGroup("billing"), kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer()),
			kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
		fixture.Check(t, member.PollRecords(c.Context(), 1).Err())
		return member
	}
	first := join("orders")
	id, previous := first.GroupMetadata()
	join("other")
	real.Until(t, time.Minute, "the first member to have a later epoch", func() bool {
		_, epoch := first.GroupMetadata()
		return epoch > previous
	})
	fixture.Contains(t, c.Run("groups --list"), "billing Consumer")

	topics, err := c.Admin().ListTopics(c.Context(), "orders")
	fixture.Check(t, err)
	plain := &kmsg.OffsetCommitRequest{Group: "billing", MemberID: id, Generation: previous, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "orders", TopicID: topics["orders"].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}},
	}}}
	committed, err := plain.RequestWith(c.Context(), first)
	fixture.Check(t, err)
	fixture.Check(t, kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))

	producer := c.Client(kgo.TransactionalID("biller"))
	fixture.Check(t, producer.BeginTransaction())
	c.Send(producer, "other", 0, "b=2")
	producerID, producerEpoch, err := producer.ProducerID(c.Context())
	fixture.Check(t, err)
	transactional := &kmsg.TxnOffsetCommitRequest{
		TransactionalID: "biller", ProducerID: producerID, ProducerEpoch: producerEpoch, Group: "billing", MemberID: id, Generation: previous,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "orders", TopicID: topics["orders"].ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}},
		}},
	}
	pending, err := transactional.RequestWith(c.Context(), producer)
	fixture.Check(t, err)
	fixture.Check(t, kerr.ErrorForCode(pending.Topics[0].Partitions[0].ErrorCode))
}
