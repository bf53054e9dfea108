package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"

	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// TruncateTo sets aside all batches that reach offset or beyond; the end becomes
// offset, or the start of the batch that contains offset. If there is no disk space
// to keep them, it fails and leaves the log unchanged.
func (l *Log) TruncateTo(offset int64) error { return l.truncateFor(unexplained, offset) }

// TruncateAfterCleanElection is TruncateTo for records that a leader from the ISR lacks. If they lie
// above the high watermark and Options.LeaderIsComplete agrees, their files are marked as uncommitted.
func (l *Log) TruncateAfterCleanElection(offset int64) error {
	return l.truncateFor(cleanElection, offset)
}

// truncationCause is what is known about why records are truncated.
type truncationCause int

const (
	unexplained truncationCause = iota
	cleanElection
)

func (l *Log) truncateFor(cause truncationCause, offset int64) error {
	if err := l.ready(); err != nil {
		return err
	}
	if end := l.EndOffset(); offset >= end {
		// An epoch without records, assigned while this replica led, must not stay the latest
		// (invariant 14).
		l.epochs.TruncateFromEnd(end)
		return nil
	}
	l.truncateCopy(offset)
	cleaned := l.cleaned.Load()
	err := l.exclusive(func() error { return l.truncate(offset, cause) })
	if err == nil {
		err = l.checkReloadedProducers()
	}
	if err == nil && l.cleaned.Load() != cleaned {
		err = l.dir().saveCleaned(true) // a stale offset would hide a torn tail
	}
	if err != nil || l.recovery.Load() < l.segments.End() {
		return err
	}
	// The recovery point is now the log end. Truncated records must not reappear below it,
	// and the old checkpoint must not cover future records.
	return l.saveRecoveryPoint()
}

// saveRecoveryPoint makes the log durable and checkpoints its recovery point. A log that was
// truncated must not grow without that, so even a lack of space takes the directory offline.
func (l *Log) saveRecoveryPoint() error {
	err := l.checkpoint()
	if vfs.NoSpace(err) {
		l.dir().Fail(err)
	}
	if err != nil {
		return err
	}
	return l.dir().saveRecoveryPoints(true)
}

// exclusive runs f with maintenance held and appends blocked.
func (l *Log) exclusive(f func() error) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	l.blockAppends()
	defer l.unblockAppends()
	if l.state.Load() != loaded {
		return ErrClosed
	}
	return f()
}

// checkReloadedProducers follows a truncation, which has replayed the log. If that has missed batches and
// they cannot be recorded as damage, the log must not be served.
func (l *Log) checkReloadedProducers() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	err := l.inspectMissed()
	if err != nil && l.readyLoaded() == nil {
		l.dir().Fail(err)
	}
	return err
}

// truncate truncates the log at an offset; it runs under exclusive.
func (l *Log) truncate(offset int64, cause truncationCause) error {
	if offset < 0 {
		return fmt.Errorf("%w: truncate to %d", ErrOffsetOutOfRange, offset)
	}
	segs := l.segments.All()
	if offset >= l.segments.End() {
		return nil
	}
	if err := l.voidEntriesBelow(segment.MaxOffset); err != nil {
		return err
	}
	if err := l.dropMark(); err != nil { // the log may come to end in a gap, or below its mark
		return err
	}
	if offset < segs[0].Base {
		if err := l.unlistFrom(-1, -1); err != nil {
			return err
		}
		plan, err := l.prepareSetAside(segs, offset, -1, cause)
		if err != nil {
			return err
		}

		// The restart lowers the log start offset, which is all that hides the deleted segments. If they
		// were still there, a crash would bring their records back.
		err = l.discard(l.deletedSegments())
		if err == nil {
			err = l.commitSetAside(plan)
		}
		if err != nil {
			l.dir().Fail(err)
			return err
		}
		return l.restartHeld(offset, offset)
	}
	err := l.truncateHeld(segs, offset, cause)
	var damage *CorruptionError
	if err != nil && !errors.As(err, &damage) && !errors.Is(err, errSetAside) { // those two leave the log unchanged
		l.dir().Fail(err)
	}
	return err
}

// deletedSegments returns the segments that have no record from the log start offset on, oldest first.
func (l *Log) deletedSegments() []*segment.Segment {
	segs, start := l.segments.All(), l.segments.Start()
	if start >= l.segments.End() {
		return segs
	}
	return segs[:max(segment.Floor(segs, start), 0)]
}

// truncateHeld truncates within the log's segments, with maintenance held and appends
// blocked. After a CorruptionError nothing has changed.
func (l *Log) truncateHeld(segs []*segment.Segment, offset int64, cause truncationCause) error {
	n := segment.Floor(segs, offset) + 1
	affected, gone, segs := segs[n-1:], segs[n:], segs[:n:n]
	active := segs[n-1]
	size, whole := active.Size.Load(), offset // whole batches end here
	at, ok, err := active.TruncationPoint(offset, l.segments.Start())
	if err != nil {
		return err
	}
	if ok {
		size, whole = at.Pos, min(offset, at.Base)
	}
	plan, err := l.prepareSetAside(affected, whole, size, cause)
	if err != nil {
		return err
	}
	if err := l.unlistFrom(active.Base, whole); err != nil {
		return err
	}
	if active.Truncated(active.TruncatedSpans(size, whole)); active.Spans.Unhashed() > 0 {
		l.dir().unhashed.Add(l)
	}
	l.unvalidated.Store(nil)
	// Publish first, so that readers cannot reach the bytes being removed.
	l.mu.Lock()
	l.segments.Reset(segs, size, whole)
	l.recovery.Store(min(l.recovery.Load(), whole))
	l.flushed.Store(min(l.flushed.Load(), whole))
	l.syncDue.Store(min(l.syncDue.Load(), whole))
	l.hw.Store(min(l.hw.Load(), whole))
	l.touch()
	l.cleaned.Store(min(l.cleaned.Load(), whole))
	l.truncatedTo.Store(min(l.truncatedTo.Load(), whole))
	l.changes.Add(1)
	l.mu.Unlock()

	if err := l.lowerStart(whole); err != nil {
		return err
	}
	if err := l.commitSetAside(plan); err != nil {
		return err
	}
	if err := l.discard(backward(gone)); err != nil {
		return err
	}
	if err := l.truncateSegment(active, size, whole); err != nil {
		return err
	}
	active.Active.Store(true)
	l.epochs.TruncateFromEnd(whole)
	if err := l.dropSavedEpochs(); err != nil {
		return err
	}
	// Truncated records may be durable even above the flushed offset. After a power loss they
	// must not reappear, beside the indexes and the log start offset of their successors.
	if _, err := l.syncHeld(nil); err != nil {
		return err
	}
	return l.reloadProducers(segs, whole)
}

// lowerStart lowers a log start offset raised by DeleteRecords to the new end. It is
// checkpointed at once, or loading after a crash would drop the next records.
//
// truncateHeld calls it before the records go, although a crash can then bring deleted ones back until the
// next truncation. In the other order, a crash would leave an empty log at the old start, with no epoch
// that shows its divergence. It would never fetch the leader's new records below that offset.
func (l *Log) lowerStart(end int64) error {
	lowered := l.segments.LowerStart(end)
	if !lowered {
		return nil
	}
	l.dir().unsavedStarts.Delete(l) // the new start is saved here, or the directory goes offline
	if l.deleted.Load() > end {
		l.deleted.Store(end)
		if err := l.saveManifest(nil); err != nil {
			return err
		}
	}
	return l.dir().saveStarts(true)
}

// backward returns the segments newest first. Removing them in that order leaves no
// gap after a crash.
func backward(segs []*segment.Segment) []*segment.Segment {
	segs = slices.Clone(segs)
	slices.Reverse(segs)
	return segs
}

// truncateSegment truncates a segment to size bytes, whose batches end at offset, and prepares it for appends.
// It fsyncs the offset and time indexes, and leaves the records and the transaction index to the caller.
func (l *Log) truncateSegment(s *segment.Segment, size, offset int64) error {
	flag := os.O_RDWR
	if size == 0 { // it may have had no record yet, and so no file
		flag |= os.O_CREATE
	}
	ref, err := l.files().OpenSegment(s, flag)
	if err != nil {
		return err
	}
	defer ref.Release()
	s.Size.Store(size)
	s.ReservedTo.Store(0)
	s.WritebackAt = 0
	s.Dirty.Store(true)

	if err := s.CheckIndexes(); err != nil {
		return err
	}
	last := int64(-1)
	n, err := s.Offsets.Search(func(e []byte) bool {
		return s.Base+int64(binary.BigEndian.Uint32(e)) < offset && int64(binary.BigEndian.Uint32(e[4:])) < size
	})
	if err != nil {
		return err
	}
	s.Offsets.Keep(n)

	// Time entries stay only up to the last offset entry. FindEnd scans the batches after that one, and so finds
	// the largest timestamp of what is left.
	var e [segment.TimeEntry]byte
	if has, err := s.Offsets.Last(e[:]); err != nil {
		return err
	} else if has {
		last = int64(binary.BigEndian.Uint32(e[:]))
	}
	n, err = s.Times.Search(func(e []byte) bool { return int64(binary.BigEndian.Uint32(e[8:])) <= last })
	if err != nil {
		return err
	}
	s.Times.Keep(n)
	s.Txns.Truncate(offset)

	// The entries go before their records. A power loss can bring the file's old size back, with zeros
	// after the new end, and recovery would skip those if an entry pointed beyond them.
	swap := func(f func()) { f() }                                  // busy blocks appends
	if err := l.files().Lazily().SyncIndexes(s, swap); err != nil { // missing ones are rebuilt
		return err
	}
	if err := ref.File.Truncate(size); err != nil {
		return err
	}

	if _, err = s.FindEnd(); err != nil {
		return err
	}
	// The time index must cover the log up to the recovery point, which may be here.
	l.timeEntryLocked(s)
	_, err = s.Times.Flush(l.dir().SyncFile, swap)
	return err
}

// reloadProducers rebuilds the producer state for an earlier log end offset.
func (l *Log) reloadProducers(segs []*segment.Segment, end int64) error {
	l.mu.Lock()
	kept := l.mu.snapshots[:0]
	for _, s := range l.mu.snapshots {
		if s.Offset <= end {
			kept = append(kept, s)
		}
	}
	l.mu.snapshots = kept
	l.mu.Unlock()
	if err := l.snapshots().Save(segs, kept); err != nil {
		return err
	}
	offsets, err := l.snapshots().Offsets()
	if err != nil {
		return err
	}
	p, err := l.loadProducers(offsets, segs, end, false)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.snapshots = nil
	l.mu.producers = p
	l.unstable.Store(p.FirstUnstable(l.hw.Load()))
	return nil
}

// TruncateFullyAndStartAt deletes everything; start and end become offset. It sets
// nothing aside: it is for records below the leader's log start offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error { return l.SkipTo(offset, offset, nil) }

// SkipTo is TruncateFullyAndStartAt for a leader that has deleted only the records below shared, and
// lacks the rest. If this replica leads later, it has nobody delete those. producers is the leader's
// ProducersAt(offset), or nil.
func (l *Log) SkipTo(offset, shared int64, producers []byte) error {
	if err := l.ready(); err != nil {
		return err
	}
	if offset < 0 {
		return fmt.Errorf("%w: start at %d", ErrOffsetOutOfRange, offset)
	}
	if err := l.ensureListed(); err != nil {
		return err
	}
	l.truncateCopy(0)
	cleaned := l.cleaned.Load()
	if err := l.exclusive(func() error { return l.skipHeld(offset, shared, producers) }); err != nil {
		return err
	}
	if cleaned > offset { // as in TruncateTo
		if err := l.dir().saveCleaned(true); err != nil {
			return err
		}
	}
	// The log must be durable before the recovery point is checkpointed.
	return l.saveRecoveryPoint()
}

// restartHeld replaces all segments with an empty one, with maintenance held and
// appends blocked.
func (l *Log) restartHeld(offset, shared int64) error {
	err := l.restartAt(offset, shared)
	if err != nil { // the log is in an inconsistent state
		l.dir().Fail(err)
	}
	return err
}

// restartAt deletes all segments, and starts an empty log at offset. The offsets from shared up to there are
// listed as skipped, so that no other replica is told to delete them.
//
// It sets nothing aside: a caller that must keep the records does that first.
func (l *Log) restartAt(offset, shared int64) error {
	if err := l.voidEntriesBelow(segment.MaxOffset); err != nil {
		return err
	}

	// The mark, the manifest and a higher log start offset describe the old segments, and change before those go.
	// After a crash, loading would otherwise report the segments as missing, or drop the next records.
	if err := l.dropMark(); err != nil {
		return err
	}
	if err := l.unlistFrom(-1, -1); err != nil {
		return err
	}
	if err := l.lowerStart(offset); err != nil {
		return err
	}
	l.noteSkipped()

	oldEnd := l.segments.End()
	if err := l.discard(backward(l.segments.All())); err != nil {
		return err
	}
	l.epochs.Clear()

	if err := l.listSkipped(shared, offset); err != nil {
		return err
	}
	seg, err := l.createSegment(offset, l.dir().now().UnixMilli())
	if err != nil {
		return err
	}

	l.mu.Lock()
	l.segments.Reset([]*segment.Segment{seg}, 0, offset)
	l.mu.producers = producerstate.New()
	l.mu.snapshots = nil
	l.unstable.Store(-1)
	l.segments.SetStart(offset, offset)
	l.unvalidated.Store(nil)
	l.hw.Store(offset)
	l.touch()
	l.recovery.Store(offset)
	l.flushed.Store(offset)
	l.syncDue.Store(0)
	l.cleaned.Store(-1)
	l.truncatedTo.Store(0)
	l.changes.Add(1)
	l.mu.Unlock()

	l.snapshots().LogEmptied()
	// The snapshots describe the old records. Only the one that skipHeld may have written for the new start stays.
	if err := l.snapshots().Remove(func(at int64) bool { return at != offset || at <= oldEnd }); err != nil {
		return err
	}
	return l.files().TrySync()
}
