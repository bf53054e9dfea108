package storage

import (
	"errors"
	"io/fs"
)

// A segment's name is its base offset, and its batches know it too. When somebody
// has renamed the file, they would seem to lie below the segment, or the segment
// below the end of the one before it: recovery gives it the name back that its
// first batch asks for.

// withoutEmptyNames takes empty files away whose names lie amid the records of the
// segment before: a reader would look for those in them. Recovery itself sees what is
// above the recovery point only.
func (l *Log) withoutEmptyNames(segs []*segment) ([]*segment, error) {
	for i := 1; i < len(segs); i++ {
		if segs[i].size.Load() > 0 {
			continue
		}
		base := segs[i].base
		at, ok, err := segs[i-1].locate(base, segs[i-1].size.Load())
		if err != nil || !ok || at.base > base { // a damage is found by who comes to it
			continue
		}
		if segs, err = l.cutOne(segs, i, at.last+1); err != nil {
			return nil, err
		}
		i--
	}
	return segs, nil
}

// named returns the segment at index i, under another name if its own can't be
// true; end is where the one before it ends, -1 when that was not looked at.
func (l *Log) named(segs []*segment, i int, end int64) (*segment, error) {
	s := segs[i]
	first, length, next, err := s.begins()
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
	if next < 0 && i+1 < len(segs) {
		next = segs[i+1].base
	}
	sure := first >= end && (end >= 0 || next == first+length)
	if !sure || next == s.base+length || i > 0 && first <= segs[i-1].base || i+1 < len(segs) && first >= segs[i+1].base {
		return s, nil // it is the batch's offset that is wrong
	}
	l.dir().log.Warn("renaming segment to match its first batch", "partition", l.tp.String(), "segment", s.base, "base_offset", first)
	s.close()
	fsys, right := l.dir().fs, newSegment(l.home.Load(), first, s.created)
	right.size.Store(s.size.Load())
	if err := l.removeFiles(s.base, indexSuffix, timeIndexSuffix); err != nil { // they count from the name
		return nil, err
	}
	if err := fsys.Rename(s.name(txnIndexSuffix), right.name(txnIndexSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := fsys.Rename(s.path(), right.path()); err != nil {
		return nil, err
	}
	return right, fsys.SyncDir(l.folder())
}

// begins returns the offset of the segment's first batch, -1 if that is not whole
// or of an old format, how many offsets it takes, and the offset of the batch behind
// it, -1 if there is none.
func (s *segment) begins() (first, length, next int64, err error) {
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
		return -1, 0, -1, nil // the walk finds out what it is
	}
	first, length, next = sc.header.BaseOffset(), sc.header.LastOffset()+1-sc.header.BaseOffset(), -1
	if ok, err := sc.step(); ok && err == nil {
		next = sc.header.BaseOffset()
	}
	return first, length, next, nil
}
