package storage

import (
	"math"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
)

// ProducerInfo is the state of one idempotent producer in a log.
type ProducerInfo = producerstate.Info

// Producers returns the active producers, sorted by id.
func (l *Log) Producers() ([]ProducerInfo, error) {
	if err := l.ready(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.Describe(), nil
}

// ProducerCount returns the number of producers, in constant time. It does not load an idle log, which has none in memory.
func (l *Log) ProducerCount() int {
	if l.state.Load() != loaded || !l.dir().Online() {
		return 0
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.Len()
}

// HasTransaction reports whether a producer has an open transaction with this epoch.
func (l *Log) HasTransaction(id int64, epoch int16) bool {
	if l.ready() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.HasTransaction(id, epoch)
}

// HasBatch reports whether Append would take a client's batch for the retry of a stored one.
func (l *Log) HasBatch(b record.Batch) bool {
	if !b.HasProducerID() || l.readyToAppend() != nil {
		return false
	}

	l.lockIdle()
	defer l.mu.Unlock()
	_, found := l.findDuplicateLocked(b)
	return found
}

// IsNextBatch reports whether a client's batch directly follows the last one that the log has of its producer.
func (l *Log) IsNextBatch(b record.Batch) bool {
	if l.ready() != nil {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	last, known := l.mu.producers.DescribeOne(b.ProducerID())
	return known && last.Epoch == b.ProducerEpoch() && (last.LastSequence+1)&math.MaxInt32 == b.BaseSequence()
}

// AwaitVerification notes a batch whose transaction or schemas are yet to be verified. If the log does not
// know the producer, it then rejects higher sequences until that batch or a marker is appended.
func (l *Log) AwaitVerification(b record.Batch) {
	if l.ready() != nil {
		return // the append reports that
	}
	now := l.dir().now().UnixMilli()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.producers.Await(b, now)
}

// OpenTransaction returns the state of a producer that has an open transaction.
func (l *Log) OpenTransaction(id int64) (ProducerInfo, bool) {
	if l.ready() != nil {
		return ProducerInfo{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	info, known := l.mu.producers.DescribeOne(id)
	return info, known && info.TxnStart >= 0
}

// OpenTransactions returns the producers that have an open transaction. Without load, a log
// that is not loaded yet stays so, and has none.
func (l *Log) OpenTransactions(load bool) []ProducerInfo {
	if !load && l.state.Load() == unloaded {
		return nil
	}
	if l.ready() != nil || l.unstable.Load() < 0 {
		return nil
	}
	all, _ := l.Producers() // a log that has failed since cannot be written to either
	return slices.DeleteFunc(all, func(p ProducerInfo) bool { return p.TxnStart < 0 })
}
