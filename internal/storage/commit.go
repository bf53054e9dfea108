package storage

import (
	"context"

	"barnabas/internal/sys/semaphore"
)

// CommitEnd returns the offset up to which this replica's records may count as
// replicated: the log end offset, or the flushed offset with flush.messages=1, for
// log.flush.visible.topics, and while a transactional batch waits for its fsync.
// After a clean shutdown it does not load the log.
func (l *Log) CommitEnd() int64 {
	end := l.EndOffset() // first, so that syncDue covers every batch below it
	due := l.syncDue.Load()
	if l.flushFirst(l.config.Load()) {
		due = end
	}
	if flushed := l.flushed.Load(); flushed < due {
		return min(flushed, end)
	}
	return end
}

// Commit returns once CommitEnd has reached the log end offset at the time of the call. Concurrent
// calls share an fsync, during which one of the slots is held. ctx ends only the wait for that.
func (l *Log) Commit(ctx context.Context, slots semaphore.Semaphore) error {
	end := l.EndOffset()
	if l.CommitEnd() >= end {
		return nil
	}
	return slots.Do(ctx, func() error { return l.flushTo(end) })
}

// syncForCommit returns once the records below an offset have the fsync that CommitEnd waits for, if
// any. A duplicate needs it too, since its original may still be waiting.
func (l *Log) syncForCommit(below int64) error {
	if l.flushFirst(l.config.Load()) {
		return l.flushTo(below)
	}
	return l.syncTransactions(below)
}
