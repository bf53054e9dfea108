package segment

import (
	"errors"
	"io"
	"sync/atomic"
	"syscall"

	"barnabas/internal/sys/vfs"
)

// FileRef is a reference to an open segment file. It is never closed while a
// slice of it is held.
type FileRef struct {
	File   vfs.File
	Handle *Handle
	refs   atomic.Int32
}

// Name returns the name under which the file was opened.
func (r *FileRef) Name() string { return r.File.Name() }

// Fd returns the descriptor for sendfile, or false when the file system has
// none (the in-memory one): use [Slice.ReadAt] then.
func (r *FileRef) Fd() (fd uintptr, ok bool) { return r.File.Fd() }

// ReadFailed records the error of a read that returned fewer bytes than a slice has. EOF and EIO mean that
// the file is at fault, so the next storage.Log.Read of that segment inspects it.
func (r *FileRef) ReadFailed(err error) {
	if err == io.EOF || errors.Is(err, syscall.EIO) {
		r.Handle.Failed.Store(true)
	}
}

// Slice is a byte range of one segment file, starting with the batch that contains the
// requested offset. The last batch may be partial. The zero Slice is empty and needs
// no Release.
type Slice struct {
	File *FileRef // nil when Len is 0
	Pos  int64
	Len  int
	// FirstIncomplete is set if the first batch exceeds maxBytes and is partial or omitted
	// because minOne was not set.
	FirstIncomplete bool
	// Slots are those that reads of the slice take.
	Slots Slots
	// Spared is the size of a partial last batch that fit maxBytes but was omitted.
	// Callers count it against the fetch limits as if it had been returned.
	Spared int
	// Start is the log's start offset at the time of the read.
	Start int64
	// Limit is an offset that no record of the slice reaches.
	Limit int64
}

// ReadAt reads from the slice into p; off counts from the start of the slice.
// It returns io.EOF at the slice's end.
func (s Slice) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 || off >= int64(s.Len) {
		return 0, io.EOF
	}
	short := int64(len(p)) > int64(s.Len)-off
	if short {
		p = p[:int64(s.Len)-off]
	}
	n, err := s.File.Reader(s.Slots).ReadAt(p, s.Pos+off)
	if n < len(p) {
		s.File.ReadFailed(err)
	}
	if err == nil && short {
		err = io.EOF
	}
	return n, err
}

// Release drops the file reference; the slice must not be used afterwards.
func (s Slice) Release() {
	if s.File != nil {
		s.File.Release()
	}
}

// ReadPosition finds the first batch that reaches an offset, and the position at which
// a read of the offsets below upTo ends.
func (s *Segment) ReadPosition(view TailView, offset, upTo int64, slots Slots) (at place, limit int64, ok bool, err error) {
	if d := s.Damage.Load(); d != nil {
		return d.locate(s, offset, upTo)
	}
	if limit, err = s.bound(view, upTo, slots); err != nil {
		return at, 0, false, err
	}
	if view.Pos >= 0 && s.Base == view.Base {
		return place{Pos: view.Pos, Size: view.next - view.Pos}, limit, true, nil
	}
	at, ok, err = s.locateIn(slots, offset, s.Readable(view))
	return at, limit, ok, err
}

// Readable is how many bytes of the segment were published in view.
func (s *Segment) Readable(view TailView) int64 {
	if s.Base == view.Base {
		return view.Size
	}
	return s.Size.Load()
}

// bound returns the position at which a read of the offsets below upTo ends: that of the first batch
// that reaches upTo, or the end of the readable bytes if none does.
func (s *Segment) bound(view TailView, upTo int64, slots Slots) (int64, error) {
	size := s.Readable(view)
	if s.Base < view.Base {
		if upTo >= view.Base {
			return size, nil
		}
	} else if view.BoundPos >= 0 {
		return view.BoundPos, nil
	}
	at, ok, err := s.locateIn(slots, upTo, size)
	if err != nil || !ok {
		return size, err
	}
	return at.Pos, nil
}

// Whole returns the end of the last complete batch between pos and cutoff, or pos if there is none. It
// returns cutoff if a read fails or a header is corrupt.
func (s *Segment) Whole(ref *FileRef, pos, cutoff, limit int64, slots Slots) int64 {
	var e [OffsetEntry]byte
	if ok, err := s.Offsets.floor(positionOf, cutoff-1, e[:], slots); err != nil {
		return cutoff
	} else if ok {
		pos = max(pos, positionOf(e[:]))
	}
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	sc := Scan(ref.Reader(slots), pos, limit, *buf)
	for sc.Next < cutoff {
		if ok, err := sc.Step(); !ok || err != nil {
			return cutoff
		}
	}
	if sc.Next == cutoff {
		return cutoff
	}
	return sc.Pos
}

// IndexedBefore returns the position of the last index entry below pos, or 0. s may be nil.
func (s *Segment) IndexedBefore(pos int64, slots Slots) int64 {
	if s == nil {
		return 0
	}
	var e [OffsetEntry]byte
	if ok, err := s.Offsets.floor(positionOf, pos-1, e[:], slots); err != nil || !ok || positionOf(e[:]) >= pos {
		return 0
	}
	return positionOf(e[:])
}

// OffsetAfter returns the offset after the last batch that begins in the bytes [pos, end), or MaxOffset
// if that is unknown. pos is that of a batch. An index entry counts only if its batch confirms it.
func (s *Segment) OffsetAfter(ref *FileRef, pos, end int64) int64 {
	var e [OffsetEntry]byte
	indexed, err := s.Offsets.floor(positionOf, end-1, e[:], Ordinary)
	if err != nil || (indexed && positionOf(e[:]) >= end) {
		return MaxOffset
	}
	indexed = indexed && positionOf(e[:]) > pos
	if indexed {
		pos = positionOf(e[:])
	}
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	sc := Scan(ref.File, pos, s.Size.Load(), *buf)
	for {
		if ok, err := sc.Step(); !ok || err != nil {
			return MaxOffset
		}
		if indexed && sc.Pos == pos && sc.Header.LastOffset() != s.Base+relativeOf(e[:]) {
			return MaxOffset
		}
		if sc.Next >= end {
			return sc.Header.NextOffset()
		}
	}
}
