package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"slices"
)

// A stale digest can fit too: its last batch may have been replaced by an identical one at
// another offset, which a producer wrote twice. The digest's other batches cannot, because their
// successors are unchanged. So the last one is restored only if what follows rules a duplicate out.

// segmentEnd is the offset after a segment. If it is not exact, the segment has reached it.
type segmentEnd struct {
	offset int64
	exact  bool
}

// recoveredEnd returns what is known of a segment's end before its recovery. until is the next
// segment's base offset, or -1.
func (l *Log) recoveredEnd(until int64) segmentEnd {
	if until >= 0 {
		return segmentEnd{until, true}
	}
	return segmentEnd{max(l.found.recovery, l.found.highWatermark), l.found.clean && l.found.known}
}

// endingAt marks the end offset of an inactive segment, if the digests reach its size.
func (all offsetSums) endingAt(size, end int64) offsetSums {
	if n := len(all) - 1; n >= 0 && all[n].from < size && all[n].to == size {
		return append(slices.Clip(all), offsetSum{from: size, to: size, offsets: uint64(end)})
	}
	return all
}

// restorable is offsetSum.check for one of the digests of a segment of a size. It also returns the
// offsets that the moved batch has now, and whether they are certainly wrong.
func (all offsetSums) restorable(sum offsetSum, file io.ReaderAt, size int64, end segmentEnd) (moved place, now offsetRange, ok bool) {
	if _, moved = sum.check(file); moved.size == 0 {
		return moved, now, false
	}
	sc := scan(file, moved.pos, size, make([]byte, lookupWindow))
	if more, _ := sc.step(); !more {
		return moved, now, false
	}
	if now = (offsetRange{sc.header.BaseOffset(), sc.header.NextOffset()}); sc.next < sum.to {
		return moved, now, true
	}
	if more, _ := sc.step(); more {
		end = segmentEnd{sc.header.BaseOffset(), true}
	}
	switch {
	case end.exact && moved.last >= end.offset:
		return moved, now, false
	case now.first < moved.base: // compaction keeps the later duplicate
		return moved, now, now.end != end.offset
	case now.end > end.offset || now.end < now.first:
		return moved, now, true
	}
	// A later duplicate would have been in this digest, if that ended beyond it.
	return moved, now, slices.ContainsFunc(all, func(next offsetSum) bool {
		if next.from != sum.to || next.from == next.to {
			return next.from == sum.to && now.end <= int64(next.offsets)
		}
		matches, _ := next.check(file)
		return matches
	})
}

// restoreMoved restores the offsets of moved batches in the bytes of a segment from a position
// on, and returns how many. The caller holds maintenance.
func (l *Log) restoreMoved(s *segment, sums offsetSums, from int64, end segmentEnd) (n int, err error) {
	if len(sums) == 0 {
		return 0, nil
	}
	ref, err := s.file.acquire()
	if err != nil {
		return 0, nil // the caller's scan reports it
	}
	defer ref.release()
	size := s.size.Load()
	for _, sum := range sums.upTo(size) {
		if sum.to <= from {
			continue
		}
		moved, now, ok := sums.restorable(sum, ref.file, size, end)
		if !ok {
			l.doubt(now)
			continue
		}
		sc := scan(ref.file, moved.pos, size, make([]byte, lookupWindow))
		if more, _ := sc.step(); !more || sc.check(make([]byte, scanWindow)) != nil {
			continue // corrupt or unreadable, which the caller's scan reports
		}
		l.dir().log.Warn("repairing corrupt batch offset from its digest", "partition", l.tp.String(), "segment", s.base,
			"position", moved.pos, "corrupt_offset", now.first, "base_offset", moved.base)
		err := l.keepingModTime(s, func() error {
			_, err := ref.file.WriteAt(binary.BigEndian.AppendUint64(nil, uint64(moved.base)), moved.pos)
			s.dirty.Store(true)
			n++
			return err
		})
		if err != nil {
			return n, err
		}
		l.doubt(offsetRange{moved.base, moved.last + 1})
	}
	l.dir().damage.detected.Add(int64(n))
	l.dir().damage.repaired.Add(int64(n))
	return n, nil
}

// dropLostOffsetSums durably removes the digests beyond the log end, which a retry of their last
// batch would fit. The caller holds maintenance, and the log does not grow.
func (l *Log) dropLostOffsetSums() error {
	s := l.active()
	listed := l.readOffsetSums()
	kept := listed[s.base].upTo(s.size.Load())
	lost := len(kept) < len(listed[s.base])
	for base := range listed {
		lost = lost || base > s.base
	}
	if !lost {
		return nil
	}
	if err := l.saveOffsetSums(func(all map[int64]offsetSums) { all[s.base] = all[s.base].upTo(s.size.Load()) }); err != nil {
		return err
	}
	if err := l.syncNamed(offsetSumsFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return l.dir().syncDir(l.path())
}

// keepingModTime makes a write in place durable. Retention may depend on the file's time.
func (l *Log) keepingModTime(s *segment, write func() error) error {
	d := l.dir()
	info, err := d.fs.Stat(s.path())
	if err != nil {
		return nil // the file is gone, which a read or scrub reports
	}
	if err := write(); err != nil {
		return err
	}
	return errors.Join(d.keepModTime(s.path(), info.ModTime()), l.syncSegment(s))
}

// restoreOffsets is restoreMoved for all of a segment of a loaded log. It seals the segment
// if it restores an offset, because the indexes may have been built from the wrong one.
func (l *Log) restoreOffsets(s *segment) error {
	defer s.unchecked.Store(new(offsetSums))
	n, err := l.restoreMoved(s, l.offsetSumsOf(s), 0, segmentEnd{l.endOfSegment(s), true})
	if n == 0 || err != nil {
		return err
	}
	l.changes.Add(1) // a move, scrub or compaction in progress may have read the wrong offset
	if err := l.seal(s); err != nil {
		return err
	}
	if err := s.rebuildIndexes(); err != errStale {
		return err
	}
	return nil
}

// endOfSegment returns the base offset of the next segment, or the log end offset.
func (l *Log) endOfSegment(s *segment) int64 {
	end := l.tail.end.Load()
	segs := *l.segments.Load()
	if i := floorSegment(segs, s.base) + 1; i < len(segs) {
		return segs[i].base
	}
	return end
}
