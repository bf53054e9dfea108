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
func (s *Segment) EachIntactBatch(from int64, buf []byte, f func(*Segment, *Scanner) error) (complete bool, err error) {
	lastPos := int64(-1) // of the last batch that f has taken
	first, found, err := s.Locate(from, s.Size.Load())
	if err == nil && found {
		next := s.Base
		err = s.scanHeaders(first.Pos, buf, func(s *Segment, sc *Scanner) error {
			if err := s.checkOffset(sc, next); err != nil {
				return err
			}
			next = sc.Header.NextOffset()

			err := f(s, sc)
			if err == nil {
				lastPos = sc.Pos
			}
			return err
		})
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
	return complete, err
}

// checkOffset checks the base offset of the current batch, which no checksum covers. next is the offset after
// the preceding batch. A batch that begins there passes, and so does one of an old format. Any other fails if
// it overlaps a neighbor, or if it is the last and reaches beyond the segment's listed end.
func (s *Segment) checkOffset(sc *Scanner, next int64) error {
	h := sc.Header
	if h.Magic() < 2 || h.BaseOffset() == next {
		return nil
	}

	// Compaction leaves gaps, so only what follows can show that an offset is too high.
	successor, err := sc.peek()
	if err != nil {
		return err
	}
	var limit int64
	if successor != nil {
		limit = successor.BaseOffset()
	} else {
		limit = s.endAt(sc.Next)
	}

	if h.BaseOffset() < next || h.NextOffset() > limit {
		return s.Corrupt(-1, sc.Pos, ErrOrder)
	}
	return nil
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
