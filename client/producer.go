package client

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Producer sends records. It is safe for concurrent use. It goes on after a topic is deleted
// and recreated, unless it is transactional, or idempotent and the topic has fewer partitions.
//
// mu guards closed. It is read-locked while a record is submitted, so that none is
// submitted after Close has started to flush.
type Producer struct {
	config    *producerConfig
	kafka     *kgo.Client
	oversized *oversized // every record reaches kafka through it
	limiter   *queueLimiter
	topics    *topicGate
	shrunk    shrinkCheck
	scala     bool // the partitioner wants hash codes

	unsent      atomic.Int64 // records queued since the last dispatch
	unsentBytes atomic.Int64 // likewise, counted only with batchLimits
	counts      struct{ dropped, waited, late atomic.Int64 }

	failure atomic.Pointer[error] // of the first record that failed since Begin

	finished func(*kgo.Record, error) // finish, bound once to avoid an allocation per record

	ctx context.Context // canceled when Close gives up
	end context.CancelFunc

	mu     sync.RWMutex
	closed bool
}

// ProducerStats holds a producer's counters since its creation.
type ProducerStats struct {
	Queued      int   // records currently queued or in flight
	QueuedBytes int   // of their keys and values
	Sent        int64 // acknowledged, or written when acks is 0
	Failed      int64 // accepted and later failed
	Waited      int64 // calls that found the queue full and waited
	Dropped     int64 // records dropped because the queue was full, including Late
	Late        int64 // records dropped after the WhenFull timeout
}

// NewProducer creates a producer, which connects when the first record is sent. Its
// errors wrap ErrOption.
func NewProducer(opts ...ProducerOption) (*Producer, error) {
	c := defaultProducerConfig()
	for _, o := range opts {
		o.producer(c)
	}
	if c.logger == nil {
		c.logger = slog.New(slog.DiscardHandler)
	}
	c.applyProperties()
	if err := errors.Join(append(c.errs, c.check()...)...); err != nil {
		return nil, err
	}
	options := c.kafkaOptions()
	var limits *batchLimits
	if c.transactionalID != "" {
		limits = &batchLimits{configured: c.batchLimit()}
		options = append(options, kgo.ProducerBatchMaxBytesFn(limits.of))
	}
	options = append(options, c.native...)
	options = append(options, c.secure.options...)
	clock := &deliveryClock{}
	options = append(options, kgo.WithHooks(clock))
	kafka, err := c.secure.newClient(options)
	if err != nil {
		return nil, err
	}
	clock.off = kafka.OptValue(kgo.StreamingCompression).(bool)
	p := &Producer{config: c, kafka: kafka, limiter: &queueLimiter{maxRecords: c.queueRecords, maxBytes: c.queueBytes}, topics: newTopicGate(kafka, limits)}
	p.finished = p.finish
	if c.batchTime > 0 {
		p.limiter.full = p.dispatch // stop lingering when the queue is full
	}
	p.ctx, p.end = context.WithCancel(context.Background())
	p.oversized = &oversized{batches: kafka, limit: int(kafka.OptValue(kgo.ProducerBatchMaxBytes).(int32)), options: options, ctx: p.ctx}
	if transactional, _ := kafka.OptValues(kgo.TransactionalID)[1].(bool); transactional {
		p.oversized.limit = math.MaxInt // a second client would fence the first
	}
	if b, ok := c.partitioner.(builtin); ok {
		_, p.scala = b.native.(scalaPartitioner)
	}
	return p, nil
}

func (c *producerConfig) check() (errs []error) {
	if len(BootstrapAddresses(c.brokers...)) == 0 {
		errs = append(errs, badOption("no brokers configured; set bootstrap.servers or metadata.broker.list"))
	}
	if c.partitioner == nil || c.keys == nil || c.values == nil {
		errs = append(errs, badOption("a partitioner or serializer is nil"))
	}
	if c.queueRecords < 1 || c.queueBytes < 1 || c.batchBytes < 0 || c.batchRecords < 0 || c.retries < 0 || c.timeout <= 0 {
		errs = append(errs, badOption("queue sizes and the request timeout must be positive; batch sizes and retries must not be negative"))
	}
	if c.idempotent && c.acks != AllAcks {
		errs = append(errs, badOption("an idempotent producer needs acks of all replicas"))
	}
	return errs
}

// maxRetries keeps (retries+1) times the request timeout from overflowing.
const maxRetries = 1 << 20

func (c *producerConfig) batchLimit() int32 {
	return int32(min(max(c.batchBytes, minBatchBytes), 1<<30))
}

func (c *producerConfig) kafkaOptions() []kgo.Opt {
	delivery := c.delivery
	if delivery <= 0 && c.retries < maxRetries {
		delivery = time.Duration(c.retries+1)*(c.timeout+max(c.backoff, time.Second)) + c.batchTime
	}
	inFlight := c.inFlight
	if inFlight <= 0 {
		inFlight = 1 // preserves order across retries
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(BootstrapAddresses(c.brokers...)...), kgo.ClientID(c.clientID), kgo.AllowAutoTopicCreation(),
		kgo.RecordPartitioner(nativePartitioner(c.partitioner)),
		kgo.RecordRetries(c.retries), kgo.UnknownTopicRetries(c.retries), kgo.RequestRetries(c.retries),
		kgo.RetryBackoffFn(func(int) time.Duration { return c.backoff }),
		kgo.ProduceRequestTimeout(c.timeout), kgo.RecordDeliveryTimeout(delivery),
		kgo.MetadataMinAge(max(min(c.backoff, c.metadataAge/2), 10*time.Millisecond)), kgo.MetadataMaxAge(c.metadataAge),
		// queueLimiter enforces the limits; kgo's would block Send beyond its timeout.
		kgo.MaxBufferedRecords(1 << 30),
		kgo.ProducerBatchMaxBytes(c.batchLimit()),
		kgo.ProducerLinger(c.batchTime), kgo.DisableClientMetrics(),
	}
	if len(c.compression) > 0 {
		opts = append(opts, kgo.ProducerBatchCompression(c.compression...))
	} else {
		opts = append(opts, kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	switch c.acks {
	case NoAcks:
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()))
	case LeaderAck:
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()))
	default:
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()))
	}
	if c.transactionalID == "" { // a transaction must not commit what the old topic has lost
		opts = append(opts, byTopicName())
	}
	opts = append(opts, c.transactionOptions()...)
	if !c.idempotent {
		opts = append(opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(inFlight))
	}
	return opts
}

// inFlightRecord is the state of an accepted record. It is also the kgo record's
// context, through which the partitioner finds the Record.
type inFlightRecord struct {
	context.Context
	record *Record
	kafka  kgo.Record
	hash   int32 // of the key, for ScalaHash
	dated  bool  // the caller has set the timestamp
	size   int
	done   func(Result)
	// reuse is true if nothing references it after its promise has run. While kgo does not
	// know the topic, one of its goroutines reads the record's context.
	reuse bool
}

func inFlightOf(k *kgo.Record) *inFlightRecord { return k.Context.(*inFlightRecord) }

// serialized is a record's serialized form, computed before it is queued.
type serialized struct {
	key, value []byte
	hash       int32 // of the key, for ScalaHash
	size       int   // of key, value and headers
}

func (p *Producer) serialize(r *Record) (b serialized, err error) {
	if r.Key != nil {
		if b.key, err = p.config.keys.Serialize(r.Topic, r.Key); err != nil {
			return b, err
		}
	}
	if r.Value != nil {
		if b.value, err = p.config.values.Serialize(r.Topic, r.Value); err != nil {
			return b, err
		}
	}
	if p.scala && r.Partition == nil && keyed(r) {
		key := r.PartitionKey
		if key == nil {
			key = r.Key
		}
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
func (s *inFlightRecord) fill(ctx context.Context, r *Record, b *serialized, done func(Result)) {
	s.Context, s.record, s.done, s.hash, s.size = ctx, r, done, b.hash, b.size
	s.kafka.Context, s.kafka.Topic, s.kafka.Timestamp, s.kafka.Key, s.kafka.Value = s, r.Topic, r.Timestamp, b.key, b.value
	s.dated = !r.Timestamp.IsZero()
	if len(r.Headers) > 0 {
		headers := make([]kgo.RecordHeader, len(r.Headers))
		for i, h := range r.Headers {
			headers[i] = kgo.RecordHeader(h)
		}
		s.kafka.Headers = headers
	}
}

func (s *inFlightRecord) result(err error) Result {
	r := Result{Record: s.record, Partition: -1, Offset: -1, Err: err}
	if err == nil {
		r.Partition, r.Offset = s.kafka.Partition, s.kafka.Offset
	}
	return r
}

// Send sends records according to the producer's mode: like SendSync with Sync, and
// like SendAsync without a callback with Async. The error is a *SendError with the
// records that were not accepted or not acknowledged.
func (p *Producer) Send(ctx context.Context, records ...*Record) error {
	if p.config.mode == Sync {
		_, err := p.SendSync(ctx, records...)
		return err
	}
	var failed []Result
	for _, r := range records {
		if err := p.SendAsync(ctx, r, nil); err != nil {
			failed = append(failed, Result{r, -1, -1, err})
		}
	}
	if failed != nil {
		return &SendError{failed}
	}
	return nil
}

// SendSync sends records, bypassing the queue, and waits until each is acknowledged or
// has failed permanently. It returns the results in the order of records, and a
// *SendError if any failed.
func (p *Producer) SendSync(ctx context.Context, records ...*Record) ([]Result, error) {
	results := make([]Result, len(records))
	list := make([]*kgo.Record, 0, len(records))
	place := make(map[*kgo.Record]int, len(records))
	p.mu.RLock()
	closed := p.closed
	p.mu.RUnlock()
	for i, r := range records {
		if closed {
			results[i] = Result{r, -1, -1, ErrClosed}
			continue
		}
		b, err := p.serialize(r)
		if err != nil {
			results[i] = Result{r, -1, -1, err}
			continue
		}
		s := new(inFlightRecord)
		s.fill(ctx, r, &b, nil)
		p.topics.wait(ctx, r.Topic)
		place[&s.kafka] = i
		list = append(list, &s.kafka)
	}
	for _, done := range p.oversized.produceSync(ctx, list) {
		p.noteFailure(done.Err)
		p.checkPartition(done.Record, done.Err)
		results[place[done.Record]] = inFlightOf(done.Record).result(translateError(done.Err))
	}
	var failed []Result
	for _, r := range results {
		if r.Err != nil {
			failed = append(failed, r)
		}
	}
	p.limiter.count(len(records)-len(failed), len(failed))
	if failed != nil {
		return results, &SendError{failed}
	}
	return results, nil
}

// translateError maps kgo's errors to this package's.
func translateError(err error) error {
	if errors.Is(err, kgo.ErrClientClosed) {
		return ErrClosed
	}
	return err
}

// SendAsync queues a record. done, which may be nil, is called once with the result on
// another goroutine. Callbacks do not overlap, and no other record completes while one
// runs. If SendAsync returns an error (ErrQueueFull, ErrSerialize, ErrClosed or that
// of ctx), the record was not accepted. Canceling ctx also fails the record if it has
// not been sent yet.
func (p *Producer) SendAsync(ctx context.Context, r *Record, done func(Result)) error {
	b, err := p.serialize(r)
	if err != nil {
		return err
	}
	s, waited, err := p.limiter.acquire(ctx, b.size, p.config.queueWait)
	if waited {
		p.counts.waited.Add(1)
	}
	if err != nil {
		if errors.Is(err, ErrQueueFull) {
			p.counts.dropped.Add(1)
			if waited {
				p.counts.late.Add(1)
			}
			if p.config.dropped != nil {
				p.config.dropped(r)
			}
		}
		return err
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.closed {
		p.limiter.release(b.size)
		return ErrClosed
	}
	if s == nil {
		s = new(inFlightRecord)
	}
	s.fill(ctx, r, &b, done)
	if ready, acked := p.topics.isReady(r.Topic); ready {
		s.reuse = acked
		p.oversized.produce(&s.kafka, p.finished)
	} else {
		p.topics.whenReady(p.ctx, r.Topic, func() { p.oversized.produce(&s.kafka, p.finished) })
	}
	if n := int64(p.config.batchRecords); n > 0 && p.config.batchTime > 0 && p.unsent.Add(1) >= n {
		p.unsent.Store(0)
		p.dispatch()
	}
	if l := p.topics.limits; l != nil && p.config.batchTime > 0 && p.unsentBytes.Add(int64(b.size)) >= int64(l.configured) {
		p.unsentBytes.Store(0)
		p.dispatch()
	}
	return nil
}

// canceledCtx is an already canceled context.
var canceledCtx = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// dispatch sends all lingering batches without waiting for them.
func (p *Producer) dispatch() { _ = p.kafka.Flush(canceledCtx) }

func (p *Producer) finish(k *kgo.Record, err error) {
	p.noteFailure(err)
	p.checkPartition(k, err)
	s := inFlightOf(k)
	r, size, done := s.result(translateError(err)), s.size, s.done
	alone := p.oversized.exceeds(k) // then only the second client knows the topic
	if s.reuse && err == nil {
		*s = inFlightRecord{}
	} else {
		s = nil
	}
	p.limiter.complete(size, err == nil, s)
	switch {
	case done != nil:
		done(r)
	case err == nil:
	case p.config.failed != nil:
		p.config.failed(&SendError{[]Result{r}})
	default:
		p.config.logger.Error("failed to send record", "topic", r.Record.Topic, "err", r.Err)
	}
	if err == nil && s == nil && !alone {
		p.topics.markAcked(r.Record.Topic)
	}
}

func (p *Producer) checkPartition(k *kgo.Record, err error) {
	if err != nil && !p.config.idempotent && !p.oversized.exceeds(k) {
		p.shrunk.afterFailure(p.ctx, p.kafka, k.Topic, k.Partition)
	}
}

// Flush sends the queued records and waits until all have completed or ctx ends.
func (p *Producer) Flush(ctx context.Context) error {
	if err := p.topics.drained(ctx); err != nil {
		return err
	}
	if err := p.oversized.wait(ctx); err != nil {
		return err
	}
	return p.kafka.Flush(ctx)
}

// Close rejects new records, sends the queued ones and waits for them to complete. If
// ctx ends first, the rest fail with ErrClosed and Close returns the error of ctx.
func (p *Producer) Close(ctx context.Context) error {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	err := p.Flush(ctx)
	p.end()
	p.kafka.Close()
	_ = p.topics.drained(context.Background()) // the rest is handed to a closed client
	p.oversized.close()
	p.shrunk.running.Wait()
	return err
}

// Stats returns the counters.
func (p *Producer) Stats() ProducerStats {
	stats := p.limiter.stats()
	stats.Waited, stats.Dropped, stats.Late = p.counts.waited.Load(), p.counts.dropped.Load(), p.counts.late.Load()
	return stats
}
