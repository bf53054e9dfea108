// Package producerstate tracks a log's idempotent and transactional producers: their
// epochs, sequences and open transactions (Kafka's ProducerStateManager). It also encodes
// producer snapshots. It has no I/O, clock or lock; the log guards a State with its
// append lock.
package producerstate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sort"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/txnindex"
)

// The errors of State.Check, documented in package storage.
var (
	ErrOutOfOrderSequence = errors.New("producer sequence out of order")
	ErrProducerFenced     = errors.New("producer epoch is fenced")
	ErrInvalidTxnState    = errors.New("invalid transaction state for batch")
	ErrCoordinatorFenced  = errors.New("transaction coordinator epoch is fenced")
)

// CachedBatches is the number of batches per producer kept for duplicate detection (an
// idempotent producer's max.in.flight.requests.per.connection).
const CachedBatches = 5

// Batch is one batch of a producer, as the snapshot has it.
type Batch struct {
	lastSeq    int32
	LastOffset int64
	delta      int32
	Timestamp  int64
}

// FirstOffset returns the batch's base offset.
func (b Batch) FirstOffset() int64 { return b.LastOffset - int64(b.delta) }

func (b Batch) firstSeq() int32 {
	if b.lastSeq >= b.delta {
		return b.lastSeq - b.delta
	}
	return int32(int64(b.lastSeq) - int64(b.delta) + 1<<31) // it wrapped
}

// producer is the state of one producer id (Kafka's ProducerStateEntry).
type producer struct {
	epoch            int16
	n                int8
	partial          bool                 // it comes from a snapshot, which has only the last batch
	recentRead       bool                 // the omitted batches that its client may still retry were read
	batches          [CachedBatches]Batch // the oldest first, n of them
	coordinatorEpoch int32
	lastTimestamp    int64
	txnFirst         int64 // first offset of the open transaction, -1
	markedUpTo       int64 // the offset after its last marker, 0: none came in this run
}

// openTxn is a transaction that has not ended, or whose end is above the high
// watermark (then last is its marker's offset).
type openTxn struct {
	producer    int64
	first, last int64
}

// State is the state of all producers of a log.
type State struct {
	byID         map[int64]*producer
	ongoing      []openTxn // by first offset
	unreplicated []openTxn // ended, the marker not below the high watermark yet
	awaited      []awaited // of producers that byID lacks, the oldest first
}

// New returns an empty State.
func New() *State { return &State{} }

// Marker is the content of a transaction's control record.
type Marker struct {
	Kind             int16 // Abort or Commit; others are not transaction markers
	CoordinatorEpoch int32
}

// The control record types that end a transaction.
const (
	Abort  = 0
	Commit = 1
)

// ResetID is the producer id of a marker that expires all producers. It ends the part of a log that
// was copied from another cluster, whose producer ids mean nothing here.
const ResetID = math.MaxInt64

var errMarker = errors.New("malformed control record")

// ReadMarker reads a control batch, which has one record:
//
//	key    version int16, type int16
//	value  version int16, coordinator epoch int32
func ReadMarker(b record.Batch) (Marker, error) {
	m := Marker{Kind: -1}
	found := errMarker
	err := b.Each(0, func(r *record.Record) error {
		if len(r.Key) < 4 {
			return errMarker
		}
		m.Kind = int16(binary.BigEndian.Uint16(r.Key[2:]))
		if m.Kind == Abort || m.Kind == Commit {
			if len(r.Value) < 6 {
				return errMarker
			}
			m.CoordinatorEpoch = int32(binary.BigEndian.Uint32(r.Value[2:]))
		}
		found = nil
		return nil
	})
	return m, errors.Join(err, found)
}

// Duplicate returns the cached batch that b repeats.
func (p *State) Duplicate(b record.Batch) (Batch, bool) {
	e := p.byID[b.ProducerID()]
	if e == nil || e.epoch != b.ProducerEpoch() {
		return Batch{}, false
	}
	first, last := b.BaseSequence(), b.LastSequence()
	for _, old := range e.batches[:e.n] {
		if old.lastSeq == last && old.firstSeq() == first {
			return old, true
		}
	}
	return Batch{}, false
}

func inSequence(last, next int32) bool {
	return int64(next) == int64(last)+1 || next == 0 && last == 1<<31-1
}

// TransactionV2 is documented in package storage.
const TransactionV2 int64 = -1

// Check validates a batch against its producer's state (Kafka's ProducerAppendInfo). m
// is the marker of a control batch; verified is as in
// storage.AppendRequest. Sequences are checked only for batches from clients.
func (p *State) Check(b record.Batch, m Marker, fromClient bool, verified int64) error {
	id, epoch := b.ProducerID(), b.ProducerEpoch()
	e := p.byID[id]
	if e == nil {
		if verified == TransactionV2 && fromClient && b.BaseSequence() != 0 { // the first batch failed and will be retried
			return fmt.Errorf("%w: producer %d begins a transaction with sequence %d", ErrOutOfOrderSequence, id, b.BaseSequence())
		}
		if fromClient && !b.Control() {
			return p.checkAwaited(b) // otherwise an unknown producer may start anywhere (KIP-360)
		}
		return nil
	}

	if epoch < e.epoch {
		return fmt.Errorf("%w: producer %d has epoch %d, the batch has %d", ErrProducerFenced, id, e.epoch, epoch)
	}

	if b.Control() {
		if m.Kind >= 0 && m.CoordinatorEpoch < e.coordinatorEpoch {
			return fmt.Errorf("%w: producer %d: current epoch is %d, the marker has %d", ErrCoordinatorFenced, id, e.coordinatorEpoch, m.CoordinatorEpoch)
		}
		if verified == TransactionV2 && epoch == e.epoch && e.txnFirst >= 0 {
			return fmt.Errorf("%w: the marker of producer %d belongs to the transaction before epoch %d", ErrProducerFenced, id, epoch)
		}
		return nil
	}

	if verified > 0 && e.txnFirst < 0 && e.markedUpTo >= verified {
		return fmt.Errorf("%w: the transaction of producer %d has already ended", ErrInvalidTxnState, id)
	}
	if fromClient {
		if err := e.checkSequence(b); err != nil {
			return err
		}
	}
	if e.txnFirst >= 0 && !b.Transactional() {
		return fmt.Errorf("%w: producer %d has a transaction open and sent a batch outside of it", ErrInvalidTxnState, id)
	}
	return nil
}

// checkSequence verifies that a batch continues its producer's sequence.
func (e *producer) checkSequence(b record.Batch) error {
	id, epoch, first := b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()
	if epoch != e.epoch {
		if first != 0 && e.epoch != record.NoProducerEpoch {
			return fmt.Errorf("%w: producer %d begins epoch %d with sequence %d", ErrOutOfOrderSequence, id, epoch, first)
		}
		return nil
	}
	last := record.NoSequence
	if e.n > 0 {
		last = e.batches[e.n-1].lastSeq
	}
	if e.epoch != record.NoProducerEpoch && !inSequence(last, first) {
		return fmt.Errorf("%w: producer %d sent sequence %d after %d", ErrOutOfOrderSequence, id, first, last)
	}
	return nil
}

// Ended is a transaction that a marker ended.
type Ended struct {
	Txn     txnindex.Entry
	Aborted bool
}

// Apply updates the state with an appended batch, and returns the transaction that it
// ended, if any.
func (p *State) Apply(b record.Batch, m Marker) (done Ended, ok bool) {
	id := b.ProducerID()
	if id == ResetID && b.Control() {
		p.Expire(math.MaxInt64)
	}

	e := p.byID[id]
	if e == nil {
		e = &producer{epoch: record.NoProducerEpoch, coordinatorEpoch: -1, txnFirst: -1}
		p.put(id, e)
	}
	if epoch := b.ProducerEpoch(); epoch != e.epoch {
		e.epoch, e.n, e.partial = epoch, 0, false
	}

	if b.Control() {
		if m.Kind < 0 {
			return Ended{}, false
		}
		e.lastTimestamp, e.coordinatorEpoch, e.markedUpTo = b.MaxTimestamp(), m.CoordinatorEpoch, b.NextOffset()
		return p.end(id, e, b.BaseOffset(), m.Kind == Abort)
	}

	batch := Batch{b.LastSequence(), b.LastOffset(), b.LastOffsetDelta(), b.MaxTimestamp()}
	if e.n == CachedBatches {
		copy(e.batches[:], e.batches[1:])
		e.n--
	}
	e.batches[e.n] = batch
	e.n++
	e.lastTimestamp = batch.Timestamp

	if b.Transactional() && e.txnFirst < 0 {
		e.txnFirst = b.BaseOffset()
		p.open(id, e.txnFirst)
	}
	return Ended{}, false
}

func (p *State) put(id int64, e *producer) {
	if p.byID == nil {
		p.byID = map[int64]*producer{}
	}
	p.byID[id] = e
	p.forgetAwaited(func(a awaited) bool { return a.producer == id })
}

func (p *State) open(id, first int64) {
	i := sort.Search(len(p.ongoing), func(i int) bool { return p.ongoing[i].first > first })
	p.ongoing = append(p.ongoing, openTxn{})
	copy(p.ongoing[i+1:], p.ongoing[i:])
	p.ongoing[i] = openTxn{producer: id, first: first, last: -1}
}

func (p *State) end(id int64, e *producer, at int64, aborted bool) (Ended, bool) {
	if e.txnFirst < 0 {
		return Ended{}, false // the transaction has no records in this log
	}
	done := Ended{txnindex.Entry{ProducerID: id, First: e.txnFirst, Last: at, LastStable: at + 1}, aborted}
	e.txnFirst = -1
	kept := p.ongoing[:0]
	for _, t := range p.ongoing {
		if t.producer != id || t.first != done.Txn.First {
			kept = append(kept, t)
		}
	}
	p.ongoing = kept
	if len(kept) > 0 {
		done.Txn.LastStable = kept[0].first
	}
	p.unreplicated = append(p.unreplicated, openTxn{id, done.Txn.First, at})
	return done, true
}

// FirstUnstable returns the first offset that read_committed must not pass, or
// -1. Transactions whose marker lies below the high watermark no longer count.
func (p *State) FirstUnstable(highWatermark int64) int64 {
	kept := p.unreplicated[:0]
	first := int64(-1)
	for _, t := range p.unreplicated {
		if t.last < highWatermark {
			continue
		}
		kept = append(kept, t)
		if first < 0 || t.first < first {
			first = t.first
		}
	}
	p.unreplicated = kept
	if len(p.ongoing) > 0 && (first < 0 || p.ongoing[0].first < first) {
		first = p.ongoing[0].first
	}
	return first
}

// Expire drops producers without an open transaction that have been idle since the
// given time (ms).
func (p *State) Expire(since int64) {
	for id, e := range p.byID {
		if e.txnFirst < 0 && e.lastTimestamp <= since {
			delete(p.byID, id)
		}
	}
	p.forgetAwaited(func(a awaited) bool { return a.since <= since })
}

// MayRepeat reports whether b, which matches no cached batch, may repeat one that the snapshot omitted.
// That batch would lie below the returned offset.
func (p *State) MayRepeat(b record.Batch) (below int64, may bool) {
	e := p.byID[b.ProducerID()]
	if e == nil || !e.lacksBatches() || e.epoch != b.ProducerEpoch() {
		return 0, false
	}

	// Sequences wrap, so the nearer direction decides which of two is the earlier one.
	behind := (e.batches[0].firstSeq() - b.BaseSequence()) & math.MaxInt32
	return e.batches[0].FirstOffset(), 0 < behind && behind < 1<<30
}

// OmittedBelow returns the offset below which all batches lie that the snapshot omitted. It returns 0 if there
// are none, and after [State.NoteRecentRead].
func (p *State) OmittedBelow() (offset int64) {
	for _, e := range p.byID {
		if e.lacksBatches() && !e.recentRead {
			offset = max(offset, e.batches[0].FirstOffset())
		}
	}
	return offset
}

// NoteRecentRead notes that the log has offered all omitted batches that clients may still retry.
func (p *State) NoteRecentRead() {
	for _, e := range p.byID {
		e.recentRead = true
	}
}

// lacksBatches reports whether the log may hold batches of the producer that the snapshot omitted.
func (e *producer) lacksBatches() bool { return e.partial && 0 < e.n && e.n < CachedBatches }

// precede inserts older batches before the cached ones, as many as fit.
func (e *producer) precede(older []Batch) {
	for len(older) > 0 && older[len(older)-1].LastOffset >= e.batches[0].LastOffset {
		older = older[:len(older)-1]
	}
	older = older[max(0, len(older)-(CachedBatches-int(e.n))):]
	copy(e.batches[len(older):], e.batches[:e.n])
	copy(e.batches[:], older)
	e.n += int8(len(older))
}

// Backfill adds the batches that the snapshot omitted. older is the state that results from the batches
// just before the offset end. A producer whose cached batches begin later may have others in between, and is skipped.
func (p *State) Backfill(older *State, end int64) {
	for id, old := range older.byID {
		e := p.byID[id]
		if e != nil && e.lacksBatches() && e.epoch == old.epoch && e.batches[0].FirstOffset() <= end {
			e.precede(old.batches[:old.n])
		}
	}
}

// EndBackfill notes that the log has no further batches of a producer to offer.
func (p *State) EndBackfill(id int64) {
	if e := p.byID[id]; e != nil {
		e.partial = false
	}
}
