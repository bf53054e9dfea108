package delivery

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// Fetch is what a member asks of one partition.
type Fetch struct {
	Member               string
	MaxRecords, MaxBytes int
	Strict               bool // MaxRecords may not be exceeded to finish a batch
	MinOne               bool // the response is empty, so the first batch may exceed MaxBytes
	Idle                 bool // the member holds no locks, so it may get a last attempt
	Arrival              Arrival
	Spans                *storage.SpanBudget // shared by the partitions of the request
}

// largestRead bounds the read of one partition. All of it is verified, although MaxRecords may leave little of it.
const largestRead = 8 << 20

// read returns local records within the request's budget, or else remote ones.
func (f *Fetch) read(local *storage.Log, all replica.Records, from, limit int64) (storage.Slice, error) {
	maxBytes := min(f.MaxBytes, largestRead)
	s, err := local.ReadForConsumer(from, maxBytes, limit, f.MinOne, storage.ConsumerRead{Spans: f.Spans})
	if errors.Is(err, storage.ErrOffsetOutOfRange) {
		return all.Read(from, maxBytes, limit, f.MinOne)
	}
	return s, err
}

// Fetched is whole batches, and the records in them that the member has locked.
type Fetched struct {
	Slice  storage.Slice // the caller releases it
	Ranges []Range
	Last   bool // it is a last attempt: the member must get nothing else
	Closed bool // the next fetch needs a new instance of the partition

	OverBudget bool // it has records that the next fetch can afford to verify
}

// skipRounds bounds the reads of one Acquire that find only batches to skip.
const skipRounds = 8

// Acquire locks records for a member. The result is empty while there are none, the
// partition is loading, or its lease must be renewed.
func (p *Partition) Acquire(f Fetch) (Fetched, wire.Code) {
	if _, code := p.Replica.Leading(-1); code != wire.None {
		return Fetched{}, code
	}
	log := p.Replica.Records()
	p.reading.Lock()
	defer p.reading.Unlock()
	a := &acquisition{
		member: f.Member, left: int64(f.MaxRecords), strict: f.Strict, busy: !f.Idle, shared: !f.MinOne,
		c: p.config(), now: time.Now(), grow: p.m.mayGrow(),
	}
	for range skipRounds {
		limit := p.limit(a.c)
		from, ok := p.next(a, log.StartOffset())
		if !ok || from >= limit || from < f.Arrival.LogEnd && !p.leased(f.Arrival) {
			p.mu.Lock()
			defer p.mu.Unlock()
			return Fetched{Closed: p.mu.closed}, p.mu.code
		}

		s, err := f.read(p.Replica.Log(), log, from, limit)
		if errors.Is(err, storage.ErrOverBudget) {
			return Fetched{OverBudget: true}, wire.None
		}
		if errors.Is(err, storage.ErrOffsetOutOfRange) {
			continue // the log start offset has just moved
		}
		if err != nil && !errors.Is(err, replica.ErrPending) {
			return Fetched{}, storage.Code(err)
		}
		if s.Len == 0 || s.FirstIncomplete {
			s.Release()
			return Fetched{}, wire.None
		}

		err = p.takeFrom(&s, a, log, from, s.Limit)
		if len(a.ranges) > 0 { // an error after them recurs in the next fetch
			return Fetched{Slice: s, Ranges: a.ranges, Last: a.last}, wire.None
		}
		if s.Release(); errors.Is(err, replica.ErrPending) {
			return Fetched{}, wire.None
		} else if err != nil && !errors.Is(err, storage.ErrOffsetOutOfRange) {
			p.warn("failed to read records for a share group", err)
			return Fetched{}, storage.Code(err)
		}
	}
	p.Changed(nil, 0) // there may be more behind the skipped batches
	return Fetched{}, wire.None
}

// Available estimates the bytes that Acquire would return, up to most.
func (p *Partition) Available(most int) int {
	a, log := &acquisition{c: p.config(), now: time.Now(), grow: true}, p.Replica.Records()
	from, ok := p.next(a, log.StartOffset())
	if !ok {
		return 0
	}
	s, err := log.Read(from, most, p.limit(a.c), true)
	if err != nil {
		return most // let Acquire report it
	}
	defer s.Release()
	return s.Len + s.Spared
}

// next returns the offset to read from, after dropping what the log has deleted.
func (p *Partition) next(a *acquisition, logStart int64) (int64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.loaded || p.mu.closed || p.mu.stalled {
		return 0, false
	}
	w := &p.mu.w
	if w.start < logStart {
		p.mu.deleted += w.skip(w.start, logStart-1)
		w.tidy()
		p.changedLocked()
	}
	w.delay.forgetTruncated(p.Replica.CopyTruncations())
	if w.followDelay(a.c, a.now) {
		p.changedLocked()
	}
	return w.next(a)
}

// takeFrom locks records of the batches in s, which begin with the first that reaches
// from, and narrows s to those that have some.
func (p *Partition) takeFrom(s *storage.Slice, a *acquisition, log replica.Records, from, limit int64) (err error) {
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.mu.w.tidy(); !p.mu.closed {
			p.changedLocked()
		}
	}()
	headers := headerReader{slice: *s, buf: headerBuffers.Get().(*[headerChunk]byte)}
	defer headerBuffers.Put(headers.buf)
	aborts := abortIndex{log: log, from: from, limit: limit}
	var seen sighting
	if a.c.Delay > 0 {
		seen = p.m.sight(p.limit(a.c)) // limit ends with the segment
	}

	// A full response still passes the markers that follow it. A group whose last member then
	// leaves would otherwise keep them as lag, and count them as dropped once they are deleted.
	var begin, end int
	var inTransaction bool
	for pos := 0; (a.left > 0 || inTransaction) && err == nil; {
		var b record.Batch
		if b, err = headers.at(pos); b == nil {
			break
		}
		first, last, hidden := from, b.LastOffset(), false
		if b.Magic() >= 2 { // older formats have only the last offset in the header
			first = max(from, b.BaseOffset())
			inTransaction = b.Transactional()
			if hidden, err = aborts.hides(b, first, a.c); err != nil {
				break
			}
		}
		if a.left <= 0 && !hidden {
			break
		}

		if a.c.Delay > 0 && !hidden {
			p.holdBack(a, b, seen)
		}
		if last >= from && p.takeBatch(a, from, first, last, hidden) {
			if end == 0 {
				begin = pos
			}
			end = pos + b.Size()
		} else if !hidden && last >= from {
			break
		}
		pos, from = pos+b.Size(), max(from, last+1)
	}
	s.Pos, s.Len = s.Pos+int64(begin), end-begin
	return err
}

// takeBatch handles the batch of first to last, and the gap before it.
func (p *Partition) takeBatch(a *acquisition, gap, first, last int64, hidden bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed || gap > p.mu.w.end { // an earlier batch did not fit
		return false
	}
	if hidden {
		p.mu.w.skip(gap, last)
		return false
	}
	if gap < first {
		p.mu.w.skip(gap, first-1)
	}
	return p.mu.w.take(a, first, last)
}

// abortIndex finds the batches that are not delivered.
type abortIndex struct {
	log         replica.Records
	from, limit int64
	read        bool
	all         []storage.AbortedTxn
}

func (x *abortIndex) hides(b record.Batch, first int64, c *config.Group) (_ bool, err error) {
	if empty := b.Count() == 0; empty || b.Control() || !c.ReadCommitted || !b.Transactional() {
		return empty || b.Control(), nil
	}
	if !x.read {
		if x.all, err = x.log.AbortedTransactions(x.from, x.limit); err != nil {
			return false, err
		}
		x.read = true
	}
	covers := func(t storage.AbortedTxn) bool { return t.ProducerID == b.ProducerID() && t.FirstOffset <= first }
	if !slices.ContainsFunc(x.all, covers) {
		return false, nil
	}
	here, err := x.log.AbortedTransactions(first, first+1) // that transaction may have ended earlier
	return slices.ContainsFunc(here, covers), err
}

const headerChunk = 16 << 10

var headerBuffers = sync.Pool{New: func() any { return new([headerChunk]byte) }}

// headerReader reads the batch headers of a slice in ascending order: small batches in
// chunks, large ones one header at a time.
type headerReader struct {
	slice    storage.Slice
	buf      *[headerChunk]byte
	from, to int // the part of slice that is in buf
	previous int // the size of the last batch
}

// at returns the header of the batch at pos, or nil if the slice lacks some of the batch.
func (r *headerReader) at(pos int) (record.Batch, error) {
	if pos >= r.slice.Len {
		return nil, nil
	}
	if min(pos+record.BatchHeaderSize, r.slice.Len) > r.to {
		want := headerChunk
		if r.previous > headerChunk/4 {
			want = record.BatchHeaderSize
		}
		n, err := r.slice.ReadAt(r.buf[:want], int64(pos))
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		r.from, r.to = pos, pos+n
	}
	header := r.buf[pos-r.from : r.to-r.from]
	size, err := record.EntrySize(header)
	if err != nil || size == 0 || pos+size > r.slice.Len {
		return nil, err
	}
	if len(header) < min(size, record.BatchHeaderSize) {
		return nil, io.ErrUnexpectedEOF
	}
	r.previous = size
	return header, nil
}
