package validation

import (
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
)

const (
	maxDeferrals = 16384

	// A deferred batch may never come back, as when its producer drops it. It is given up once it has held back
	// more batches than a producer has in flight, and for longer than a producer pauses before a retry.
	// Time alone would not do, because a broker's pause could end it between two batches that were sent together.
	maxHeldBack    = 8
	deferralMemory = 30 * time.Second
)

// deferrals has the first batch of each idempotent producer and partition that awaits its verdict (invariant 8).
type deferrals struct {
	size atomic.Int64 // of first, so that a broker without deferrals takes no lock
	mu   struct {
		sync.Mutex
		first map[producerKey]*deferral
	}
}

type producerKey struct {
	partition wire.TopicPartition
	producer  int64
}

// deferral is immutable, except for heldBack, which deferrals.mu guards.
type deferral struct {
	epoch    int16
	sequence int32
	at       time.Time
	heldBack int

	cause string
	err   *record.Error
}

// compare is negative if a batch of the same producer comes before the deferred one, and positive if it comes after.
func (d *deferral) compare(batch record.Batch) int32 {
	return (batch.BaseSequence() - d.sequence) << 1 // sequences have 31 bits, and wrap
}

// findEarlier returns the deferred batch for which this one must wait, if there is one.
func (d *deferrals) findEarlier(partition wire.TopicPartition, batch record.Batch, now time.Time) (earlier *deferral, found bool) {
	if d.size.Load() == 0 {
		return nil, false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	first := d.mu.first[producerKey{partition, batch.ProducerID()}]
	if first == nil || first.epoch != batch.ProducerEpoch() || first.compare(batch) <= 0 {
		return nil, false
	}

	first.heldBack++
	isGivenUp := first.heldBack > maxHeldBack && now.Sub(first.at) > deferralMemory
	return first, !isGivenUp
}

// add notes a batch that was deferred for a cause of its own.
func (d *deferrals) add(partition wire.TopicPartition, batch record.Batch, cause string, err *record.Error) {
	if !batch.HasProducerID() {
		return
	}
	first := &deferral{epoch: batch.ProducerEpoch(), sequence: batch.BaseSequence(), at: time.Now(), cause: cause, err: err}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.first = withRoom(d.mu.first, maxDeferrals)
	d.mu.first[producerKey{partition, batch.ProducerID()}] = first
	d.size.Store(int64(len(d.mu.first)))
}

// settle notes a batch that was not deferred.
func (d *deferrals) settle(partition wire.TopicPartition, batch record.Batch) {
	if d.size.Load() == 0 {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	key := producerKey{partition, batch.ProducerID()}
	first := d.mu.first[key]

	// The repetition of a stored batch says nothing about the deferred one, and neither does a batch of a fenced epoch.
	if first == nil || batch.ProducerEpoch() < first.epoch || batch.ProducerEpoch() == first.epoch && first.compare(batch) < 0 {
		return
	}
	delete(d.mu.first, key)
	d.size.Store(int64(len(d.mu.first)))
}
