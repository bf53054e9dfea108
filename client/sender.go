package client

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// minBatchBytes is kgo's smallest batch limit.
	minBatchBytes = 512
	// maxRecordBytes bounds a record that is sent alone. The topic's
	// max.message.bytes is usually the tighter limit.
	maxRecordBytes = 96 << 20
	// Upper bounds of the framing of a batch with one record, and of a header.
	batchOverhead, headerOverhead = 100, 10
)

// sender hands records to kgo. Kafka's producer takes a record that exceeds batch.size, but kgo
// rejects it, and cannot split a batch that the broker rejects. So such a record goes through a second
// client, whose batches are as large as the topic allows, or else alone through a third. Records change
// clients only after the earlier ones have completed, which preserves their order.
//
// One goroutine runs drain while the queue is not empty, and another the Flush of dispatch; close waits for both.
type sender struct {
	batches    *kgo.Client
	idempotent bool
	options    []kgo.Opt
	limits     *batchLimits
	finish     func(*kgo.Record, error) // called once for each record; it does not block
	ctx        context.Context          // canceled when Close stops sending
	lowered    loweredLimit

	manual   bool // Native has set kgo.ManualFlushing
	flushing atomic.Bool
	flusher  sync.WaitGroup

	mu struct {
		sync.RWMutex
		queue         []*inFlightRecord
		drained       chan struct{} // closed when drain ends; nil while it does not run
		large, single *kgo.Client   // each is nil until a record needs it
		modest        *kgo.Client   // replaces a first client with large batches; see loweredLimit
	}
}

func newSender(ctx context.Context, c *producerConfig, idempotent bool, limits *batchLimits, finish func(*kgo.Record, error)) (*sender, error) {
	options := append(c.kafkaOptions(idempotent), kgo.ProducerBatchMaxBytesFn(limits.of))
	dial := c.secure.dialOptions(c.dialTimeout, c.retriesWithoutLimit(idempotent))
	options = slices.Concat(options, c.native, c.secure.options, dial)

	kafka, err := c.secure.newClient(options)
	if err != nil {
		return nil, err
	}
	manual := kafka.OptValue(kgo.ManualFlushing).(bool)
	return &sender{batches: kafka, idempotent: idempotent, manual: manual, options: options, limits: limits, finish: finish, ctx: ctx}, nil
}

// dispatch sends the lingering batches without waiting for them.
func (o *sender) dispatch() {
	if !o.manual {
		_ = o.batches.Flush(canceledCtx)
		return
	}

	// Under kgo.ManualFlushing, records are sent only while a Flush lasts.
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx.Err() == nil && o.flushing.CompareAndSwap(false, true) {
		o.flusher.Go(func() {
			defer o.flushing.Store(false)
			_ = o.batches.Flush(o.ctx) // its only error is that of ctx
		})
	}
}

// batchSizes are the limits of a topic's batches in a sender's first and second client.
type batchSizes struct{ usual, large int }

// sizesOf does not block. It returns the defaults for a topic whose settings are not loaded.
func (o *sender) sizesOf(topic string) batchSizes {
	if transactional, _ := o.batches.OptValues(kgo.TransactionalID)[1].(bool); transactional {
		return batchSizes{usual: math.MaxInt} // a second client would fence the first
	}

	settings, loaded := o.limits.loaded(topic)
	if !loaded {
		topic = ""
	}
	limitOf := o.batches.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)
	return batchSizes{usual: int(limitOf(topic)), large: int(settings.largeBytes)}
}

// produce is kgo's Produce for a record of any size. It does not block.
func (o *sender) produce(s *inFlightRecord, sizes batchSizes) {
	size := s.batchBytes()
	s.via = o
	s.oversized = size > sizes.usual
	s.alone = size > sizes.large

	o.mu.RLock()
	large := o.limits.alwaysLarge()
	replaced := large && o.lowered.seen.Load()
	if o.mu.drained == nil && !s.oversized && !replaced {
		o.handOver(o.batches, s, large)
		o.mu.RUnlock()
		return
	}
	o.mu.RUnlock()

	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.queue = append(o.mu.queue, s)
	o.startDrainLocked()
}

func (o *sender) startDrainLocked() {
	if o.mu.drained == nil {
		o.mu.drained = make(chan struct{})
		go o.drain()
	}
}

// keepsRejected takes the result of a record of a large batch, and reports whether it will be sent again.
func (o *sender) keepsRejected(s *inFlightRecord, err error) bool {
	s.inLargeBatch = false
	if !o.lowered.keep(s, err) {
		return false
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.startDrainLocked()
	return true
}

// fail completes a record without sending it.
func (o *sender) fail(s *inFlightRecord, err error) {
	s.via = o
	o.finish(&s.kafka, err)
}

func (o *sender) handOver(kafka *kgo.Client, s *inFlightRecord, large bool) {
	if err := s.withdrawn(); err != nil {
		o.finish(&s.kafka, err)
		return
	}

	ctx := context.Background()
	if large {
		s.inLargeBatch = true
		ctx = &o.lowered
	}
	kafka.Produce(ctx, &s.kafka, o.finish)
}

func (o *sender) drain() {
	current := o.batches // the only client that may hold records
	var budget largeBudget
	use := func(next *kgo.Client) {
		if next != current {
			_ = current.Flush(context.Background()) // closing the client completes every record
			current = next
			budget.held = 0
		}
	}

	for {
		queue, ended := o.takeQueue(current == o.batches)
		if ended {
			return
		}
		if len(queue) == 0 {
			use(o.batches)
		}

		for len(queue) > 0 || o.lowered.isDue() {
			if o.lowered.isDue() {
				use(o.batches)
				queue = append(o.takeRejected(), queue...)
				continue
			}

			s := queue[0]
			queue = queue[1:]
			if o.lowered.resent {
				s.oversized = s.batchBytes() > int(o.limits.modestOf(s.kafka.Topic))
				s.alone = true
			}

			alone := s.oversized && s.alone // s may be recycled once it is handed over
			size := s.size
			next, err := o.clientFor(s, current)
			if err != nil {
				o.finish(&s.kafka, err)
				continue
			}

			use(next)
			if o.lowered.isDue() { // the flush has shown it
				queue = slices.Insert(queue, 0, s)
				continue
			}

			large := !alone && !o.lowered.resent && (next != o.batches || o.limits.alwaysLarge())
			o.handOver(next, s, large)
			if alone {
				use(o.batches)
			} else if next != o.batches && budget.add(size) {
				began := time.Now()
				_ = next.Flush(context.Background())
				budget.flushed(time.Since(began))
			}
		}
		_ = current.Flush(canceledCtx) // these have waited already: do not linger
	}
}

// takeRejected returns the records that go before all queued ones. The second client has been flushed.
func (o *sender) takeRejected() []*inFlightRecord {
	_ = o.batches.Flush(context.Background()) // closing the client completes every record

	again, overtaken := o.lowered.take()
	for _, s := range overtaken {
		o.finish(&s.kafka, kerr.MessageTooLarge)
	}
	return again
}

// takeQueue empties the queue. If it is empty already and mayEnd is set, it ends the drain.
func (o *sender) takeQueue(mayEnd bool) (queue []*inFlightRecord, ended bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	queue = o.mu.queue
	o.mu.queue = nil

	ended = mayEnd && len(queue) == 0 && !o.lowered.isDue()
	if ended {
		close(o.mu.drained)
		o.mu.drained = nil
	}
	return queue, ended
}

// clientFor lets a small record follow large ones in their client, since each change costs a round trip.
func (o *sender) clientFor(s *inFlightRecord, current *kgo.Client) (_ *kgo.Client, err error) {
	modest := !s.oversized && o.lowered.resent && o.limits.alwaysLarge()
	switch {
	case modest:
	case !s.oversized && s.alone:
		return o.batches, nil
	case !s.oversized:
		return current, nil
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx.Err() != nil {
		return nil, ErrClosed
	}

	kafka := &o.mu.large
	limit := kgo.ProducerBatchMaxBytesFn(o.limits.largeOf)
	switch {
	case modest:
		kafka = &o.mu.modest
		limit = kgo.ProducerBatchMaxBytesFn(o.limits.modestOf)
	case s.alone:
		kafka = &o.mu.single
		limit = kgo.ProducerBatchMaxBytes(min(maxRecordBytes, o.batches.OptValue(kgo.BrokerMaxWriteBytes).(int32)))
	}
	if *kafka == nil {
		*kafka, err = kgo.NewClient(slices.Concat(o.options, []kgo.Opt{limit, kgo.ProducerLinger(0)})...)
	}
	return *kafka, err
}

// clients returns the clients that exist.
func (o *sender) clients() []*kgo.Client {
	o.mu.RLock()
	defer o.mu.RUnlock()
	all := []*kgo.Client{o.batches, o.mu.large, o.mu.single, o.mu.modest}
	return slices.DeleteFunc(all, func(kafka *kgo.Client) bool { return kafka == nil })
}

// flush returns when the sender holds no record, or when ctx ends.
func (o *sender) flush(ctx context.Context) {
	o.awaitDrain(ctx)
	_ = o.batches.Flush(ctx) // its only error is that of ctx
}

func (o *sender) awaitDrain(ctx context.Context) {
	o.mu.RLock()
	drained := o.mu.drained
	o.mu.RUnlock()
	if drained == nil {
		return
	}

	select {
	case <-drained:
	case <-ctx.Done():
	}
}

// close fails the queued records. The caller has canceled ctx.
func (o *sender) close() {
	for _, kafka := range o.clients() {
		kafka.Close()
	}
	o.awaitDrain(context.Background())
	o.flusher.Wait()
}
