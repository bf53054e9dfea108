package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
)

// inFlightRecord is the state of an accepted record.
//
// It is also the kgo record's context, through which the partitioner finds it. That context
// has the caller's values and never ends, because kgo applies one record's cancellation to its
// whole request and partition.
//
// A record has one holder at a time: the sending goroutine, topicGate, a sender, kgo, and, unless
// SendSync sent it, callbackQueue. Each passes it on under a lock or through kgo, so the holder
// needs no lock for the fields that name none. callbackQueue recycles a record that has succeeded,
// so a holder must not touch one that it has passed on.
//
// A timeout, or the end of a SendSync, can report a record while another goroutine still holds it.
// That is safe because the report is an error, whose result reads nothing that kgo writes; kgo
// has its own copy of the bytes (startClock, detach); and callbackQueue gets at most a placeholder
// for the record. The holder's later result is dropped, because reported is set.
type inFlightRecord struct {
	kafka    kgo.Record
	caller   context.Context
	record   *Record      // the one to report
	done     func(Result) // may be nil
	call     *syncCall    // nil unless SendSync sent it
	index    int          // in call
	size     int
	buffer   []byte    // see copyBytes
	accepted time.Time // zero if its delivery timeout is left to kgo
	via      *sender

	// fill sets the first four of these, SendAsync sets cancelable, and the sender sets the last two.
	hash       int32 // of the key, for ScalaHash
	partition  int32 // if explicit
	explicit   bool
	keyed      bool
	cancelable bool // it fails if caller ends before kgo has it
	oversized  bool // it exceeds its topic's usual batches
	alone      bool // it exceeds its topic's large batches

	// inLargeBatch is set on the way into a client whose batches can exceed batch.size, and read when
	// that returns the record, to decide whether it is sent again.
	inLargeBatch bool

	// placeholder marks an entry of callbackQueue that has no room in the queue to free.
	placeholder bool

	// guarded by pendingRecords.mu, and owned by callbackQueue once it is there
	reported   bool
	unlisted   bool // check has taken it off the list
	sequence   uint64
	prev, next *inFlightRecord
	err        error

	// expired is set once a timeout has passed. It is atomic because pendingRecords sets it while
	// another goroutine holds the record. That holder reads it in withdrawn and causeOf.
	expired atomic.Pointer[error]

	// view is what a custom partitioner reads, with viewMu held: record, or a copy after detach.
	viewMu sync.Mutex
	view   *Record
}

func inFlightOf(k *kgo.Record) *inFlightRecord { return k.Context.(*inFlightRecord) }

func (*inFlightRecord) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*inFlightRecord) Done() <-chan struct{}       { return nil }
func (*inFlightRecord) Err() error                  { return nil }
func (s *inFlightRecord) Value(key any) any         { return s.caller.Value(key) }

func (s *inFlightRecord) topicPartition() wire.TopicPartition {
	return wire.TopicPartition{Topic: s.kafka.Topic, Partition: s.kafka.Partition}
}

// batchBytes returns an upper bound of the size of a batch that has only this record.
func (s *inFlightRecord) batchBytes() int {
	return s.size + batchOverhead + headerOverhead*len(s.kafka.Headers)
}

// prepareResend readies a record that kgo has returned for another client.
func (s *inFlightRecord) prepareResend() { s.cancelable = false }

// serialized is a record's serialized form, computed before it is queued.
type serialized struct {
	key, value []byte
	hash       int32 // of the key, for ScalaHash
	keyed      bool  // for ScalaHash
	size       int   // of key, value and headers
}

func (p *Producer) serialize(r *Record) (b serialized, err error) {
	if !isNull(r.Key) {
		if b.key, err = p.config.keys.Serialize(r.Topic, r.Key); err != nil {
			return b, err
		}
	}
	if r.Value != nil {
		if b.value, err = p.config.values.Serialize(r.Topic, r.Value); err != nil {
			return b, err
		}
	}

	if key := partitionKey(r); p.scala && r.Partition == nil && key != nil {
		b.keyed = true
		if b.hash, err = JavaHash(key); err != nil {
			return b, err
		}
	}

	b.size = len(b.key) + len(b.value)
	for _, h := range r.Headers {
		b.size += len(h.Key) + len(h.Value)
	}
	return b, nil
}

// fill initializes the zeroed s. It only writes to s, because that memory is probably
// cached by the CPU that completed the previous record.
func (s *inFlightRecord) fill(ctx context.Context, r *Record, b *serialized) {
	s.caller = ctx
	s.record, s.view = r, r
	s.size = b.size
	s.hash, s.keyed = b.hash, b.keyed

	if r.Partition != nil {
		s.partition, s.explicit = *r.Partition, true
	}

	s.kafka.Context = s
	s.kafka.Topic = r.Topic
	s.kafka.Partition = -1 // until kgo has chosen one
	s.kafka.Timestamp = r.Timestamp
	s.kafka.Key, s.kafka.Value = b.key, b.value
	if len(r.Headers) > 0 {
		headers := make([]kgo.RecordHeader, len(r.Headers))
		for i, h := range r.Headers {
			headers[i] = kgo.RecordHeader(h)
		}
		s.kafka.Headers = headers
	}
}

// startClock lets the record be reported while kgo still holds it. The caller may then
// reuse its memory, so kgo gets a copy.
func (s *inFlightRecord) startClock(now time.Time) {
	s.accepted = now
	if s.kafka.Timestamp.IsZero() {
		s.kafka.Timestamp = now
	}

	s.buffer = slices.Grow(s.buffer, s.size)
	s.kafka.Key = s.copyBytes(s.kafka.Key)
	s.kafka.Value = s.copyBytes(s.kafka.Value)
	for i, h := range s.kafka.Headers {
		s.kafka.Headers[i].Value = s.copyBytes(h.Value)
	}
}

// copyBytes copies b into the record's buffer. Null and empty stay distinct.
func (s *inFlightRecord) copyBytes(b []byte) []byte {
	if len(b) == 0 {
		return b
	}
	start := len(s.buffer)
	s.buffer = append(s.buffer, b...)
	return slices.Clip(s.buffer[start:])
}

// detach keeps a custom partitioner that has yet to run from reading the caller's Record.
func (s *inFlightRecord) detach() {
	s.viewMu.Lock()
	defer s.viewMu.Unlock()
	s.view = s.view.clone()
}

// withdrawn returns why a record that was held back must no longer go to kgo, or nil.
func (s *inFlightRecord) withdrawn() error {
	if err := s.expired.Load(); err != nil {
		return *err
	}
	if s.cancelable {
		return s.caller.Err()
	}
	return nil
}

func (s *inFlightRecord) result(err error) Result {
	if err != nil {
		return Result{s.record, -1, -1, err}
	}
	return Result{s.record, s.kafka.Partition, s.kafka.Offset, nil}
}

// maxIdleBuffer bounds the buffer that a recycled record keeps.
const maxIdleBuffer = 2048

// reset prepares s for another record.
func (s *inFlightRecord) reset() {
	buffer := s.buffer
	*s = inFlightRecord{}
	if cap(buffer) <= maxIdleBuffer {
		s.buffer = buffer[:0]
	}
}
