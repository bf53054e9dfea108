package segment

import (
	"encoding/binary"
	"errors"
	"math"

	"barnabas/internal/protocol/record"
)

// errFound ends a walk over records.
var errFound = errors.New("found")

// SearchTime finds the first record at or after start with a timestamp of at least ts, among the first
// limit bytes. It calls visit for each batch that it examines, which excludes those that the time index
// lets it skip.
func (s *Segment) SearchTime(ts, start, limit int64, visit func(*Scanner)) (TimestampOffset, bool, error) {
	from, err := s.skipOlder(ts, start, limit)
	if err != nil {
		return TimestampOffset{}, false, err
	}
	at, found := TimestampOffset{}, false
	err = s.scanFrom(from, limit, &LookupBuffers, func(sc *Scanner) error {
		if visit(sc); sc.Header.Magic() == 0 || sc.Header.MaxTimestamp() < ts || sc.Header.LastOffset() < start {
			return nil
		}
		at, err = s.recordAt(sc, ts, start)
		found = err == errFound
		return err
	})
	return at, found, err
}

// skipOlder returns an offset, at least start, below which all records from start on are
// older than ts. The time index has no checksum, so an entry counts only if its batch has
// its timestamp.
func (s *Segment) skipOlder(ts, start, limit int64) (int64, error) {
	if err := s.CheckIndexes(); err != nil {
		return 0, err
	}
	var e [TimeEntry]byte
	ok, err := s.Times.floor(TimestampOf, ts-1, e[:], Ordinary)
	offset := s.Base + int64(binary.BigEndian.Uint32(e[8:]))
	if err != nil || !ok || offset <= start {
		return start, Stale(err)
	}
	from := start
	err = s.scanFrom(offset, limit, &LookupBuffers, func(sc *Scanner) error {
		if sc.Header.MaxTimestamp() == TimestampOf(e[:]) {
			from = offset
		}
		return errFound
	})
	return from, err
}

// JoinsNeighbors reports whether the batch at a position begins at the offset where the one before it ends,
// and ends where the next begins. The segment has limit bytes, and its offsets end at end. before is the
// position of the preceding batch, or 0. joins is false if a read fails.
func (s *Segment) JoinsNeighbors(pos, limit, end int64) (before int64, joins bool) {
	ref, err := s.File.Acquire()
	if err != nil {
		return 0, false
	}
	defer ref.Release()
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)

	sc := Scan(ref.File, s.IndexedBefore(pos, Ordinary), limit, *buf)
	next := s.Base
	for {
		if ok, _ := sc.Step(); !ok || sc.Pos > pos { // a corrupt index entry leads past it
			return 0, false
		}
		if sc.Pos == pos {
			break
		}
		before = sc.Pos
		next = sc.Header.NextOffset()
	}
	if sc.Header.BaseOffset() != next {
		return 0, false
	}

	next = sc.Header.NextOffset()
	more, err := sc.Step()
	if more {
		end = sc.Header.BaseOffset()
	}
	return before, err == nil && next == end
}

// LargestFrom returns the largest timestamp at or after an offset, among the
// first limit bytes; -1 if there is none.
func (s *Segment) LargestFrom(start, limit int64) (largest int64, err error) {
	largest = -1
	err = s.scanFrom(start, limit, &ScanBuffers, func(sc *Scanner) error {
		if sc.Header.MaxTimestamp() <= largest || sc.Header.LastOffset() < start {
			return nil
		}
		b, err := sc.Whole()
		if err != nil {
			return err
		}
		return b.Each(0, func(r *record.Record) error {
			if r.Offset >= start { // a batch that compaction emptied keeps its timestamp
				largest = max(largest, min(r.Timestamp, b.MaxTimestamp())) // SearchTime goes by the header
			}
			return nil
		})
	})
	return largest, err
}

// scanFrom calls f for each batch that reaches the offset from, within the first limit bytes. An error from f
// ends the scan, and errFound counts as success. It reads a buffer of the pool at a time.
func (s *Segment) scanFrom(from, limit int64, buffers *BufferPool, f func(*Scanner) error) error {
	first, ok, err := s.Locate(from, limit)
	if err != nil || !ok {
		return err
	}

	ref, err := s.File.Acquire()
	if err != nil {
		return Stale(err)
	}
	defer ref.Release()
	buf := buffers.Get()
	defer buffers.Put(buf)
	sc := Scan(ref.File, first.Pos, limit, *buf)

	for {
		ok, err := sc.Step()
		if err != nil {
			return s.Corrupt(-1, sc.Next, err)
		}
		if !ok {
			return nil
		}
		switch err := f(&sc); err {
		case nil:
		case errFound:
			return nil
		default:
			return s.Corrupt(sc.Header.BaseOffset(), sc.Pos, err)
		}
	}
}

// recordAt returns the first record of the current batch that has a timestamp of at least ts and an
// offset of at least start. The error is errFound if there is one, and nil if there is none.
func (s *Segment) recordAt(sc *Scanner, ts, start int64) (TimestampOffset, error) {
	b, err := sc.Whole()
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

// Overdue reports whether the largest timestamp of the segment's first batch is more than lag
// (max.compaction.lag.ms) before now. It returns false if that batch is unreadable or has no timestamp.
func (s *Segment) Overdue(lag, now int64) bool {
	if lag == math.MaxInt64 {
		return false
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return false
	}
	defer ref.Release()
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	sc := Scan(ref.File, 0, s.Size.Load(), *buf)
	ok, err := sc.Step()
	return ok && err == nil && sc.Header.MaxTimestamp() > 0 && now-sc.Header.MaxTimestamp() > lag
}

func (s *Segment) ReadFirstTimestamp(ref *FileRef, buf []byte) {
	sc := Scan(ref.File, 0, s.Size.Load(), buf[:record.BatchHeaderSize])
	if ok, _ := sc.Step(); ok { // corruption is reported elsewhere
		s.FirstTimestamp = sc.Header.MaxTimestamp()
	}
}

// EachBatch calls f for the batches that reach from or beyond. A corrupt header is an error while it
// locates the first of them. After that, one ends the scan without an error, and a read reports it.
func (s *Segment) EachBatch(from int64, buf []byte, f func(*Segment, *Scanner) error) error {
	first, ok, err := s.Locate(from, s.Size.Load())
	if err != nil || !ok {
		return err
	}
	if err := s.scanHeaders(first.Pos, buf, f); !endsAtBadHeader(err) {
		return err
	}
	return nil
}

// scanHeaders calls f for the batches from a position on, until f fails or a header is corrupt.
func (s *Segment) scanHeaders(pos int64, buf []byte, f func(*Segment, *Scanner) error) error {
	ref, err := s.File.Acquire()
	if err != nil {
		return err
	}
	defer ref.Release()

	sc := Scan(ref.File, pos, s.Size.Load(), buf)
	for {
		if ok, err := sc.Step(); !ok {
			return err
		}
		if err := f(s, &sc); err != nil {
			return err
		}
	}
}

// TimestampOffset is the result of a search by timestamp.
type TimestampOffset struct {
	Timestamp   int64 // milliseconds
	Offset      int64
	LeaderEpoch int32 // of the batch, -1 for old message formats
}

// AbortedTxn is an aborted transaction as listed in a Fetch response.
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64
}

// LargestValidFrom returns the largest timestamp of the batches from an offset on, or -1. It verifies
// the checksum only of a batch that would raise the result. It fails if such a checksum is wrong, or if
// a corrupt header ends the scan early.
func (s *Segment) LargestValidFrom(offset int64) (int64, error) {
	window, scratch := ScanBuffers.Get(), ScanBuffers.Get()
	defer ScanBuffers.Put(window)
	defer ScanBuffers.Put(scratch)
	largest, next := int64(-1), int64(-1)
	size := s.Size.Load()
	err := s.EachBatch(offset, *window, func(_ *Segment, sc *Scanner) error {
		if next = sc.Next; sc.Header.MaxTimestamp() <= largest {
			return nil
		}
		if err := sc.Check(*scratch); err != nil {
			return s.Corrupt(-1, sc.Pos, err)
		}
		largest = sc.Header.MaxTimestamp()
		return nil
	})
	if err == nil && next >= 0 && next < size {
		err = s.Corrupt(-1, next, ErrTorn)
	}
	return largest, err
}

// AllOlder reports whether the batches that begin below an offset have timestamps, and all of those
// are before ts. It reads them all only if the time index shows no newer one.
func (s *Segment) AllOlder(ts, offset int64) (bool, error) {
	size := s.Size.Load()
	newer, found, err := s.SearchTime(ts, s.Base, size, func(*Scanner) {})
	if err != nil || found && newer.Offset < offset {
		return false, err
	}
	older := true
	err = s.scanFrom(s.Base, size, &ScanBuffers, func(sc *Scanner) error {
		if sc.Header.BaseOffset() >= offset {
			return errFound
		}
		largest := sc.Header.MaxTimestamp()
		older = 0 <= largest && largest < ts
		if !older {
			return errFound
		}
		return nil
	})
	return older && err == nil, err
}
