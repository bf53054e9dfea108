package api

import (
	"context"
	"errors"
	"testing"

	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// grownTopic is a ZooKeeper that shows the second partition of "orders" only after a barrier.
type grownTopic struct {
	ZooKeeper
	barrierErr error
	isCurrent  bool
}

func (z *grownTopic) Barrier(context.Context) error {
	z.isCurrent = z.barrierErr == nil
	return z.barrierErr
}

func (z *grownTopic) Get(_ context.Context, path string) ([]byte, jute.Stat, error) {
	if path != znode.TopicPath("orders") {
		return nil, jute.Stat{}, jute.ErrNoNode
	}
	topic := znode.Topic{Partitions: map[int32]znode.Assignment{0: {Replicas: []int32{1}}}}
	if z.isCurrent {
		topic.Partitions[1] = topic.Partitions[0]
	}
	return topic.Encode(), jute.Stat{}, nil
}

func TestAPresumedOffsetStaysOnlyIfItsPartitionExists(t *testing.T) {
	for _, c := range []struct {
		topic     string
		partition int32
		want      int64
	}{{"orders", 1, 0}, {"orders", 2, -1}, {"deleted", 1, -1}} {
		result := &kmsg.OffsetFetchResponseGroupTopicPartition{Partition: c.partition}
		b := &Broker{ZooKeeper: &grownTopic{}}
		err := b.withdrawAbsent(t.Context(), []groups.Presumed{{Topic: c.topic, Result: result}})
		if err != nil || result.Offset != c.want {
			t.Errorf("offset of %s-%d = %d, error %v; want %d", c.topic, c.partition, result.Offset, err, c.want)
		}
	}
}

func TestWithoutABarrierNoPresumedOffsetIsSettled(t *testing.T) {
	b := &Broker{ZooKeeper: &grownTopic{barrierErr: context.DeadlineExceeded}}
	presumed := groups.Presumed{Topic: "orders", Result: &kmsg.OffsetFetchResponseGroupTopicPartition{Partition: 1}}
	if err := b.withdrawAbsent(t.Context(), []groups.Presumed{presumed}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("error = %v, want that of the barrier", err)
	}
}
