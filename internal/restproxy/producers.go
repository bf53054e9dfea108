package restproxy

import (
	"maps"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/record"
)

const (
	// An id is retired at these values. They leave room for all that one more request can add.
	retiredEpoch    = 1 << 13
	retiredSequence = 1 << 30
	// idleProducersFor is how long the ids of an unused topic are kept. It may have been deleted.
	idleProducersFor = time.Hour
)

// producer is a producer id that writes to one topic. One request at a time has it, so at most one of its
// batches per partition is on its way, and a leader recognizes that batch if it is sent again.
//
// Its sequences go on from request to request. An epoch for each would use up ids, and every replica
// remembers each id for a day.
type producer struct {
	id         int64
	partitions []position // as many as it has needed
}

// position is what a producer's next batch to a partition carries. Brokers check each partition by itself.
type position struct {
	sequence int32
	epoch    int16
}

// next returns the producer fields of the next batch to a partition. A nil producer has none.
func (p *producer) next(partition int32) *record.Producer {
	if p == nil {
		return nil
	}
	next := &record.Producer{ID: p.id}
	if int(partition) < len(p.partitions) {
		next.Epoch, next.Sequence = p.partitions[partition].epoch, p.partitions[partition].sequence
	}
	return next
}

// producerTopic has the topic's id too, because a producer id is valid in one cluster only, and the
// bootstrap address may come to lead to another.
type producerTopic struct {
	name string
	id   [16]byte
}

// producers are an account's idle producer ids. The zero value is empty, and it is safe for concurrent use.
type producers struct {
	mu struct {
		sync.Mutex
		byTopic map[producerTopic]idleProducers
		swept   time.Time
	}
}

type idleProducers struct {
	list []*producer
	used time.Time
}

// take returns the id that was used last, or nil if none is idle.
func (all *producers) take(topic producerTopic) *producer {
	all.mu.Lock()
	defer all.mu.Unlock()
	idle := all.mu.byTopic[topic]
	if len(idle.list) == 0 {
		return nil
	}

	last := len(idle.list) - 1
	taken := idle.list[last]
	idle.list = slices.Delete(idle.list, last, last+1)
	all.mu.byTopic[topic] = idle
	return taken
}

func (all *producers) put(topic producerTopic, p *producer) {
	now := time.Now()
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.mu.byTopic == nil {
		all.mu.byTopic = map[producerTopic]idleProducers{}
	}
	all.mu.byTopic[topic] = idleProducers{append(all.mu.byTopic[topic].list, p), now}

	if now.Sub(all.mu.swept) > idleProducersFor {
		all.mu.swept = now
		maps.DeleteFunc(all.mu.byTopic, func(_ producerTopic, idle idleProducers) bool { return now.Sub(idle.used) > idleProducersFor })
	}
}
