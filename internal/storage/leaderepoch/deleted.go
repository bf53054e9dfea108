package leaderepoch

import (
	"slices"

	"barnabas/internal/storage/manifest"
)

// A follower finds out that it has diverged by the epoch of its last record. So a log whose records
// were all deleted remembers that epoch. It is kept apart from the entries, which clients and tiered
// storage read as in Kafka.

// Emptied notes that all records of a log that ends at an offset are deleted. It must precede TruncateFromStart.
func (e *Cache) Emptied(end int64) {
	if epoch := e.ForOffset(end - 1); epoch >= 0 {
		e.SetLastDeleted(manifest.Epoch{Epoch: epoch, Start: end - 1})
	}
}

// LastDeleted returns the epoch and offset of the record with which the log ended when it was emptied.
// It reports false once the log's start has moved on, or the log was truncated below that record.
func (e *Cache) LastDeleted() (last manifest.Epoch, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.deleted == nil {
		return last, false
	}
	return *e.mu.deleted, true
}

// SetLastDeleted sets what LastDeleted returns.
func (e *Cache) SetLastDeleted(last manifest.Epoch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.deleted = &last
}

// ForgetDeletedAfter forgets the last deleted record if it has a later epoch, and reports whether it did.
func (e *Cache) ForgetDeletedAfter(epoch int32) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	later := e.mu.deleted != nil && e.mu.deleted.Epoch > epoch
	if later {
		e.mu.deleted = nil
	}
	return later
}

// EndWithDeleted is EndFor over the entries and the last deleted record.
func (e *Cache) EndWithDeleted(epoch int32, end int64) EpochEnd {
	e.mu.Lock()
	defer e.mu.Unlock()
	entries := e.mu.entries
	if last := e.mu.deleted; last != nil {
		entries = slices.DeleteFunc(slices.Clone(entries), func(x manifest.Epoch) bool { return x.Epoch <= last.Epoch })
		entries = slices.Insert(entries, 0, *last)
	}
	return endFor(entries, epoch, end)
}
