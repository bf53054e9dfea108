package validation

import (
	"hash/maphash"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/registry"
)

const (
	maxRetries = 4096
	// arrivalMemory outlasts a confirmation and a producer's pause. A batch that comes later may be a new one.
	arrivalMemory = 30 * time.Second
)

// retries remembers the batches that were deferred, so that their next attempt need not begin again.
// Forgetting one costs it at most another attempt.
type retries struct {
	mu struct {
		sync.Mutex
		expected map[batchKey]retry
	}
}

type retry struct {
	firstArrival time.Time // see invariant 2
	basis        basis
	passed       int32 // how many records at the start fit on that basis (invariant 7)
}

// basis is all that the verdict on a record depends on, besides the record.
type basis struct {
	rules    config.SchemaRules
	revision registry.Revision
}

// batchKey identifies a batch by what stays the same in a retry, which a producer's epoch and sequence need not.
type batchKey struct {
	topic     string
	timestamp int64
	codec     record.Codec
	records   uint64 // a hash
}

// hashSeed is random, so that no client can make a batch that takes over the progress of another.
var hashSeed = maphash.MakeSeed()

func keyOf(topic string, batch record.Batch) batchKey {
	return batchKey{topic, batch.BaseTimestamp(), batch.Codec(), maphash.Bytes(hashSeed, batch[record.BatchHeaderSize:])}
}

func (r *retries) expect(key batchKey, next retry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.expected = withRoom(r.mu.expected, maxRetries)
	r.mu.expected[key] = next
}

// passed returns how many records of a batch need no further check.
func (r *retries) passed(key batchKey, now basis) int32 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier := r.mu.expected[key]; earlier.basis == now {
		return earlier.passed
	}
	return 0
}

// takeFirstArrival forgets a batch, and returns when it first came. That is now, unless it is a retry.
func (r *retries) takeFirstArrival(key batchKey, now time.Time) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	earlier, known := r.mu.expected[key]
	delete(r.mu.expected, key)
	if !known || now.Sub(earlier.firstArrival) > arrivalMemory {
		return now
	}
	return earlier.firstArrival
}

// withRoom returns a map that can take another entry within a limit. It drops one at random if it must.
func withRoom[K comparable, V any](entries map[K]V, limit int) map[K]V {
	if entries == nil {
		return map[K]V{}
	}

	for key := range entries {
		if len(entries) < limit {
			break
		}
		delete(entries, key)
	}
	return entries
}
