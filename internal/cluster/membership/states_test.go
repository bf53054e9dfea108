package membership

import (
	"errors"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// A write that counted as done without being so would leave this broker in an ISR with a log that may have lost records.
func TestAConflictFailsTheWritesOfItsOwnBatchOnly(t *testing.T) {
	const partitions, batchSize = 5, 2
	b := startLoneBroker(t, nil)
	b.member.o.ZooKeeper.BatchSize = batchSize
	before := znode.PartitionState{Leader: znode.NoLeader, LeaderEpoch: 1, ISR: []int32{1}}
	after := znode.PartitionState{Leader: znode.NoLeader, LeaderEpoch: 2, ISR: []int32{1}}

	for conflicting, topic := range []string{"a", "b", "c", "d", "e"} {
		fences := make([]fence, partitions)
		for i := range fences {
			fences[i] = fence{Topic: topic, Partition: int32(i), state: after}
			_, _, err := b.member.zk.CreateRecursive(t.Context(), znode.StatePath(topic, int32(i)), before.Encode(), zookeeper.Persistent)
			b.must(err)
		}
		_, err := b.member.zk.Set(t.Context(), znode.StatePath(topic, int32(conflicting)), before.Encode(), 0)
		b.must(err)

		results := (&rejoin{Member: b.member}).writeStates(t.Context(), fences)
		stored, err := b.member.readStates(t.Context(), partitions, func(i int) wire.TopicPartition { return fences[i].TopicPartition })
		b.must(err)

		for i, result := range results {
			var want error
			wantEpoch := after.LeaderEpoch
			if i/batchSize == conflicting/batchSize {
				want, wantEpoch = errBatchFailed, before.LeaderEpoch
			}
			if !errors.Is(result, want) || stored[i].LeaderEpoch != wantEpoch {
				t.Errorf("with a conflict in partition %d, the result of partition %d = %v with stored epoch %d, want %v with %d",
					conflicting, i, result, stored[i].LeaderEpoch, want, wantEpoch)
			}
		}
	}
}
