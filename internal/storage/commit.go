package storage

import (
	"context"

	"barnabas/internal/sys/semaphore"
)

// CommitEnd returns the offset up to which this replica's records may count as
// replicated: the log end offset, or that of the durable records with flush.messages=1, for
// log.flush.visible.topics, and while a transactional batch waits for its fsync.
// After a clean shutdown it does not load the log.
func (l *Log) CommitEnd() int64 {
	end := l.EndOffset() // first, so that syncDue covers every batch below it
	due := l.syncDue.Load()
	if l.flushFirst(l.config.Load()) {
		due = end
	}
	inRedo := l.inRedo.Load() // before flushed, which rises before this is reset
	if durable := max(inRedo, l.flushed.Load()); durable < due {
		return min(durable, end)
	}
	return end
}

// Commit returns once CommitEnd has reached the log end offset at the time of the call. Concurrent
// calls share an fsync. If that is the log's own, it holds one of the slots. ctx ends only the wait for that.
func (l *Log) Commit(ctx context.Context, slots semaphore.Semaphore) error {
	end := l.EndOffset()
	return l.commit(end, func() error {
		return slots.Do(ctx, func() error { return l.commitAlone(end) })
	})
}

// syncForCommit returns once the records below an offset have the fsync that CommitEnd waits for, if
// any. A duplicate needs it too, since its original may still be waiting.
func (l *Log) syncForCommit(below int64) error {
	if !l.flushFirst(l.config.Load()) {
		return l.syncTransactions(below)
	}
	return l.commit(below, func() error { return l.commitAlone(below) })
}

// commit brings CommitEnd to an offset: through the redo file if it can, and otherwise by calling alone.
func (l *Log) commit(offset int64, alone func() error) error {
	if l.CommitEnd() >= offset {
		return nil
	}

	file := &l.dir().redo
	if w := file.writer.Load(); w != nil {
		defer file.meter.End(file.meter.Begin())
		if l.mayShareFsync() {
			w.share(l)
		}
	}
	if l.CommitEnd() >= offset {
		return nil
	}
	return alone()
}

// commitAlone fsyncs the log itself.
func (l *Log) commitAlone(offset int64) error {
	file := &l.dir().redo
	if !file.inUse() {
		defer file.countAlone()()
		return l.flushTo(offset)
	}

	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	switch {
	case l.flushed.Load() >= offset:
		return nil
	case l.state.Load() != loaded:
		return ErrClosed
	}
	return l.syncAndAllowEntries()
}
