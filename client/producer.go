package client

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Producer sends records. It is safe for concurrent use. It goes on after a topic is deleted
// and recreated, unless it is transactional, or insists on idempotence and the topic has fewer partitions.
type Producer struct {
	config *producerConfig

	// A record passes a limiter, pending, topics and a sender, and its result goes to callbacks.
	limiter     *queueLimiter // of asynchronous records
	syncLimiter *queueLimiter // of the records of SendSync, which do not wait behind those
	pending     *pendingRecords
	topics      *topicGate
	senders     []*sender // a second one serves the topics that rule out optional idempotence
	callbacks   *callbackQueue

	kafka      *kgo.Client // of the first sender
	shrunk     shrinkCheck
	probe      *brokerProbe
	watchdog   watchdog // runs only for a command
	unreported unreportedFailures

	scala    bool          // the partitioner wants hash codes
	custom   bool          // the partitioner reads the Record
	lingers  bool          // kgo holds batches back until dispatch
	delivery time.Duration // 0: no delivery timeout
	// expires is set if SendAsync cannot leave the delivery timeout to kgo, which checks it only
	// between requests, and never for an idempotent batch without a response.
	expires bool

	unsent      atomic.Int64 // records queued since the last dispatch
	unsentBytes atomic.Int64 // likewise, counted only in transactions
	counts      struct{ dropped, waited, late atomic.Int64 }

	transaction atomic.Pointer[transaction] // the latest; nil before the first Begin
	failure     atomic.Pointer[error]       // of the first record that failed since Begin

	ctx      context.Context // canceled when Close stops sending
	end      context.CancelFunc
	shutdown sync.Once
}

// ProducerStats holds a producer's counters since its creation.
type ProducerStats struct {
	Queued      int   // records currently queued or in flight
	QueuedBytes int   // of their keys, values and headers
	Sent        int64 // acknowledged, or written when acks is 0
	Failed      int64 // accepted and later failed, or rejected by a synchronous call
	Waited      int64 // calls that found the queue full and waited
	Dropped     int64 // records dropped because the queue was full, including Late
	Late        int64 // records dropped after the WhenFull timeout
}

// NewProducer creates a producer, which connects when the first record is sent. Its
// errors wrap ErrOption. The caller must call Close.
func NewProducer(opts ...ProducerOption) (*Producer, error) {
	c := defaultProducerConfig()
	for _, o := range opts {
		o.producer(c)
	}
	if c.logger == nil {
		c.logger = slog.Default()
	}
	c.applyProperties()
	if err := errors.Join(append(c.errs, c.check()...)...); err != nil {
		return nil, err
	}

	p := &Producer{config: c}
	p.ctx, p.end = context.WithCancel(context.Background())
	p.limiter = newQueueLimiter(c.queueRecords, c.queueBytes, p.ctx.Done())
	p.syncLimiter = newQueueLimiter(c.queueRecords, c.queueBytes, p.ctx.Done())
	p.addCommandHooks()

	limits := newBatchLimits(p.ctx, c)
	for _, idempotent := range c.idempotenceChoices() {
		s, err := newSender(p.ctx, c, idempotent, limits, p.finish)
		if err != nil {
			p.closeSenders()
			return nil, err
		}
		p.senders = append(p.senders, s)
	}
	p.kafka = p.senders[0].batches
	limits.kafka = p.kafka
	p.probe = newBrokerProbe(p.kafka)
	p.shrunk.newSpare = func() (*sender, error) { return newSender(p.ctx, c, true, limits, p.finish) }

	// Native may have changed these settings.
	p.delivery = p.kafka.OptValue(kgo.RecordDeliveryTimeout).(time.Duration)
	p.lingers = p.kafka.OptValue(kgo.ProducerLinger).(time.Duration) > 0 || p.kafka.OptValue(kgo.ManualFlushing).(bool)
	p.expires = c.delivery > 0 || (p.senders[0].idempotent && c.command == nil && !c.limitsUnknownOutcomes())
	b, isBuiltin := c.partitioner.(builtin)
	p.custom = !isBuiltin
	_, p.scala = b.native.(scalaPartitioner)

	p.topics = newTopicGate(c, p.senders, limits, p.delivery)
	if p.lingers { // stop lingering when a queue is full
		p.limiter.full = p.dispatch
		p.syncLimiter.full = p.dispatch
	}
	p.callbacks = newCallbackQueue(c, p.limiter)
	p.limiter.exempt = p.callbacks.isCaller
	p.pending = &pendingRecords{timeout: p.delivery, report: p.report}
	if c.failoverTimeout > 0 && p.senders[0].idempotent {
		p.pending.stalled = func() { p.probe.start(p.ctx, 0) }
	}

	go p.callbacks.run()
	if c.command != nil {
		p.watchdog.running.Go(func() { p.watchdog.run(p.ctx) })
	}
	if c.command != nil && c.command.ConnectsEarly {
		p.watchdog.running.Go(func() { p.topics.prepare(p.ctx, c.command.Topic) })
	}
	return p, nil
}

func (p *Producer) addCommandHooks() {
	c := p.config
	if c.command == nil {
		return
	}

	p.watchdog = watchdog{producer: p, policy: c.command}
	c.native = append(c.native, kgo.WithHooks(&p.watchdog))
	if c.command.LargeBatches {
		c.native = append(c.native, kgo.WithHooks(newSendWindow(p.limiter, c.queueBytes)))
	}
}

// canceledCtx is an already canceled context.
var canceledCtx = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// dispatch sends all lingering batches without waiting for them.
func (p *Producer) dispatch() {
	for _, s := range p.senders {
		s.dispatch()
	}
	if spare := p.shrunk.spare.Load(); spare != nil {
		spare.dispatch()
	}
}

// sendUntil keeps batches from lingering until done is closed or ctx ends.
func (p *Producer) sendUntil(ctx context.Context, done <-chan struct{}) error {
	const maxPause = 100 * time.Millisecond
	for pause := time.Millisecond; !isClosed(done); pause = min(2*pause, maxPause) {
		if err := ctx.Err(); err != nil {
			return err
		}
		var again <-chan time.Time
		if p.lingers {
			// One dispatch would miss the records that still wait for their topic's metadata.
			p.dispatch()
			again = time.After(pause)
		}
		select {
		case <-done:
		case <-ctx.Done():
		case <-again:
		}
	}
	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Flush sends the records that were accepted before it, and waits until they have completed
// and their callbacks have returned, or ctx ends. Called from a callback, it does not wait
// for other callbacks.
//
// If records have failed with neither a callback nor OnFailed to report them, the next
// Flush or Close returns a *SendError with the first of those: at most 1,000, or about 1 MiB.
func (p *Producer) Flush(ctx context.Context) error {
	return p.unreported.addTo(p.flush(ctx))
}

func (p *Producer) flush(ctx context.Context) error {
	if err := p.sendUntil(ctx, p.pending.barrier()); err != nil {
		return err
	}
	return p.callbacks.wait(ctx)
}

// Close rejects new records, sends the queued ones and waits for them to complete. If
// ctx ends first, the rest fail with ErrClosed and Close returns the error of ctx. It also
// returns unreported failures, as Flush does. A commit or an abort that is still running gets five seconds.
//
// Every record is reported before Close returns, even after ctx has ended. There are two
// exceptions: a callback that calls Close precedes the remaining callbacks, and once ctx has
// ended, Close gives up on a callback that blocks for five seconds.
func (p *Producer) Close(ctx context.Context) error {
	p.pending.close()
	err := p.flush(ctx)

	grace, cancel := context.WithTimeout(ctx, endingGrace)
	defer cancel()
	p.transaction.Load().wait(grace)

	p.shutdown.Do(func() {
		p.closeSenders()
		p.transaction.Load().wait(context.Background())
		p.watchdog.running.Wait()
		_ = p.topics.drained(context.Background()) // the rest is handed to a closed client
		<-p.pending.barrier()
		p.pending.stopTimer()
		p.probe.running.Wait()
		p.callbacks.close()
	})

	if stuck := p.callbacks.waitForExit(); stuck != nil {
		err = errors.Join(err, stuck)
	}
	return p.unreported.addTo(err)
}

func (p *Producer) closeSenders() {
	p.end()
	for _, s := range p.senders {
		s.close()
	}

	p.shrunk.running.Wait() // a check may be creating the spare
	if spare := p.shrunk.spare.Load(); spare != nil {
		spare.close()
	}
}

// Stats returns the counters.
func (p *Producer) Stats() ProducerStats {
	stats := ProducerStats{Waited: p.counts.waited.Load(), Dropped: p.counts.dropped.Load(), Late: p.counts.late.Load()}
	stats.Sent, stats.Failed = p.pending.counts()
	for _, q := range []*queueLimiter{p.limiter, p.syncLimiter} {
		records, bytes := q.used()
		stats.Queued += records
		stats.QueuedBytes += bytes
	}
	return stats
}
