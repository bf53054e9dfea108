package client

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrTimeout is returned by Next if no record arrives within NextTimeout
// (kafka.consumer.ConsumerTimeoutException).
var ErrTimeout = errors.New("client: timeout waiting for a record")

// Message is a consumed record. Key and Value must not be modified.
type Message struct {
	Topic     string
	Partition int32
	Offset    int64
	Key       []byte // nil: null
	Value     []byte // nil: null
	Headers   []Header
	// Timestamp is the create time or log append time; zero for message formats before
	// 0.10.
	Timestamp time.Time
}

// ownedPartition is a partition that this consumer owns.
type ownedPartition struct {
	wire.TopicPartition
	stream *Stream
	owner  string // content of the owner znode

	// guarded by stream.mu
	next    int64 // the offset after the last record taken; -1: none known
	revoked bool  // no more of its records may be delivered
	fetchAt int64 // the offset after the last record queued
	reading bool  // a record has been queued

	outOfRange  atomic.Bool // set by the fetcher, and cleared by the run loop
	leaderEpoch int32       // of the last record fetched, or 0 after a reset; owned by the fetcher

	// owned by the run loop
	committed int64 // the last committed offset; -1: none known
	written   bool  // this ownership has made a commit
	held      bool  // a reset has chosen its position, and fetching has yet to start there
	deleted   bool  // its topic is gone, so the next rebalance releases it
}

// chunk holds one partition's records from one fetch. Consumed records stay referenced
// until the chunk is exhausted: clearing each pointer costs a write barrier, more than
// delivering it, and their bytes share one allocation anyway.
type chunk struct {
	of      *ownedPartition
	records []*kgo.Record
	taken   int // of records
	bytes   int
	end     int64 // the partition's position after the last record
}

// sizeOf estimates the size of records by sampling. Most records of a large fetch are
// not in the CPU cache, so reading each length would cost as much as delivering the
// record.
func sizeOf(records []*kgo.Record) (bytes int) {
	step := len(records)/64 | 1
	looked := 0
	for i := 0; i < len(records); i += step {
		bytes += len(records[i].Key) + len(records[i].Value) + 64
		looked++
	}
	if looked == 0 {
		return 0
	}
	return bytes * len(records) / looked
}

// Stream delivers the records of the partitions assigned to one of this consumer's
// threads. It is safe for concurrent use, but concurrent readers process records out
// of order, and one's call of Next makes another's record count as consumed.
//
// mu guards the queue and the offsets of the owned partitions, so that a record is
// delivered either before its partition is revoked or not at all.
type Stream struct {
	thread    int
	timeout   time.Duration
	onDrained func() // called when the queue has shrunk below half
	limit     int    // of bytes queued
	lease     *sessionLease

	mu struct {
		sync.Mutex
		chunks []chunk
		bytes  int
		full   bool // over limit, and not yet below half of it
		closed bool
		last   *ownedPartition // the partition of the last record taken

		// The next calls return these in order, before any record.
		losses []*kgo.ErrDataLoss // at most one for each partition
		err    error              // the latest other error

		lastOffset int64           // of the last record taken
		unfinished bool            // the reader may still be working on that record
		handling   *ownedPartition // the partition of the record that a handler of Process has
		returned   chan struct{}   // closed when that handler returns; nil unless a release waits
	}
	wake wakeup.Signal
}

func newStream(thread int, timeout time.Duration, limit int, onDrained func()) *Stream {
	return &Stream{thread: thread, timeout: timeout, onDrained: onDrained, limit: limit, wake: wakeup.NewSignal()}
}

func (s *Stream) signal() {
	s.wake.Wake()
}

// Next returns the next record, blocking until there is one. The record counts as consumed at the
// next call of Next, Process or Commit. So call Commit before Close, or the group gets the last
// record again. The error is
// ErrClosed, ErrTimeout, that of ctx, a rejected login, or a partition's error. After a
// *kgo.ErrDataLoss, which reports a truncated or recreated log, the stream continues. Each
// partition's loss is returned by a call of its own.
//
// Next returns no record once ctx has ended, and waits while the ZooKeeper session may have expired.
func (s *Stream) Next(ctx context.Context) (m Message, err error) {
	r, err := s.take(ctx, false)
	if r == nil && err == nil {
		r, err = s.await(ctx, false)
	}
	if err != nil {
		return m, err
	}
	m.fill(r)
	r.Recycle() // see slabs
	return m, nil
}

func (m *Message) fill(r *kgo.Record) {
	m.Topic, m.Partition, m.Offset, m.Key, m.Value = r.Topic, r.Partition, r.Offset, r.Key, r.Value
	if r.Attrs.TimestampType() >= 0 {
		m.Timestamp = r.Timestamp
	}
	for _, h := range r.Headers {
		m.Headers = append(m.Headers, Header(h))
	}
}

// Abandon closes the stream after the last record of Next could not be processed. That
// record does not count as consumed, even at a Commit, and so the group gets it again.
func (s *Stream) Abandon() {
	s.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.last != nil {
		s.mu.last.next = s.mu.lastOffset
		s.mu.last = nil
	}
}

// await is a blocking take.
func (s *Stream) await(ctx context.Context, hold bool) (*kgo.Record, error) {
	var late <-chan time.Time
	if s.timeout >= 0 {
		timer := time.NewTimer(s.timeout)
		defer timer.Stop()
		late = timer.C
	}
	for {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-late:
			return nil, ErrTimeout
		}
		r, err := s.take(ctx, hold)
		if r != nil || err != nil {
			return r, err
		}
	}
}

// All yields records until ctx ends or Next fails. The last pair has the error. A record counts as
// consumed when the loop continues, so one at which it breaks or returns does not.
func (s *Stream) All(ctx context.Context) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for {
			m, err := s.Next(ctx)
			if !yield(m, err) || err != nil {
				return
			}
		}
	}
}

// take returns the next record, if one may be delivered. With hold, the record stays at the
// head of the queue until finish.
func (s *Stream) take(ctx context.Context, hold bool) (r *kgo.Record, err error) {
	s.mu.Lock()
	s.mu.unfinished = false
	if err := ctx.Err(); err != nil {
		s.mu.Unlock()
		s.signal() // this reader may have received another's wakeup
		return nil, err
	}
	if len(s.mu.losses) > 0 || s.mu.err != nil {
		err = s.takeErrorLocked()
		s.mu.Unlock()
		s.signal()
		return nil, err
	}
	if s.mu.closed {
		s.mu.Unlock()
		s.signal() // wake the next blocked reader
		return nil, ErrClosed
	}
	if len(s.mu.chunks) == 0 || s.mu.handling != nil || !s.lease.valid() {
		s.mu.Unlock()
		return nil, nil
	}

	c := &s.mu.chunks[0]
	r = c.records[c.taken]
	if hold {
		s.mu.handling, s.mu.last = c.of, nil
		s.mu.Unlock()
		return r, nil
	}

	s.mu.last, s.mu.lastOffset, s.mu.unfinished = c.of, r.Offset, true
	drained := s.advanceLocked(r)
	more := len(s.mu.chunks) > 0
	s.mu.Unlock()

	if more && len(s.wake) == 0 {
		s.signal()
	}
	if drained {
		s.onDrained()
	}
	return r, nil
}

// advanceLocked consumes r, the head of the queue, and reports whether the stream has ceased to be full.
func (s *Stream) advanceLocked(r *kgo.Record) (drained bool) {
	c := &s.mu.chunks[0]
	c.taken++
	if c.taken < len(c.records) {
		c.of.next = r.Offset + 1
		return false
	}
	c.of.next = c.end
	s.mu.bytes -= c.bytes
	s.mu.chunks[0] = chunk{}
	s.mu.chunks = s.mu.chunks[1:]
	drained = s.mu.full && s.mu.bytes <= s.limit/2
	if drained {
		s.mu.full = false
	}
	return drained
}

// move resets a partition. Its position follows once its queued records are consumed.
func (s *Stream) move(o *ownedPartition, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o.fetchAt = offset
	if o.revoked || s.mu.closed {
		return // its queued records were discarded, not consumed
	}
	for i, c := range slices.Backward(s.mu.chunks) {
		if c.of == o {
			s.mu.chunks[i].end = offset
			return
		}
	}
	o.next = offset
}

// put queues a chunk, unless its partition was revoked, and reports whether the stream
// is full.
func (s *Stream) put(c chunk) (full bool) {
	s.mu.Lock()
	if c.of.revoked || s.mu.closed {
		full = s.mu.full
		s.mu.Unlock()
		return full
	}
	c.end = c.records[len(c.records)-1].Offset + 1
	c.of.fetchAt, c.of.reading = c.end, true
	s.mu.chunks = append(s.mu.chunks, c)
	s.mu.bytes += c.bytes
	if s.mu.bytes > s.limit {
		s.mu.full = true
	}
	full = s.mu.full
	s.mu.Unlock()
	s.signal()
	return full
}

// fail hands an error to a later call of Next. A data loss happens once, so it is kept until it
// is taken. Any other error recurs while its cause lasts, and replaces the one before it.
func (s *Stream) fail(err error) {
	s.mu.Lock()
	if loss, ok := errors.AsType[*kgo.ErrDataLoss](err); ok {
		s.addLossLocked(*loss)
	} else {
		s.mu.err = err
	}
	s.mu.Unlock()
	s.signal()
}

// addLossLocked merges the losses of one partition into a range that covers them all. That bounds
// the list while nobody reads.
func (s *Stream) addLossLocked(loss kgo.ErrDataLoss) {
	i := slices.IndexFunc(s.mu.losses, func(earlier *kgo.ErrDataLoss) bool {
		return earlier.Topic == loss.Topic && earlier.Partition == loss.Partition
	})
	if i < 0 {
		s.mu.losses = append(s.mu.losses, &loss)
		return
	}

	merged := s.mu.losses[i]
	if loss.ConsumedTo > merged.ConsumedTo {
		merged.ConsumedTo, merged.ConsumedToEpoch = loss.ConsumedTo, loss.ConsumedToEpoch
	}
	if loss.ResetTo < merged.ResetTo {
		merged.ResetTo, merged.ResetToEpoch = loss.ResetTo, loss.ResetToEpoch
	}
}

// takeErrorLocked returns losses first, since an application may stop at another error.
func (s *Stream) takeErrorLocked() (err error) {
	if len(s.mu.losses) > 0 {
		err, s.mu.losses = s.mu.losses[0], s.mu.losses[1:]
		return err
	}

	err, s.mu.err = s.mu.err, nil
	return err
}

// revoke stops the delivery of a partition and discards its queued records.
func (s *Stream) revoke(o *ownedPartition) {
	s.mu.Lock()
	o.revoked = true
	kept := s.mu.chunks[:0]
	for _, c := range s.mu.chunks {
		if c.of == o {
			s.mu.bytes -= c.bytes
		} else {
			kept = append(kept, c)
		}
	}
	clear(s.mu.chunks[len(kept):])
	s.mu.chunks = kept
	drained := s.mu.full && s.mu.bytes <= s.limit/2
	if drained {
		s.mu.full = false
	}
	s.mu.Unlock()
	if drained {
		s.onDrained()
	}
}

func (s *Stream) close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.chunks = nil
	s.mu.Unlock()
	s.signal()
}

func (s *Stream) isFull() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.full
}

// finishLast makes the last record of Next count as consumed.
func (s *Stream) finishLast() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.unfinished = false
}

// position returns the offset of the first record that does not count as consumed.
func (o *ownedPartition) position() int64 {
	s := o.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.unfinished && s.mu.last == o {
		return min(s.mu.lastOffset, o.next) // next is lower if the log was truncated or replaced
	}
	return o.next
}

// fetchOffset returns where fetching continues, and whether any record has been fetched.
func (o *ownedPartition) fetchOffset() (offset int64, reading bool) {
	o.stream.mu.Lock()
	defer o.stream.mu.Unlock()
	return o.fetchAt, o.reading
}

func (o *ownedPartition) begin(offset int64) {
	o.stream.mu.Lock()
	o.next, o.fetchAt = offset, offset
	o.stream.mu.Unlock()
}
