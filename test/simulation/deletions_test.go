package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Every fifth seed has two more topics, whose logs become empty and are then written again.
const (
	purgedTopic = "purged" // an operator deletes its records, and adds partitions
	idleTopic   = "idle"   // expires whole between bursts
)

var emptiedTopics = []string{purgedTopic, idleTopic}

// deletion is a DeleteRecords request. It may remove the records below an offset that were sent before a time.
type deletion struct {
	below int64
	until time.Time
}

// mayHaveDeleted reports whether a DeleteRecords request may have removed a message at an offset.
func (a *account) mayHaveDeleted(offset int64, m *message) bool {
	return slices.ContainsFunc(a.deletions, func(d *deletion) bool { return offset < d.below && !m.timestamp.After(d.until) })
}

// startEmptying starts the producers and the operator of emptiedTopics, in the seeds that have them.
func (w *world) startEmptying(seed uint64) (stop func()) {
	if seed%5 != 2 {
		return func() {}
	}

	ctx, cancel := context.WithCancel(w.ctx)
	rng := newRandom(seed + 1<<32)
	var actors sync.WaitGroup
	for _, topic := range emptiedTopics {
		c := w.newClient(ctx, topic, rng.fork())
		actors.Go(func() {
			defer c.close()
			c.writeBursts(topic)
		})
	}
	return func() {
		cancel()
		actors.Wait()
	}
}

// writeBursts writes a few batches at a time. In purgedTopic it deletes most of them again, up to a random moment,
// so that later records have to survive the emptied replicas.
func (c *client) writeBursts(topic string) {
	keepFrom := time.Now().Add(c.rng.between(5*time.Second, 40*time.Second))
	var s *session
	for c.idle(4 * time.Second) {
		partitions := slices.DeleteFunc(c.w.tree.partitions(), func(p partition) bool { return p.Topic != topic })
		if c.w.tree.node(znode.TopicPath(topic)) == nil || len(partitions) == 0 {
			c.createTopic(topic)
			continue
		}

		p := pick(c.rng, partitions...)
		for range 1 + c.rng.IntN(3) {
			if s == nil {
				s = c.initProducer(nil)
			}
			if s != nil && c.produce(s, p.TopicPartition, nil) != wire.None {
				s = nil
			}
		}

		if topic == purgedTopic && time.Now().Before(keepFrom) && c.rng.chance(0.7) {
			c.deleteRecords(p.partitionID, pick[int64](c.rng, 0, 0, 0, 1, 4))
		}
		if topic == purgedTopic && len(partitions) < 3 && c.rng.chance(0.1) {
			c.addPartition(topic, len(partitions)+1)
		}
	}
}

func (c *client) addPartition(topic string, count int) {
	request := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 2000, Topics: []kmsg.CreatePartitionsRequestTopic{{
		Topic: topic, Count: int32(count), Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: c.anyReplicas()}},
	}}}
	administer(c, c.w.tree.controller(), fmt.Sprintf("grow %s to %d partitions", topic, count), request,
		func(r *kmsg.CreatePartitionsResponse) int16 { return r.Topics[0].ErrorCode })
}

// deleteRecords deletes the records of a partition, except for the newest few.
func (c *client) deleteRecords(p partitionID, keep int64) {
	leader := c.leader(p.TopicPartition)
	d := &deletion{below: c.listOffset(leader, asConsumer, p.TopicPartition, latestOffset) - keep, until: time.Now().Add(time.Hour)}
	if d.below <= 0 {
		return
	}
	c.w.ledger.update(p, func(a *account) { a.deletions = append(a.deletions, d) })

	sent := c.sent
	request := &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: 2000, Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: p.Partition, Offset: d.below}}}}}
	code := administer(c, leader, fmt.Sprintf("delete %v below %d on broker %d", p.TopicPartition, d.below, leader), request,
		func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })

	c.w.ledger.update(p, func(*account) {
		d.until = time.Now()
		if code == noResponse || c.sent != sent+1 { // a copy of the request may still arrive
			d.until = d.until.Add(longestFault)
		}
	})
}

// checkStarts checks that no in-sync replica hides records that must be there. It would make the others delete them.
func (c *client) checkStarts(id partitionID) {
	if id.Topic != purgedTopic || c.w.remote != nil { // a tiered log starts anywhere
		return
	}

	state, _ := znode.DecodePartitionState(c.w.tree.data(znode.StatePath(id.Topic, id.Partition))) // no state: no ISR
	for _, replica := range state.ISR {
		start := c.listOffset(replica, asDebugger, id.TopicPartition, earliestOffset)
		c.w.audit(func(a audit) {
			if owed := a.owedLocked(id); len(owed) > 0 && owed[0].offset < start && !a.damaged(id.TopicPartition) {
				a.violate(retention, "%v starts at offset %d on broker %d, above message %d at offset %d", id, start, replica, owed[0].id, owed[0].offset)
			}
		})
	}
}
