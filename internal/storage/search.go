package storage

import (
	"errors"
	"fmt"

	"barnabas/internal/storage/seglist"
	"barnabas/internal/storage/segment"
)

// OffsetForTimestamp finds the first record with a timestamp (ms) of at least
// ts, as ListOffsets means it; found is false when there is none.
func (l *Log) OffsetForTimestamp(ts int64) (at TimestampOffset, found bool, err error) {
	return l.search(func(view segment.TailView, segs []*segment.Segment) (TimestampOffset, bool, error) {
		for i, seg := range segs {
			if seg.Readable(view) == 0 {
				continue
			}
			largest, err := seg.Largest(l.dir().FS())
			if err != nil {
				return TimestampOffset{}, false, err
			}
			if largest < ts {
				continue
			}
			at, ok, err := l.searchVerified(view, segs, i, ts, l.segments.Start())
			if ok && err == nil {
				err = l.checkNotAfterDamage(at.Offset)
			}
			if ok || err != nil {
				return at, ok, err
			}
		}
		return TimestampOffset{}, false, nil
	})
}

// MaxTimestamp finds the first record with the largest timestamp (ListOffsets with -3,
// KIP-734); found is false in an empty log. If DeleteRecords or compaction removed
// that record, Kafka returns none or the removed one; this considers the remaining
// records.
func (l *Log) MaxTimestamp() (at TimestampOffset, found bool, err error) {
	return l.search(func(view segment.TailView, segs []*segment.Segment) (TimestampOffset, bool, error) {
		largest, start := make([]int64, len(segs)), l.segments.Start()
		for i, seg := range segs {
			if largest[i] = -2; seg.Readable(view) > 0 {
				if _, err := seg.Largest(l.dir().FS()); err != nil {
					return TimestampOffset{}, false, err
				}
				largest[i] = seg.MaxTimestamp.Load()
			}
		}

		for {
			best, most := -1, int64(-2) // records without a timestamp have -1
			for i, ts := range largest {
				if ts > most {
					best, most = i, ts
				}
			}
			if best < 0 {
				return TimestampOffset{}, false, nil
			}

			seg := segs[best]
			at, found, err := l.searchVerified(view, segs, best, most, start)
			if found || err != nil {
				return at, found, err
			}

			left, err := seg.LargestFrom(start, seg.Readable(view))
			if err != nil {
				return TimestampOffset{}, false, err
			}
			if left >= max(most, 0) { // the search has skipped it
				return TimestampOffset{}, false, fmt.Errorf("%w: the time index of %s", ErrDamaged, seg.Path())
			}
			largest[best] = min(left, most-1)
		}
	})
}

// SegmentTimestamp returns the largest timestamp of the segment that holds an offset, without any I/O.
// found is false if that segment is gone, has no timestamp, or has not had its time index read yet.
func (l *Log) SegmentTimestamp(offset int64) (largest int64, found bool) {
	segs := l.segments.All()
	i := segment.Floor(segs, offset)
	if i < 0 || !segs[i].KnownMax.Load() {
		return 0, false
	}

	largest = segs[i].MaxTimestamp.Load()
	return largest, largest >= 0
}

// search runs a search. Like a read, it records the damage that it meets, and then fails
// with ErrDamaged, which clients retry.
func (l *Log) search(try func(segment.TailView, []*segment.Segment) (TimestampOffset, bool, error)) (TimestampOffset, bool, error) {
	if err := l.ready(); err != nil {
		return TimestampOffset{}, false, err
	}
	at, found, err := l.searchCurrent(try)
	var corrupt *CorruptionError
	if !errors.As(err, &corrupt) {
		return at, found, err
	}
	if corrupt.Segment >= 0 {
		l.inspectAfter(err, -1)
	} else {
		for _, s := range l.removedSegments() {
			l.inspectAfter(l.missing(s.Base), s.Base)
		}
	}
	if at, found, err = l.searchCurrent(try); errors.As(err, &corrupt) && l.Damaged() {
		err = fmt.Errorf("%w: %s", ErrDamaged, corrupt.Path)
	}
	return at, found, err
}

// searchCurrent retries a search if retention deleted a segment during it.
func (l *Log) searchCurrent(try func(segment.TailView, []*segment.Segment) (TimestampOffset, bool, error)) (TimestampOffset, bool, error) {
	for seen := (seglist.Version{}); ; {
		view, segs := l.segments.View(-1, -1)
		for len(segs) > 0 && segs[len(segs)-1].Base > view.Base {
			segs = segs[:len(segs)-1]
		}
		at, ok, err := try(view, segs)
		if err != segment.ErrStale {
			return at, ok, err
		}
		if seen, err = l.refreshSegments(seen, -1); err != nil {
			return TimestampOffset{}, false, err
		}
	}
}

// searchVerified is SearchTime in segs[i]. It verifies the batch at which the search ends
// and the one before, which a corrupt timestamp would make it skip.
func (l *Log) searchVerified(view segment.TailView, segs []*segment.Segment, i int, ts, start int64) (TimestampOffset, bool, error) {
	s := segs[i]
	var previous, last segment.Extent
	at, found, err := s.SearchTime(ts, start, s.Readable(view), func(sc *segment.Scanner) {
		if previous, last = last, (segment.Extent{Pos: sc.Pos, Limit: sc.Next}); previous.Limit == 0 {
			previous = last
		}
	})
	if d := s.Damage.Load(); d != nil {
		for _, h := range d.Holes {
			if h.End > start && (err != nil || h.Limit > previous.Pos && (h.Pos < last.Limit || !found)) {
				return at, false, fmt.Errorf("%w: offsets %d-%d in %s", ErrDamaged, h.First, h.End-1, s.Path())
			}
		}
	}
	if err == nil {
		err = l.verifySearch(view, segs, i, previous.Pos, last)
	}
	return at, found && err == nil, err
}

// verifySearch verifies the last batch that a search has read in segs[i], and the bytes from a position up
// to it. A lookup uses nothing else of the span, so it reads that only if no neighbors confirm the offsets.
func (l *Log) verifySearch(view segment.TailView, segs []*segment.Segment, i int, from int64, last segment.Extent) error {
	s := segs[i]
	end := view.End
	if s.Base < view.Base {
		end = segs[i+1].Base
	}
	coolDown(s, view, l.dir().recheck.Now.Load())

	// An inspection has settled doubts that verifyRange would raise again.
	inspected := s.Inspected.Load() || s.Damage.Load() != nil
	if last.Limit > 0 && !inspected {
		if before, joins := s.JoinsNeighbors(last.Pos, s.Readable(view), end); joins {
			_, err := l.verifyRange(view, segs, i, before, last.Limit, nil, OrdinarySlots)
			return err
		}
	}
	return l.verifyRead(view, segs, i, from, last.Limit, false, nil, readOptions{})
}
