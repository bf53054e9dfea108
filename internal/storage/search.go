package storage

import (
	"encoding/binary"
	"errors"
	"fmt"

	"barnabas/internal/protocol/record"
)

// errFound ends a walk over records.
var errFound = errors.New("found")

// OffsetForTimestamp finds the first record with a timestamp (ms) of at least
// ts, as ListOffsets means it; found is false when there is none.
func (l *Log) OffsetForTimestamp(ts int64) (at TimestampOffset, found bool, err error) {
	return l.search(func(view tailView, segs []*segment) (TimestampOffset, bool, error) {
		for i, seg := range segs {
			if seg.readable(view) == 0 {
				continue
			}
			largest, err := seg.largest(l.dir().fs)
			if err != nil {
				return TimestampOffset{}, false, err
			}
			if largest < ts {
				continue
			}
			at, ok, err := l.searchVerified(view, segs, i, ts, l.start.Load())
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
	return l.search(func(view tailView, segs []*segment) (TimestampOffset, bool, error) {
		largest, start := make([]int64, len(segs)), l.start.Load()
		for i, seg := range segs {
			if largest[i] = -2; seg.readable(view) > 0 {
				if _, err := seg.largest(l.dir().fs); err != nil {
					return TimestampOffset{}, false, err
				}
				largest[i] = seg.maxTimestamp.Load()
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
			left, err := seg.largestFrom(start, seg.readable(view))
			if err != nil {
				return TimestampOffset{}, false, err
			}
			largest[best] = min(left, most-1)
		}
	})
}

// search runs a search. Like a read, it records the damage that it meets, and then fails
// with ErrDamaged, which clients retry.
func (l *Log) search(try func(tailView, []*segment) (TimestampOffset, bool, error)) (TimestampOffset, bool, error) {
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
			l.inspectAfter(l.missing(s.base), s.base)
		}
	}
	if at, found, err = l.searchCurrent(try); errors.As(err, &corrupt) && l.Damaged() {
		err = fmt.Errorf("%w: %s", ErrDamaged, corrupt.Path)
	}
	return at, found, err
}

// searchCurrent retries a search if retention deleted a segment during it.
func (l *Log) searchCurrent(try func(tailView, []*segment) (TimestampOffset, bool, error)) (TimestampOffset, bool, error) {
	for seen := (*[]*segment)(nil); ; {
		view, segs := l.published(-1, -1)
		for len(segs) > 0 && segs[len(segs)-1].base > view.base {
			segs = segs[:len(segs)-1]
		}
		at, ok, err := try(view, segs)
		if err != errStale {
			return at, ok, err
		}
		if seen, err = l.refreshSegments(seen, -1); err != nil {
			return TimestampOffset{}, false, err
		}
	}
}

// searchVerified is searchTime in segs[i]. It verifies the batch at which the search ends
// and the one before, which a corrupt timestamp would make it skip.
func (l *Log) searchVerified(view tailView, segs []*segment, i int, ts, start int64) (TimestampOffset, bool, error) {
	s := segs[i]
	var previous, last extent
	at, found, err := s.searchTime(ts, start, s.readable(view), func(sc *scanner) {
		if previous, last = last, (extent{pos: sc.pos, limit: sc.next}); previous.limit == 0 {
			previous = last
		}
	})
	if d := s.damage.Load(); d != nil {
		for _, h := range d.holes {
			if h.end > start && (err != nil || h.limit > previous.pos && (h.pos < last.limit || !found)) {
				return at, false, fmt.Errorf("%w: offsets %d-%d in %s", ErrDamaged, h.first, h.end-1, s.path())
			}
		}
	}
	if err == nil {
		err = l.verifyRead(view, segs, i, previous.pos, last.limit, false)
	}
	return at, found && err == nil, err
}

// searchTime finds the first record at or after start with a timestamp of at
// least ts, among the first limit bytes. It calls visit for each batch that it reads.
func (s *segment) searchTime(ts, start, limit int64, visit func(*scanner)) (TimestampOffset, bool, error) {
	if err := s.checkIndexes(); err != nil {
		return TimestampOffset{}, false, err
	}
	from := start
	var e [timeEntry]byte
	ok, err := s.times.floor(timestampOf, ts-1, e[:])
	if err != nil {
		return TimestampOffset{}, false, stale(err)
	}
	if ok { // up to this offset all are older than ts
		from = max(from, s.base+int64(binary.BigEndian.Uint32(e[8:])))
	}
	at, found := TimestampOffset{}, false
	err = s.scanFrom(from, limit, func(sc *scanner) error {
		if visit(sc); sc.header.Magic() == 0 || sc.header.MaxTimestamp() < ts || sc.header.LastOffset() < start {
			return nil
		}
		at, err = s.recordAt(sc, ts, start)
		found = err == errFound
		return err
	})
	return at, found, err
}

// largestFrom returns the largest timestamp at or after an offset, among the
// first limit bytes; -1 if there is none.
func (s *segment) largestFrom(start, limit int64) (largest int64, err error) {
	largest = -1
	err = s.scanFrom(start, limit, func(sc *scanner) error {
		if sc.header.MaxTimestamp() <= largest || sc.header.LastOffset() < start {
			return nil
		}
		b, err := sc.whole()
		if err != nil {
			return err
		}
		return b.Each(0, func(r *record.Record) error {
			if r.Offset >= start { // a batch that compaction emptied keeps its timestamp
				largest = max(largest, r.Timestamp)
			}
			return nil
		})
	})
	return largest, err
}

// scanFrom calls f for each batch from the one that contains from, within the first
// limit bytes, until f returns errFound.
func (s *segment) scanFrom(from, limit int64, f func(*scanner) error) error {
	first, ok, err := s.locate(from, limit)
	if err != nil || !ok {
		return err
	}
	ref, err := s.file.acquire()
	if err != nil {
		return stale(err)
	}
	defer ref.release()
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	sc := scan(ref.file, first.pos, limit, *buf)
	for {
		ok, err := sc.step()
		if err != nil {
			return s.corrupt(-1, sc.next, err)
		}
		if !ok {
			return nil
		}
		switch err := f(&sc); err {
		case nil:
		case errFound:
			return nil
		default:
			return s.corrupt(sc.header.BaseOffset(), sc.pos, err)
		}
	}
}

// recordAt searches the records of a batch; errFound is success.
func (s *segment) recordAt(sc *scanner, ts, start int64) (TimestampOffset, error) {
	b, err := sc.whole()
	if err != nil {
		return TimestampOffset{}, err
	}
	at := TimestampOffset{LeaderEpoch: b.LeaderEpoch()}
	err = b.Each(0, func(r *record.Record) error {
		if r.Timestamp >= ts && r.Offset >= start {
			at.Timestamp, at.Offset = r.Timestamp, r.Offset
			return errFound
		}
		return nil
	})
	return at, err
}
