package storage

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"barnabas/internal/sys/vfs"
)

// FileRef is a reference to an open segment file. It is never closed while a
// slice of it is held.
type FileRef struct {
	file   vfs.File
	handle *handle
	refs   atomic.Int32
}

// Name returns the name under which the file was opened.
func (r *FileRef) Name() string { return r.file.Name() }

// Fd returns the descriptor for sendfile, or false when the file system has
// none (the in-memory one): use [Slice.ReadAt] then.
func (r *FileRef) Fd() (fd uintptr, ok bool) { return r.file.Fd() }

// ReadFailed reports the result of a read through the descriptor that returned less than
// a slice has. If the file is at fault, the next [Log.Read] inspects it.
func (r *FileRef) ReadFailed(err error) {
	if err == io.EOF || errors.Is(err, syscall.EIO) {
		r.handle.failed.Store(true)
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
	n, err := s.File.file.ReadAt(p, s.Pos+off)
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
		s.File.release()
	}
}

// Read returns at most maxBytes of batches, from the one that contains offset and
// below upTo. As in Kafka the last may be partial, unless that would waste many bytes.
// With minOne the first batch is whole even if it exceeds maxBytes. Reading at upTo or
// the log end returns an empty slice; outside the log, ErrOffsetOutOfRange. It takes
// no lock, and reads more than a few KiB only to verify them (see recheck.go).
func (l *Log) Read(offset int64, maxBytes int, upTo int64, minOne bool) (Slice, error) {
	if err := l.ready(); err != nil {
		return Slice{}, err
	}
	s, err := l.readCurrent(offset, maxBytes, upTo, minOne)
	if err == nil || errors.Is(err, ErrOffsetOutOfRange) {
		return s, err
	}
	if l.inspectAfter(err, offset) {
		s, err = l.readCurrent(offset, maxBytes, upTo, minOne)
	}
	if err != nil && !errors.Is(err, ErrDamaged) { // which was logged when it was found
		l.dir().logFailure(cannotRead, l.tp, err)
	}
	return s, err
}

// readCurrent repeats a read whose segment was replaced meanwhile.
func (l *Log) readCurrent(offset int64, maxBytes int, upTo int64, minOne bool) (Slice, error) {
	for seen := (*[]*segment)(nil); ; {
		s, err := l.read(offset, maxBytes, upTo, minOne)
		if err != errStale {
			return s, err
		}
		if seen, err = l.refreshSegments(seen, offset); err != nil {
			return Slice{}, err
		}
	}
}

// refreshSegments is for a reader whose segment has disappeared. It waits for
// maintenance and returns the current segments. If they are unchanged since the last
// attempt, a file is missing.
func (l *Log) refreshSegments(seen *[]*segment, offset int64) (*[]*segment, error) {
	if err := l.waitForMaintenance(); err != nil {
		return nil, err
	}
	segs := l.segments.Load()
	if segs == seen {
		return nil, l.missing(offset)
	}
	return segs, nil
}

// waitForMaintenance waits until the operation that removed a segment has published
// the new list.
func (l *Log) waitForMaintenance() error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	return l.readyLoaded()
}

// missing returns the error for a published segment that has no file.
func (l *Log) missing(offset int64) error {
	return &CorruptionError{Path: l.path(), Segment: -1, Offset: offset, Cause: errors.New("segment file is missing")}
}

func (l *Log) read(offset int64, maxBytes int, upTo int64, minOne bool) (Slice, error) {
	view, segs := l.published(offset, upTo)
	out := Slice{Start: l.start.Load()}
	if offset < out.Start || offset > view.end {
		return out, fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, offset, out.Start, view.end)
	}
	if offset >= view.end || offset >= upTo || maxBytes <= 0 && !minOne {
		return out, nil
	}
	for i := floorSegment(segs, offset); ; i++ {
		if i < 0 {
			return out, errStale // deleted since the start was read
		}
		if i >= len(segs) || segs[i].base > view.base {
			return out, nil // a gap up to the end
		}
		seg := segs[i]
		if seg.file.failed.Load() && seg.file.failed.Swap(false) {
			return out, seg.corrupt(offset, 0, errors.New("the file was short or unreadable when it was sent"))
		}
		at, limit, ok, err := seg.readPosition(view, offset, upTo)
		if err != nil {
			return out, err
		}
		if !ok {
			at.pos = seg.readable(view)
		}
		stop := at.pos + max(min(limit-at.pos, int64(maxBytes)), 1)
		if err := l.verifyRead(view, segs, i, at.pos, stop, !ok || at.base > offset); err != nil || ok && at.base >= upTo {
			return out, err
		}
		if ok {
			if out.Limit = upTo; seg.base < view.base {
				out.Limit = min(upTo, segs[i+1].base)
			}
			return l.slice(out, seg, at.pos, at.size, limit, maxBytes, minOne)
		}
		if seg.base == view.base {
			return out, nil
		}
		if i+1 < len(segs) && segs[i+1].base <= view.base && offset < segs[i+1].base {
			l.warnGap(segs[i+1], offset)
		}
	}
}

// readPosition finds the first batch that reaches an offset, and the position at which
// a read of the offsets below upTo ends.
func (s *segment) readPosition(view tailView, offset, upTo int64) (at place, limit int64, ok bool, err error) {
	if d := s.damage.Load(); d != nil {
		return d.locate(s, offset, upTo)
	}
	if limit, err = s.bound(view, upTo); err != nil {
		return at, 0, false, err
	}
	if view.pos >= 0 && s.base == view.base {
		return place{pos: view.pos, size: view.next - view.pos}, limit, true, nil
	}
	at, ok, err = s.locate(offset, s.readable(view))
	return at, limit, ok, err
}

// readable is how many bytes of the segment were published in view.
func (s *segment) readable(view tailView) int64 {
	if s.base == view.base {
		return view.size
	}
	return s.size.Load()
}

// bound returns the position of the first batch that reaches upTo or beyond.
func (s *segment) bound(view tailView, upTo int64) (int64, error) {
	size := s.readable(view)
	if s.base < view.base {
		if upTo >= view.base {
			return size, nil
		}
	} else if view.boundPos >= 0 {
		return view.boundPos, nil
	}
	at, ok, err := s.locate(upTo, size)
	if err != nil || !ok {
		return size, err
	}
	return at.pos, nil
}

// slice applies the size limits and acquires the file reference.
func (l *Log) slice(out Slice, seg *segment, pos, size, limit int64, maxBytes int, minOne bool) (Slice, error) {
	n := min(int64(maxBytes), limit-pos)
	if int64(maxBytes) < size {
		if minOne {
			n = min(size, limit-pos)
		} else {
			out.FirstIncomplete = true
		}
	}
	if n <= 0 {
		return out, nil
	}
	ref, err := seg.file.acquire()
	if err != nil {
		return out, stale(err)
	}
	if size >= largeBatch && size < n && n < limit-pos {
		if whole := seg.whole(ref, pos, pos+n, limit) - pos; whole >= size { // otherwise the index is corrupt
			n, out.Spared = whole, int(n-whole)
		}
	}
	out.File, out.Pos, out.Len = ref, pos, int(n)
	return out, nil
}

// largeBatch is the size of the first batch from which a partial last batch is
// omitted.
const largeBatch = 16 << 10

// whole returns the end of the last complete batch between pos and cutoff, or cutoff
// if that is unknown.
func (s *segment) whole(ref *FileRef, pos, cutoff, limit int64) int64 {
	var e [offsetEntry]byte
	if ok, err := s.offsets.floor(positionOf, cutoff-1, e[:]); err != nil {
		return cutoff
	} else if ok {
		pos = max(pos, positionOf(e[:]))
	}
	buf := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(buf)
	sc := scan(ref.file, pos, limit, *buf)
	for sc.next < cutoff {
		if ok, err := sc.step(); !ok || err != nil {
			return cutoff
		}
	}
	if sc.next == cutoff {
		return cutoff
	}
	return sc.pos
}
