package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
)

// load finds the segments and the end of the log, once.
func (l *Log) load() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	switch l.state.Load() {
	case loaded:
		return nil
	case closed:
		return ErrClosed
	case broken:
		return *l.failure.Load()
	}
	checkpointed, cleaned := l.found.recovery, l.cleaned.Load()
	files, err := loadFiles(l)
	if err == nil {
		l.publishLoaded(files)
		err = l.completeListing()
	}
	if err == nil && !(l.found.clean && l.found.known && l.tail.End.Load() == checkpointed) {
		err = l.dropSavedEpochs()
	}
	if err == nil && l.mark > l.tail.End.Load() {
		err = l.dropMark()
	}
	if err == nil && l.copying {
		err = l.keepDurable(checkpointed)
	}
	if err == nil {
		l.epochs.Assign(l.assigned, l.tail.End.Load())
		if l.assigned >= 0 { // a leader keeps it
			l.unconfirmed.Store(nil)
		}
		if l.state.Store(loaded); l.manifestDue.Load() {
			l.manifestChanged()
		}
		if l.found.clean && l.found.known && l.tail.End.Load() != checkpointed {
			l.corrected.Store(true)
			l.endAtShutdown.CompareAndSwap(0, checkpointed)
			l.dir().enqueue(l)
		}
		// Checkpoints beyond the log end must not cover future records.
		if l.cleaned.Load() < cleaned {
			err = l.dir().saveCleaned(true)
		}
		if l.recovery.Load() < checkpointed {
			err = errors.Join(err, l.dir().saveRecoveryPoints(true))
		}
		return err
	}
	err = fmt.Errorf("load %s: %w", l.path(), err)
	l.failure.Store(&err)
	l.state.Store(broken)
	var corrupt *CorruptionError
	if !errors.As(err, &corrupt) {
		l.dir().fail(err)
	}
	return err
}

// keepDurable truncates a future log to its recovery point, above which a power loss may have left
// holes, and before any damage. The original has all records.
func (l *Log) keepDurable(point int64) error {
	segs := *l.segments.Load()
	if i := slices.IndexFunc(segs, func(s *segment.Segment) bool { return s.Damage.Load() != nil }); i >= 0 {
		point = min(point, segs[i].Base)
	}
	switch {
	case point >= l.tail.End.Load():
		return nil
	case point < segs[0].Base:
		return l.restartAt(point, point)
	default:
		return l.truncateHeld(segs, point, unexplained)
	}
}

// publishLoaded gives the log its segments, offsets and producers.
func (l *Log) publishLoaded(files *loadedLog) {
	segs, end := files.segments, files.end
	for i, s := range segs {
		next, last := end, i+1 == len(segs)
		if !last {
			next = segs[i+1].Base
		}
		spans, size := s.Spans.All(), s.Size.Load()
		if mayGrow := len(spans) == 0 || s.Base >= l.listing.saved.base || last; mayGrow && size > spans.Size() {
			s.Spans.Set(spans.Resize(size, next))
		}
		s.Cold.Store(size)
		s.Inherited.Store(true)
		s.TimeUnverified = true
	}
	active := segs[len(segs)-1]
	active.Active.Store(true)
	if size := active.Size.Load(); size > reserveStep || size > 0 && l.config.Load().Preallocate {
		active.Reserved.Store(true) // by the previous run
	}
	l.recovery.Store(min(max(files.recoveryPoint, segs[0].Base), end))
	l.flushed.Store(l.recovery.Load())
	l.cleaned.Store(min(l.cleaned.Load(), end))
	l.hw.Store(min(max(l.hw.Load(), l.start.Load()), end))
	defer l.dir().changes.Add(1)
	if end > l.recovery.Load() {
		l.unsyncedAt.Store(l.dir().now().UnixMilli())
		l.unsynced.Store(quietBytes) // or each crash would add to the next recovery
		l.touch()
		l.entriesUnsynced.Store(true) // they may not have been synced
		l.dirUnsynced.Store(true)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.producers = files.producers
	l.mu.jitter = jitter(l.config.Load())
	l.unstable.Store(files.producers.FirstUnstable(l.hw.Load()))
	l.publish(segs)
	l.tail.Reset(active.Base, active.Size.Load(), end)
}

// removeFiles removes the given files of a segment, if they exist.
func (l *Log) removeFiles(base int64, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := l.dir().fs.Remove(filepath.Join(l.path(), layout.OffsetName(base, suffix))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// findEnd scans the batches after the active segment's last index entry and returns
// the log end offset, or -1 if it finds corruption. It also sets the largest timestamp
// and the distance from the last index entry.
func (l *Log) findEnd(s *segment.Segment) (int64, error) {
	start, ok, err := l.adoptUpTo(s, segment.MaxOffset)
	if err != nil || !ok {
		return -1, err
	}
	if s.Size.Load() == 0 {
		return s.Base, nil
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return -1, err
	}
	defer ref.Release()
	buf := segment.LookupBuffers.Get()
	defer segment.LookupBuffers.Put(buf)
	s.ReadFirstTimestamp(ref, *buf)
	end := s.Base
	sc := segment.Scan(ref.File, start, s.Size.Load(), *buf)
	for {
		ok, err := sc.Step()
		if segment.IsIOError(err) {
			return -1, err
		}
		if err != nil {
			return -1, nil // recovery diagnoses it
		}
		if !ok {
			return end, nil
		}
		if sc.Header.LastOffset() < end {
			return -1, nil
		}
		end = sc.Header.LastOffset() + 1
		s.SinceIndex += int(sc.Size)
		if ts := sc.Header.MaxTimestamp(); ts > s.MaxTimestamp.Load() {
			s.MaxTimestamp.Store(ts)
			s.MaxOffset.Store(sc.Header.LastOffset())
		}
	}
}

// adoptUpTo loads a segment's index entries up to offset and returns the position of
// the last one, from which to scan. ok is false if the indexes are missing or invalid.
func (l *Log) adoptUpTo(s *segment.Segment, offset int64) (start int64, ok bool, err error) {
	s.MaxTimestamp.Store(-1)
	s.MaxOffset.Store(-1)
	s.LastTimeEntry, s.FirstTimestamp, s.SinceIndex = -1, -1, 0
	if s.Size.Load() == 0 {
		s.Offsets.Fresh()
		s.Times.Fresh()
		s.KnownMax.Store(true)
		return 0, true, nil
	}
	ok, err = s.AdoptIndexes()
	if err != nil || !ok {
		return 0, false, err
	}
	n, err := s.Offsets.Search(func(e []byte) bool {
		return s.Base+int64(binary.BigEndian.Uint32(e)) <= offset
	})
	if err != nil {
		return 0, false, err
	}
	s.Offsets.Keep(n)
	last := int64(0) // relative offset up to which time entries stay
	var e [segment.TimeEntry]byte
	if has, err := s.Offsets.Last(e[:]); err != nil {
		return 0, false, err
	} else if has {
		last, start = int64(binary.BigEndian.Uint32(e[:])), int64(binary.BigEndian.Uint32(e[4:]))
	}
	if offset < segment.MaxOffset {
		n, err := s.Times.Search(func(e []byte) bool { return int64(binary.BigEndian.Uint32(e[8:])) <= last })
		if err != nil {
			return 0, false, err
		}
		s.Times.Keep(n)
	}
	if has, err := s.Times.Last(e[:]); err != nil {
		return 0, false, err
	} else if has {
		s.LastTimeEntry = int64(binary.BigEndian.Uint64(e[:]))
		s.MaxTimestamp.Store(s.LastTimeEntry)
		at := s.Base + int64(binary.BigEndian.Uint32(e[8:]))
		s.MaxOffset.Store(at)
		if at < s.Base+last { // the entry has no checksum, and the caller's scan begins after its batch
			s.MaxTimestamp.Store(s.LargestNear(at, s.LastTimeEntry))
		}
	}
	s.KnownMax.Store(true)
	return start, true, nil
}

// eachBatch calls f for the batches that reach from or beyond.
func (l *Log) eachBatch(segs []*segment.Segment, from int64, f func(*segment.Segment, *segment.Scanner) error) error {
	buf := segment.ScanBuffers.Get()
	defer segment.ScanBuffers.Put(buf)
	for _, s := range segs[max(segment.Floor(segs, from), 0):] {
		err := s.EachBatch(from, *buf, f)
		var damage *CorruptionError
		if errors.As(err, &damage) || segment.IsIOError(err) { // a bad segment does not affect the others
			l.dir().log.Error("corrupt or unreadable segment below the recovery point; reads of it will fail", "partition", l.tp.String(), "err", err)
		} else if err != nil {
			return err
		}
	}
	return nil
}
