package storage

import (
	"errors"
	"io/fs"
	"slices"
)

// A segment's file name is its base offset. If the file was renamed, its batches seem
// to be below its base, or the segment below the end of the previous one. Recovery
// restores the name from the first batch.

// dropOverlappingEmpty removes empty segments whose base offset falls within the
// previous segment, because readers would look for its records in them. The recovery
// scan sees only segments above the recovery point.
func (l *Log) dropOverlappingEmpty(segs []*segment) ([]*segment, error) {
	for i := 1; i < len(segs); i++ {
		if segs[i].size.Load() > 0 || segs[i-1].foreign() {
			continue
		}
		base := segs[i].base
		at, ok, err := segs[i-1].locate(base, segs[i-1].size.Load())
		if err != nil || !ok || at.base > base || !segs[i-1].validAt(at.pos) { // corruption is reported when it is read
			continue
		}
		if listed, _ := l.listsBoundary(base); listed && l.found.listed { // the batch's offset is wrong
			continue
		}
		if segs, err = l.setAsideOverlapping(segs, i, at.last+1); err != nil {
			return nil, err
		}
		i--
	}
	return segs, nil
}

// fixName returns the segment at index i, renamed if its name must be wrong. end is
// the previous segment's end offset, or -1 if it was not scanned.
func (l *Log) fixName(segs []*segment, i int, end int64) (*segment, error) {
	s := segs[i]
	first, length, next, err := s.firstBatch()
	if err != nil || first < 0 || first == s.base {
		return s, err
	}
	if i > 0 && end < 0 {
		if end, err = l.findEnd(segs[i-1]); err != nil {
			return nil, err
		}
	}
	if first > s.base && s.base >= end {
		return s, nil // as compaction leaves it
	}
	if listed, err := l.listsBoundary(s.base); err != nil || listed {
		return s, err // the batches on both sides have wrong offsets
	}
	if next < 0 && i+1 < len(segs) {
		next = segs[i+1].base
	} else if next < 0 && l.found.clean && l.found.known {
		next = l.found.recovery
	}
	sure := first >= end && (end >= 0 || next == first+length)
	if !sure || next == s.base+length || i > 0 && first <= segs[i-1].base || i+1 < len(segs) && first >= segs[i+1].base {
		return s, nil // it is the batch's offset that is wrong
	}
	l.dir().log.Warn("renaming segment to match its first batch", "partition", l.tp.String(), "segment", s.base, "base_offset", first)
	s.close()
	fsys, right := l.dir().fs, newSegment(l.home.Load(), first, s.created)
	right.size.Store(s.size.Load())
	if err := l.removeFiles(s.base, indexSuffix, timeIndexSuffix); err != nil { // their offsets are relative to the name
		return nil, err
	}
	if err := fsys.Rename(s.name(txnIndexSuffix), right.name(txnIndexSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := fsys.Rename(s.path(), right.path()); err != nil {
		return nil, err
	}
	return right, fsys.SyncDir(l.path())
}

// listsBoundary reports whether the manifest has a segment boundary at an offset.
func (l *Log) listsBoundary(offset int64) (bool, error) {
	m, _, err := l.readManifest()
	return slices.ContainsFunc(m.entries, func(e manifestEntry) bool { return e.end == offset }), err
}

// firstBatch returns the base offset of the segment's first batch (-1 if it is
// incomplete or of an old format), the number of offsets it spans, and the base offset
// of the next batch (-1 if there is none).
func (s *segment) firstBatch() (first, length, next int64, err error) {
	if s.size.Load() == 0 {
		return -1, 0, -1, nil
	}
	ref, err := s.file.acquire()
	if err != nil {
		return -1, 0, -1, err
	}
	defer ref.release()
	buf := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(buf)
	sc := scan(ref.file, 0, s.size.Load(), *buf)
	if ok, err := sc.step(); !ok || err != nil || sc.header.Magic() < 2 {
		return -1, 0, -1, nil // the recovery scan diagnoses it
	}
	first, length, next = sc.header.BaseOffset(), sc.header.LastOffset()+1-sc.header.BaseOffset(), -1
	if ok, err := sc.step(); ok && err == nil {
		next = sc.header.BaseOffset()
	}
	return first, length, next, nil
}

// validAt reports whether the batch at a position has a valid checksum, which covers its last offset.
func (s *segment) validAt(pos int64) bool {
	ref, err := s.file.acquire()
	if err != nil {
		return false
	}
	defer ref.release()
	window, scratch := lookupBuffers.Get().(*[]byte), scanBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(window)
	defer scanBuffers.Put(scratch)
	sc := scan(ref.file, pos, s.size.Load(), *window)
	ok, _ := sc.step()
	return ok && sc.check(*scratch) == nil
}
