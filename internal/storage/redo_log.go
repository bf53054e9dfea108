package storage

import (
	"os"

	"barnabas/internal/storage/redo"
	"barnabas/internal/storage/segment"
)

// This file has a log's part in the redo file: when its appends may become entries, and when those
// stop counting (invariants 46 and 47).

// maxEntry is the most that a log copies into the redo file at once. For more, a second copy costs
// as much as an fsync of its own.
const maxEntry = 64 << 10

// redoState is guarded by Log.mu. With the zero value, the log fsyncs itself.
type redoState struct {
	marker     redo.MarkerID
	segment    *segment.Segment // the only one that the marker's entries may belong to
	durable    int64            // so many of its bytes survive a power loss
	hasEntries bool             // the marker may have some
	gathering  bool             // Gather is waiting
}

// pendingEntry is an entry whose write has not ended.
type pendingEntry struct {
	redo.Entry
	log     *Log
	segment *segment.Segment
	bytes   int
	end     int64 // the offset after its records
}

// undurableLocked returns the bytes that wait for a commit, or 0 if no entry could continue the durable ones.
func (l *Log) undurableLocked() int64 {
	s := &l.mu.redo
	if s.segment == nil || s.segment != l.segments.Active() {
		return 0
	}
	return s.segment.Size.Load() - s.durable
}

// owedLocked returns the bytes of the log's next entry, or 0 if it can have none.
func (l *Log) owedLocked() int {
	if bytes := l.undurableLocked(); bytes <= maxEntry && !l.Gathering().Gathers(bytes) {
		return int(bytes)
	}
	return 0
}

// mayShareFsync reports whether an entry can make all of the log's records durable.
func (l *Log) mayShareFsync() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.owedLocked() > 0
}

// beginEntry returns the log's next entry in the redo file of a directory, for the write at a position.
func (l *Log) beginEntry(d *logDir, write redo.Position) (e pendingEntry, ok bool) {
	topicID, _ := l.topicID.Get()
	l.mu.Lock()
	defer l.mu.Unlock()
	s, bytes := &l.mu.redo, l.owedLocked()
	if bytes == 0 || l.dir() != d {
		return e, false
	}
	s.hasEntries, s.segment.InRedo = true, uint64(write)
	at := redo.Entry{Partition: l.tp, TopicID: topicID, Marker: s.marker, Base: s.segment.Base, Position: s.durable}
	return pendingEntry{Entry: at, log: l, segment: s.segment, bytes: bytes, end: l.segments.End()}, true
}

// appendTo adds the entry to a write. If the segment has changed meanwhile, its bytes may be
// wrong, but its marker is void by then.
func (e *pendingEntry) appendTo(entries []byte) ([]byte, error) {
	ref, err := e.segment.File.AcquireIn(segment.Reserved, os.O_RDWR)
	if err != nil {
		return entries, err
	}
	defer ref.Release()
	longer := e.Append(entries, e.bytes)
	if _, err := ref.Reader(segment.Reserved).ReadAt(longer[len(longer)-e.bytes:], e.Position); err != nil {
		return entries, err
	}
	return longer, nil
}

// written counts a durable entry, unless its marker was given up since beginEntry.
func (e *pendingEntry) written() {
	l := e.log
	l.dir().redo.meter.Copied(int64(e.bytes))
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := &l.mu.redo; s.marker == e.Marker {
		s.durable = max(s.durable, e.Position+int64(e.bytes))
		l.inRedo.Store(max(l.inRedo.Load(), e.end))
	}
}

// syncAndAllowEntries is syncHeld, after which the next appends can become entries. The caller
// holds maintenance.
func (l *Log) syncAndAllowEntries() error {
	l.mu.Lock()
	active := l.segments.Active()
	size := active.Size.Load()
	l.mu.Unlock()

	// After a roll. Operators may remove the earlier segments, which their entries would then miss.
	if err := l.replaceMarkerBelow(active.Base); err != nil {
		return err
	}
	if err := l.redoMarker().Ensure(); err != nil {
		return err
	}
	if _, err := l.syncHeld(nil); err != nil {
		return err
	}

	marker := l.redoMarker().ID()
	if marker == 0 || size == 0 { // an empty segment may have no file yet
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.mu.redo
	if s.segment == active {
		l.dir().redo.meter.Synced(max(size-s.durable, 0))
	}
	s.marker, s.segment, s.durable = marker, active, max(s.durable, size)
	return nil
}

// stopEntriesBelow has the log fsync itself, if its entries belong to a segment below an offset. It
// reports whether there may be any. The caller holds maintenance.
func (l *Log) stopEntriesBelow(offset int64) (hadEntries bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.mu.redo
	if s.segment == nil || s.segment.Base >= offset {
		return false
	}
	l.mu.redo = redoState{}
	return s.hasEntries
}

// voidEntriesBelow precedes any change but an append to the segments below an offset, or with
// segment.MaxOffset to the directory (invariant 47). The caller holds maintenance.
func (l *Log) voidEntriesBelow(offset int64) error {
	defer l.eraseEntriesBelow(offset)
	return l.replaceMarkerBelow(offset)
}

// eraseEntriesBelow has the redo file's copies of the segments below an offset erased. Their entries have stopped.
func (l *Log) eraseEntriesBelow(offset int64) {
	var newest uint64
	l.mu.Lock()
	for _, s := range l.segments.All() {
		if s.Base < offset {
			newest = max(newest, s.InRedo)
		}
	}
	l.mu.Unlock()
	l.dir().redo.eraser.noteDeleted(redo.Position(newest))
}

// replaceMarkerBelow voids the log's entries, if they belong to a segment below an offset. The caller holds maintenance.
func (l *Log) replaceMarkerBelow(offset int64) error {
	if l.dir().redo.inUse() && !l.dir().Online() { // an earlier call may have failed halfway
		return ErrOffline
	}
	if !l.stopEntriesBelow(offset) {
		return nil
	}
	if _, err := l.syncHeld(nil); err != nil {
		return err
	}
	l.inRedo.Store(0)
	return l.redoMarker().Replace()
}

// leaveRedo precedes the rename of a log's directory, in which the marker stays. The records must not
// depend on entries, in case a power loss or an operator brings it back. The caller holds maintenance.
func (l *Log) leaveRedo() {
	if l.stopEntriesBelow(segment.MaxOffset) && l.flushed.Load() < l.segments.End() {
		_, _ = l.syncHeld(nil) // a failure takes the directory offline
	}
	l.eraseEntriesBelow(segment.MaxOffset)
}

// markIfRedoInUse is for a directory that takes a partition's name. The redo file may have entries of an
// earlier one, and without a marker those would pass for this log's.
func (l *Log) markIfRedoInUse() error {
	if !l.dir().redo.inUse() {
		return nil
	}
	return l.redoMarker().Ensure()
}
