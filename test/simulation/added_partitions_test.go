package simulation

import (
	"context"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Every fifth seed has a topic that gets more partitions, under a group that starts at the end
// wherever it has no offset.
const (
	widenedTopic = "widened"
	latecomers   = "latecomers"
)

// latecomer is the operator, the producer and the only consumer of widenedTopic.
type latecomer struct {
	*client
	session *session
	// firstAdded is the topic's size after the group's first acknowledged commit, or 0 before it.
	firstAdded int32
	// read has the end of what the group has read without a gap, by partition.
	read map[int32]int64
}

// startWidening starts the latecomer, in the seeds that have one.
func (w *world) startWidening(seed uint64) (stop func()) {
	if seed%5 != 2 {
		return func() {}
	}

	ctx, cancel := context.WithCancel(w.ctx)
	l := &latecomer{client: w.newClient(ctx, latecomers, newRandom(seed+2<<32)), read: map[int32]int64{}}
	var actor sync.WaitGroup
	actor.Go(func() {
		defer l.close()
		for l.idle(time.Second) {
			l.step()
		}
	})
	return func() {
		cancel()
		actor.Wait()
	}
}

func (l *latecomer) size() int32 {
	isOther := func(p partition) bool { return p.Topic != widenedTopic }
	return int32(len(slices.DeleteFunc(l.w.tree.partitions(), isOther)))
}

// step writes to the newest partition, and then reads any. So some commits come from a member
// that has yet to notice a growth.
func (l *latecomer) step() {
	size := l.size()
	if size == 0 {
		l.createTopic(widenedTopic)
		return
	}
	if size < 5 && l.rng.chance(0.2) {
		l.addPartition(widenedTopic, int(size)+1)
		size = l.size()
	}

	if l.session == nil {
		l.session = l.initProducer(nil)
	}
	if l.session != nil && l.produce(l.session, wire.TopicPartition{Topic: widenedTopic, Partition: size - 1}, nil) != wire.None {
		l.session = nil
	}
	l.consume(wire.TopicPartition{Topic: widenedTopic, Partition: l.rng.Int32N(size)})
}

// consume does what a member does that has just been assigned a partition.
func (l *latecomer) consume(tp wire.TopicPartition) {
	position, isCurrent := l.committedOffset(tp.Partition)
	end := l.listOffset(l.leader(tp), asConsumer, tp, latestOffset)
	if !isCurrent || end < 0 {
		return
	}
	if position < 0 {
		position = end
	}

	if isAdded := 0 < l.firstAdded && l.firstAdded <= tp.Partition; isAdded && position > l.read[tp.Partition] {
		l.w.audit(func(a audit) {
			if !a.damaged(offsetsPartition) {
				a.violate(progress, "group %s skips the offsets %d to %d of the added partition %v", latecomers, l.read[tp.Partition], position-1, tp)
			}
		})
	}

	l.read[tp.Partition] = max(l.read[tp.Partition], end)
	if l.commit(tp.Partition, end) == wire.None && l.firstAdded == 0 {
		l.firstAdded = l.size()
	}
}

// committedOffset reports false unless the response is from a coordinator that was not deposed meanwhile.
func (l *latecomer) committedOffset(partition int32) (offset int64, isCurrent bool) {
	path := znode.StatePath(offsetsPartition.Topic, 0)
	before := l.w.tree.node(path)
	state, _ := znode.DecodePartitionState(l.w.tree.data(path)) // no state: no leader
	r := call[*kmsg.OffsetFetchResponse](l.client, state.Leader, &kmsg.OffsetFetchRequest{
		Version: 7, Group: latecomers, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: widenedTopic, Partitions: []int32{partition}}},
	})
	if r == nil || r.ErrorCode != 0 || r.Topics[0].Partitions[0].ErrorCode != 0 || l.w.tree.node(path) != before {
		return 0, false
	}
	return r.Topics[0].Partitions[0].Offset, true
}

func (l *latecomer) commit(partition int32, offset int64) wire.Code {
	request := &kmsg.OffsetCommitRequest{Version: 8, Group: latecomers, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: widenedTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset, LeaderEpoch: -1}},
	}}}
	_, code := coordinate(l.client, groupCoordinator, latecomers, request,
		func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	l.w.history.detail(l.name, "OffsetCommit %d for partition %d: %v", offset, partition, code)
	return code
}
