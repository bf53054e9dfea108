package client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Send sends records according to the producer's mode. The error is a *SendError with the
// records that were not accepted or not acknowledged.
//
// With Sync it is SendSync. With Async it queues a copy of each record, and ctx bounds only the
// wait for room in the queue. A later failure is reported with the copy: to OnFailed, or else by
// the next Flush or Close. The copy of a key or value shares what its unexported fields and its fields
// with a tag such as `json:"-"` point to, and any struct that holds a lock or an atomic.
func (p *Producer) Send(ctx context.Context, records ...*Record) error {
	if p.config.mode == Sync {
		_, err := p.SendSync(ctx, records...)
		return err
	}
	var failed []Result
	for _, r := range records {
		if err := p.sendCopy(ctx, r); err != nil {
			p.noteFailure(err)
			failed = append(failed, Result{r, -1, -1, err})
		}
	}
	if failed != nil {
		return &SendError{failed}
	}
	return nil
}

func (p *Producer) sendCopy(ctx context.Context, r *Record) error {
	s, err := p.admit(ctx, r)
	if err != nil {
		return err
	}
	s.record = r.clone()
	s.view = s.record
	s.startClock(time.Now())
	return p.enqueue(s)
}

// SendAsync queues a record. done, which may be nil, is called once with the result on
// another goroutine. Callbacks do not overlap, and they may call the producer. If SendAsync
// returns an error (ErrQueueFull, ErrSerialize, ErrClosed or that of ctx), the record was not
// accepted.
//
// Canceling ctx also fails the record, and no other, while it waits for its topic's metadata or
// behind a record that exceeds a batch. Use context.WithoutCancel if the record must outlive ctx.
func (p *Producer) SendAsync(ctx context.Context, r *Record, done func(Result)) error {
	s, err := p.admit(ctx, r)
	if err == nil {
		s.done = done
		s.cancelable = true
		if p.expires {
			s.startClock(time.Now())
		}
		err = p.enqueue(s)
	}
	p.noteFailure(err)
	return err
}

// admit serializes an asynchronous record and reserves its room in the queue.
func (p *Producer) admit(ctx context.Context, r *Record) (*inFlightRecord, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b, err := p.serialize(r)
	if err != nil {
		return nil, err
	}
	s, waited, err := p.limiter.acquire(ctx, b.size, p.config.queueWait)
	if waited {
		p.counts.waited.Add(1)
	}
	if err != nil {
		if errors.Is(err, ErrQueueFull) {
			p.drop(r, waited)
		}
		return nil, err
	}
	if s == nil {
		s = new(inFlightRecord)
	}
	s.fill(ctx, r, &b)
	return s, nil
}

func (p *Producer) drop(r *Record, waited bool) {
	p.counts.dropped.Add(1)
	if waited {
		p.counts.late.Add(1)
	}
	if p.config.dropped != nil {
		p.config.dropped(r)
	}
}

// accept makes a record pending. One that overlapped the end of a transaction could slip into the next.
func (p *Producer) accept(s *inFlightRecord) error {
	if p.config.endings.running.Load() > 0 {
		return errEnding
	}
	return p.pending.add(s)
}

// enqueue accepts an admitted record, unless the producer is closed.
func (p *Producer) enqueue(s *inFlightRecord) error {
	size := s.size // s may be recycled as soon as it is submitted
	if err := p.accept(s); err != nil {
		p.limiter.release(size)
		return err
	}
	p.topics.submit(p.ctx, s)
	if !p.lingers {
		return nil
	}
	if limit := p.config.batchRecords; limit > 0 {
		p.dispatchAt(limit, &p.unsent, 1)
	}
	if p.config.transactionalID != "" { // kgo's batches may be larger than batch.size
		p.dispatchAt(int(p.config.batchLimit()), &p.unsentBytes, size)
	}
	return nil
}

// dispatchAt adds n to unsent, and dispatches if that reaches limit.
func (p *Producer) dispatchAt(limit int, unsent *atomic.Int64, n int) {
	total := unsent.Add(int64(n))
	if total >= int64(limit) {
		unsent.Store(0)
		p.dispatch()
	}
}

// syncCall collects the results of one SendSync. Each is written once.
type syncCall struct {
	began   time.Time
	results []Result
	missing atomic.Int64
	done    chan struct{} // closed when none is missing
}

func (c *syncCall) set(i int, r Result) {
	c.results[i] = r
	missing := c.missing.Add(-1)
	if missing == 0 {
		close(c.done)
	}
}

// SendSync sends records without waiting for the asynchronous queue or for batches to fill, and
// waits until each is acknowledged or has failed permanently. It returns the results in the order
// of records, and a *SendError if any failed.
//
// If ctx has already ended, it sends nothing. If ctx ends during the call, the accepted records stay
// queued, and their errors wrap ErrOutcomeUnknown and that of ctx. They are not reported again.
func (p *Producer) SendSync(ctx context.Context, records ...*Record) ([]Result, error) {
	if len(records) == 0 {
		return []Result{}, nil
	}

	call := &syncCall{began: time.Now(), results: make([]Result, len(records)), done: make(chan struct{})}
	call.missing.Store(int64(len(records)))
	accepted := make([]*inFlightRecord, 0, len(records))
	for i, r := range records {
		s := &inFlightRecord{call: call, index: i}
		if err := p.acceptSync(ctx, r, s); err != nil {
			p.noteFailure(err)
			p.pending.countRejected()
			call.set(i, Result{r, -1, -1, err})
			continue
		}
		accepted = append(accepted, s)
	}

	if err := p.sendUntil(ctx, call.done); err != nil {
		p.pending.abandon(accepted, unconfirmedRecord(err))
	}

	// Every result is set by now: abandon has reported the records that had none, and a record is reported only
	// once. So kgo's later completions do not write to call.results.
	var failed []Result
	for _, r := range call.results {
		if r.Err != nil {
			failed = append(failed, r)
		}
	}
	if failed != nil {
		return call.results, &SendError{failed}
	}
	return call.results, nil
}

func (p *Producer) acceptSync(ctx context.Context, r *Record, s *inFlightRecord) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	b, err := p.serialize(r)
	if err != nil {
		return err
	}
	wait := time.Duration(-1)
	if p.delivery > 0 {
		wait = max(0, p.delivery-time.Since(s.call.began))
	}
	if _, _, err := p.syncLimiter.acquire(ctx, b.size, wait); err != nil {
		return err
	}
	s.fill(ctx, r, &b)
	s.startClock(time.Now())
	if err := p.accept(s); err != nil {
		p.syncLimiter.release(b.size)
		return err
	}
	p.topics.submit(p.ctx, s)
	return nil
}

// translateError maps kgo's errors to this package's.
func translateError(err error) error {
	if errors.Is(err, kgo.ErrClientClosed) {
		return ErrClosed
	}
	return err
}

// finish is called when a sender no longer holds a record.
func (p *Producer) finish(k *kgo.Record, err error) {
	s := inFlightOf(k)
	if s.inLargeBatch && s.via.keepsRejected(s, err) {
		return
	}

	if err != nil {
		if s.via != p.topics.fallback() && rejectsIdempotence(err) {
			p.resend(s)
			return
		}

		err = p.causeOf(s, err)
		p.checkShrunk(s.via, k.Topic, k.Partition)
	}

	size, synchronous := s.size, s.call != nil // s may be recycled once it is complete
	if synchronous {
		p.syncLimiter.release(size)
	}
	reportedEarlier := p.pending.complete(s, err)
	if reportedEarlier && !synchronous {
		p.limiter.release(size)
	}
}

// causeOf replaces the errors that the producer itself has made kgo return.
func (p *Producer) causeOf(s *inFlightRecord, err error) error {
	if expired := s.expired.Load(); expired != nil {
		return *expired
	}
	if p.ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return ErrClosed
	}
	return translateError(err)
}

// resend sends a rejected record again without idempotence. kgo fails a partition's records in
// order, and topicGate holds back the later ones meanwhile.
func (p *Producer) resend(s *inFlightRecord) {
	topic := s.kafka.Topic
	p.topics.fallBack(topic)

	s.prepareResend()
	plain := p.topics.fallback()
	plain.produce(s, plain.sizesOf(topic))
}

// report passes on a record's one result. held tells that a sender still has the record.
func (p *Producer) report(s *inFlightRecord, err error, held bool) {
	p.noteFailure(err)
	if held && p.custom {
		s.detach()
	}
	if err == nil && p.config.acks == NoAcks {
		s.kafka.Offset = -1 // kgo counts from 0 in each batch
	}
	if s.call != nil {
		s.call.set(s.index, s.result(err))
		return
	}
	if err != nil && s.done == nil && p.config.failed == nil {
		p.unreported.add(s.result(err), s.size)
	}
	if held {
		s = &inFlightRecord{record: s.record, done: s.done, placeholder: true}
	}
	s.err = err
	p.callbacks.add(s)
}
