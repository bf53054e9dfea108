package storage

import (
	"errors"
	"fmt"
	"os"

	"barnabas/internal/storage/seglist"
	"barnabas/internal/storage/segment"
)

// Read returns at most maxBytes of batches, from the one that contains offset and
// below upTo. As in Kafka the last may be partial, unless that would waste many bytes.
// With minOne the first batch is whole even if it exceeds maxBytes. Reading at upTo or
// the log end returns an empty slice; outside the log, ErrOffsetOutOfRange. It takes
// no lock, and reads more than a few KiB only to verify them (see read_verify.go).
func (l *Log) Read(offset int64, maxBytes int, upTo int64, minOne bool) (Slice, error) {
	return l.readOrInspect(offset, maxBytes, upTo, minOne, readOptions{})
}

// ReadForFollower is Read without a partial first batch. A small slice that had to be read for its
// verification is returned in memory, so that sending it does not read the file again. No budget covers
// that memory, and a consumer could hold any number of such slices by not reading its responses.
func (l *Log) ReadForFollower(offset int64, maxBytes int, upTo int64, minOne bool, slots Slots) (Slice, error) {
	return l.readOrInspect(offset, maxBytes, upTo, minOne, readOptions{wholeFirst: true, inMemory: true, slots: slots})
}

// Slots says which of a log directory's slots for concurrent reads a read and its slice take.
type Slots = segment.Slots

// ReservedSlots are for in-sync followers, and OrdinarySlots for all other readers.
const (
	OrdinarySlots = segment.Ordinary
	ReservedSlots = segment.Reserved
)

// largestCopy is the size of the largest slice that ReadForFollower returns in memory.
const largestCopy = 4 << 10

// readOptions are the ways in which a read differs from Log.Read.
type readOptions struct {
	wholeFirst bool        // a first batch that exceeds maxBytes is omitted, unless minOne is set
	inMemory   bool        // see ReadForFollower
	held       bool        // of a [Hold], which may read below the log start offset
	spans      *SpanBudget // nil: no limit
	slots      Slots
}

// readOrInspect repeats a read that found corruption, once the segment has been inspected.
func (l *Log) readOrInspect(offset int64, maxBytes int, upTo int64, minOne bool, o readOptions) (Slice, error) {
	if err := l.ready(); err != nil {
		return Slice{}, err
	}
	s, err := l.readCurrent(offset, maxBytes, upTo, minOne, o)
	if err == nil || errors.Is(err, ErrOffsetOutOfRange) || errors.Is(err, ErrOverBudget) {
		return s, err
	}
	if l.inspectAfter(err, offset) {
		s, err = l.readCurrent(offset, maxBytes, upTo, minOne, o)
	}
	expected := errors.Is(err, ErrDamaged) || errors.Is(err, ErrOverBudget) // damage was logged when it was found
	if err != nil && !expected {
		l.dir().logFailure(cannotRead, l.tp, err)
	}
	return s, err
}

// readCurrent repeats a read whose segment was replaced meanwhile.
func (l *Log) readCurrent(offset int64, maxBytes int, upTo int64, minOne bool, o readOptions) (Slice, error) {
	for seen := (seglist.Version{}); ; {
		s, err := l.read(offset, maxBytes, upTo, minOne, o)
		if err != segment.ErrStale {
			return s, err
		}
		if seen, err = l.refreshSegments(seen, offset); err != nil {
			return Slice{}, err
		}
	}
}

// refreshSegments is for a reader whose segment has disappeared. It waits for
// maintenance and returns the version of the segments. If they are unchanged since the last
// attempt, a file is missing.
func (l *Log) refreshSegments(seen seglist.Version, offset int64) (seglist.Version, error) {
	if err := l.waitForMaintenance(); err != nil {
		return seen, err
	}
	current := l.segments.Version()
	if current == seen {
		return seen, l.missing(offset)
	}
	return current, nil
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

// read makes one attempt, on the segments that are published now.
func (l *Log) read(offset int64, maxBytes int, upTo int64, minOne bool, o readOptions) (Slice, error) {
	view, segs := l.segments.View(offset, upTo)
	out := Slice{Start: l.segments.Start(), Slots: o.slots}
	if (offset < out.Start && !o.held) || offset > view.End {
		return out, fmt.Errorf("%w: %d is not in [%d, %d]", ErrOffsetOutOfRange, offset, out.Start, view.End)
	}
	if offset >= view.End || offset >= upTo || maxBytes <= 0 && !minOne {
		return out, nil
	}

	for i := segment.Floor(segs, offset); ; i++ {
		if i < 0 {
			return out, segment.ErrStale // deleted since the start was read
		}
		if i >= len(segs) || segs[i].Base > view.Base {
			return out, nil // a gap up to the end
		}
		seg := segs[i]
		if seg.File.Failed.Load() && seg.File.Failed.Swap(false) {
			return out, seg.Corrupt(offset, 0, errors.New("the file was short or unreadable when it was sent"))
		}
		at, limit, ok, err := seg.ReadPosition(view, offset, upTo, o.slots)
		if err != nil {
			return out, err
		}

		tooLarge := ok && at.Base < upTo && at.Size > int64(maxBytes)
		if tooLarge && o.wholeFirst && !minOne {
			out.FirstIncomplete = true
			return out, nil
		}

		if !ok {
			at.Pos = seg.Readable(view)
		}
		stop := at.Pos + max(min(limit-at.Pos, int64(maxBytes)), 1)
		var verified []byte
		var kept *[]byte
		if o.inMemory && stop-at.Pos <= largestCopy {
			kept = &verified
		}
		err = l.verifyRead(view, segs, i, at.Pos, stop, !ok || at.Base > offset, kept, o)
		if err != nil || (ok && at.Base >= upTo) {
			return out, err
		}

		if ok {
			if out.Limit = upTo; seg.Base < view.Base {
				out.Limit = min(upTo, segs[i+1].Base)
			}
			out, err = l.slice(out, seg, at.Pos, at.Size, limit, maxBytes, minOne)
			return servedFrom(verified, out), err
		}
		if seg.Base == view.Base {
			return out, nil
		}
		if i+1 < len(segs) && segs[i+1].Base <= view.Base && offset < segs[i+1].Base {
			l.warnGap(segs[i+1], offset)
		}
	}
}

// servedFrom moves a slice from its file to data, which begins at the slice's position, if that has all of it.
func servedFrom(data []byte, s Slice) Slice {
	if s.Len == 0 || len(data) < s.Len {
		return s
	}
	s.Release()
	s.File = segment.InMemory(data, func() {})
	s.Pos = 0
	return s
}

// slice applies the size limits and acquires the file reference.
func (l *Log) slice(out Slice, seg *segment.Segment, pos, size, limit int64, maxBytes int, minOne bool) (Slice, error) {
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
	ref, err := seg.File.AcquireIn(out.Slots, os.O_RDWR)
	if err != nil {
		return out, segment.Stale(err)
	}
	if size >= largeBatch && size < n && n < limit-pos {
		if whole := seg.Whole(ref, pos, pos+n, limit, out.Slots) - pos; whole >= size { // otherwise the index is corrupt
			n, out.Spared = whole, int(n-whole)
		}
	}
	out.File, out.Pos, out.Len = ref, pos, int(n)
	return out, nil
}

// largeBatch is the size of the first batch from which a partial last batch is
// omitted.
const largeBatch = 16 << 10

// LimitOf returns an offset that no record of a slice reaches. Unlike Slice.Limit, it is close to the
// slice's end even if much of the segment follows, and so bounds the aborted transactions of a read by
// its own size. The slice may be any log's.
func (l *Log) LimitOf(s Slice) int64 {
	segs := l.segments.All()
	i := segment.Floor(segs, s.Limit-1)
	if s.File == nil || i < 0 || s.File.Handle != &segs[i].File {
		return s.Limit
	}
	end := s.Pos + int64(s.Len)
	if segs[i].Size.Load()-end <= newestBytes { // few transactions fit, so the lookup would not pay
		return s.Limit
	}
	return min(s.Limit, segs[i].OffsetAfter(s.File, s.Pos, end))
}

// ReadWhole is Read without a partial last batch. next is the offset after the slice,
// or offset if it is empty. upTo must be a log end offset, past or present.
func (l *Log) ReadWhole(offset int64, maxBytes int, upTo int64, minOne bool, slots Slots) (s Slice, next int64, err error) {
	s, err = l.readOrInspect(offset, maxBytes, upTo, minOne, readOptions{wholeFirst: true, slots: slots})
	if err != nil || s.Len == 0 {
		return s, offset, err
	}

	end := s.Pos + int64(s.Len)
	view, segs := l.segments.View(offset, upTo)
	var seg *segment.Segment
	if i := segment.Floor(segs, s.File.Handle.At.Base); i >= 0 && &segs[i].File == s.File.Handle {
		seg = segs[i]
	}
	if seg != nil && seg.Base == view.Base && view.BoundPos == end {
		return s, upTo, nil
	}

	// The scan for the last complete batch starts at the index entry before the slice's end, and goes
	// back by one entry whenever it finds none.
	buf := segment.LookupBuffers.Get()
	defer segment.LookupBuffers.Put(buf)
	for from := end; from > s.Pos; {
		from = max(seg.IndexedBefore(from, slots), s.Pos)
		sc := segment.Scan(s.File.Reader(slots), from, end, *buf)
		for ok := true; ok; {
			if ok, err = sc.Step(); ok {
				next = sc.Header.LastOffset() + 1
			}
		}
		if segment.IsIOError(err) {
			s.Release()
			return Slice{}, offset, err
		}
		if sc.Next > from {
			s.Len, s.Spared = int(sc.Next-s.Pos), s.Spared+int(end-sc.Next)
			return s, next, nil
		}
	}

	s.Release()
	return Slice{Start: s.Start, FirstIncomplete: true}, offset, nil
}
