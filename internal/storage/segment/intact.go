package segment

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"

	"barnabas/internal/protocol/record"
)

// EachIntactBatch calls f for the batches that reach the offset from or beyond. Unlike EachBatch, it skips
// corrupt bytes and bad sectors, and continues with the batches after them. complete is false if it has
// skipped any, or if the file is missing, so a caller that derives state from the batches knows that it has
// missed some. It first scans the headers alone. Only if that meets corruption or EIO does it read the rest
// again and check the CRCs.
//
// A batch whose base offset contradicts its neighbors also makes complete false, but is not skipped: it
// may be the only copy of an abort marker. f gets it with the offset that follows its predecessor.
func (s *Segment) EachIntactBatch(from int64, buf []byte, f func(*Segment, *Scanner) error) (complete bool, err error) {
	lastPos := int64(-1) // of the last batch that f has taken
	take := func(s *Segment, sc *Scanner) error {
		err := f(s, sc)
		if err == nil {
			lastPos = sc.Pos
		}
		return err
	}

	ordered := true
	first, found, err := s.Locate(from, s.Size.Load())
	if err == nil && found && from > s.Base && first.Base > from {
		// The search may have skipped the batch at from, because its offset is too low.
		first, found, err = s.Locate(from-1, s.Size.Load())
	}
	if err == nil && found {
		next := s.Base
		err = s.scanHeaders(first.Pos, buf, func(s *Segment, sc *Scanner) error {
			limit, err := s.offsetLimit(sc, next)
			if err != nil {
				return err
			}
			if ordered = liesWithin(sc.Header, next, limit); !ordered {
				return ErrOrder
			}
			next = sc.Header.NextOffset()
			if sc.Pos == first.Pos && next <= from {
				return nil
			}
			return take(s, sc)
		})
	}
	if !ordered {
		err = s.eachRenumberedAfter(lastPos, from, buf, take)
	}

	_, misplaced := errors.AsType[*CorruptionError](err)
	if misplaced || endsAtBadHeader(err) || errors.Is(err, syscall.EIO) {
		complete, err = s.eachVerifiedAfter(lastPos, from, f)
	} else {
		complete = err == nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return complete && ordered, err
}

// offsetLimit returns an offset that the current batch must not reach: that of its successor, or the
// segment's listed end. next is the offset after the preceding batch. A batch that begins there has no limit.
func (s *Segment) offsetLimit(sc *Scanner, next int64) (int64, error) {
	if sc.Header.Magic() < 2 || sc.Header.BaseOffset() == next {
		return MaxOffset, nil
	}

	// Compaction leaves gaps, so only what follows can show that an offset is too high.
	successor, err := sc.peek()
	if successor == nil {
		return s.endAt(sc.Next), err
	}
	return successor.BaseOffset(), nil
}

// liesWithin reports whether a batch's offsets are in [first, end). One of an old format always passes.
func liesWithin(h record.Batch, first, end int64) bool {
	return h.Magic() < 2 || first <= h.BaseOffset() && h.NextOffset() <= end
}

// eachRenumberedAfter calls f for the batches that follow the one at lastPos and reach the offset from. It
// corrects the base offset, which no checksum covers, in the header that f gets for a misplaced batch.
// Beside a gap that offset may be too low, but it keeps the order of records and markers.
func (s *Segment) eachRenumberedAfter(lastPos, from int64, buf []byte, f func(*Segment, *Scanner) error) error {
	scratch := ScanBuffers.Get()
	defer ScanBuffers.Put(scratch)

	// The scan begins before the misplaced batch, to find where its predecessor ends.
	next := s.Base
	return s.scanHeaders(max(lastPos, 0), buf, func(s *Segment, sc *Scanner) error {
		limit, err := s.offsetLimit(sc, next)
		if err != nil {
			return err
		}

		switch h, fault := sc.Header, sc.Check(*scratch); {
		case IsIOError(fault):
			return fault
		case fault != nil: // its last offset may be the corrupt field, and must not displace the next batch
			next = h.BaseOffset() + 1
		case !liesWithin(h, next, limit) && sc.Pos > lastPos && next+int64(h.LastOffsetDelta()) < limit:
			sc.Header = slices.Clone(h)
			sc.Header.SetBaseOffset(next)
			next = sc.Header.NextOffset()
		default:
			next = h.NextOffset()
		}

		if sc.Pos <= lastPos || next <= from {
			return nil
		}
		return f(s, sc)
	})
}

// endAt returns an offset that no batch in the first size bytes reaches.
func (s *Segment) endAt(size int64) int64 {
	if spans := s.Spans.All(); len(spans) > 0 && spans.Size() >= size {
		return spans[len(spans)-1].End
	}
	return MaxOffset
}

// endsAtBadHeader reports whether a scan has stopped because no batch begins where the next one should.
func endsAtBadHeader(err error) bool {
	_, corrupt := errors.AsType[*record.Error](err)
	return corrupt || errors.Is(err, ErrTorn)
}

// eachVerifiedAfter calls f for the intact batches that follow the one at lastPos and reach the offset from.
// It reports whether all of those bytes were intact.
func (s *Segment) eachVerifiedAfter(lastPos, from int64, f func(*Segment, *Scanner) error) (bool, error) {
	ref, err := s.File.Acquire()
	if err != nil {
		return false, err
	}
	defer ref.Release()

	file := &SectorReader{File: ref.File, Discover: true}
	if d := s.Damage.Load(); d != nil { // a failing read can take seconds
		file.Unreadable = slices.Clone(d.Unreadable)
	}

	complete := true
	size := s.Size.Load()
	v := Verifier{File: file, Size: size, Base: s.Base, End: s.endAt(size)}
	v.Each = func(h record.Batch, at Extent) error {
		if at.Pos <= lastPos || at.End <= from {
			return nil
		}
		// f reads a marker again. Through file, a sector that fails only now would give it zeros.
		err := f(s, &Scanner{File: ref.File, Pos: at.Pos, Size: at.Limit - at.Pos, Next: at.Limit, Header: h})
		if errors.Is(err, syscall.EIO) {
			complete = false
			return nil
		}
		return err
	}

	// The scan may have gone astray by the length of its last batch, so that one is verified too.
	start := max(lastPos, 0)
	err = v.Run(start, v.Size)
	return complete && v.Covers(start, v.Size), err
}
