package client

import (
	"context"
	"math"
	"slices"
	"sync"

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

// sender hands records to kgo. It sends a record that exceeds its topic's batches in a batch of
// its own, as Kafka's producer does. kgo rejects such a record, so it goes through a second
// client, after the earlier records have completed and before the later ones start.
//
// One goroutine runs drain while the queue is not empty; close waits for it.
type sender struct {
	batches    *kgo.Client
	idempotent bool
	options    []kgo.Opt
	finish     func(*kgo.Record, error) // called once for each record; it does not block
	ctx        context.Context          // canceled when Close stops sending

	mu struct {
		sync.RWMutex
		queue   []*inFlightRecord
		drained chan struct{} // closed when drain ends; nil while it does not run
		single  *kgo.Client   // nil until a record needs it
	}
}

func newSender(ctx context.Context, c *producerConfig, idempotent bool, limits *batchLimits, finish func(*kgo.Record, error)) (*sender, error) {
	clock := &deliveryClock{}
	options := append(c.kafkaOptions(idempotent), kgo.ProducerBatchMaxBytesFn(limits.of))
	dial := c.secure.dialOptions(c.dialTimeout, c.retriesWithoutLimit(idempotent))
	options = slices.Concat(options, c.native, c.secure.options, dial, []kgo.Opt{kgo.WithHooks(clock)})
	kafka, err := c.secure.newClient(options)
	if err != nil {
		return nil, err
	}
	clock.off = kafka.OptValue(kgo.StreamingCompression).(bool)
	return &sender{batches: kafka, idempotent: idempotent, options: options, finish: finish, ctx: ctx}, nil
}

// aloneAbove returns the size above which a record of the topic needs the second client.
func (o *sender) aloneAbove(topic string) int {
	if transactional, _ := o.batches.OptValues(kgo.TransactionalID)[1].(bool); transactional {
		return math.MaxInt // a second client would fence the first
	}
	limitOf := o.batches.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32)
	return int(limitOf(topic))
}

// produce is kgo's Produce for a record of any size. It does not block.
func (o *sender) produce(s *inFlightRecord, aloneAbove int) {
	s.via = o
	s.alone = s.size+batchOverhead+headerOverhead*len(s.kafka.Headers) > aloneAbove
	o.mu.RLock()
	if o.mu.drained == nil && !s.alone {
		o.handOver(s)
		o.mu.RUnlock()
		return
	}
	o.mu.RUnlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.queue = append(o.mu.queue, s)
	if o.mu.drained == nil {
		o.mu.drained = make(chan struct{})
		go o.drain()
	}
}

// fail completes a record without sending it.
func (o *sender) fail(s *inFlightRecord, err error) {
	s.via = o
	o.finish(&s.kafka, err)
}

func (o *sender) handOver(s *inFlightRecord) {
	if err := s.withdrawn(); err != nil {
		o.finish(&s.kafka, err)
		return
	}
	o.batches.Produce(context.Background(), &s.kafka, o.finish)
}

func (o *sender) drain() {
	for {
		o.mu.Lock()
		queue := o.mu.queue
		o.mu.queue = nil
		if len(queue) == 0 {
			close(o.mu.drained)
			o.mu.drained = nil
			o.mu.Unlock()
			return
		}
		o.mu.Unlock()
		for _, s := range queue {
			if s.alone {
				o.finish(&s.kafka, o.sendAlone(s))
			} else {
				o.handOver(s)
			}
		}
		_ = o.batches.Flush(canceledCtx) // these have waited already: do not linger
	}
}

func (o *sender) sendAlone(s *inFlightRecord) error {
	_ = o.batches.Flush(context.Background()) // closing the client completes every record
	if err := s.withdrawn(); err != nil {
		return err
	}
	single, err := o.client()
	if err != nil {
		return err
	}
	return single.ProduceSync(context.Background(), &s.kafka).FirstErr()
}

func (o *sender) client() (_ *kgo.Client, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ctx.Err() != nil {
		return nil, ErrClosed
	}
	if o.mu.single == nil {
		limit := min(maxRecordBytes, o.batches.OptValue(kgo.BrokerMaxWriteBytes).(int32))
		o.mu.single, err = kgo.NewClient(append(o.options, kgo.ProducerBatchMaxBytes(limit), kgo.ProducerLinger(0))...)
	}
	return o.mu.single, err
}

// close fails the queued records. The caller has canceled ctx.
func (o *sender) close() {
	o.batches.Close()
	o.mu.Lock()
	single, drained := o.mu.single, o.mu.drained
	o.mu.single = nil
	o.mu.Unlock()
	if single != nil {
		single.Close()
	}
	if drained != nil {
		<-drained
	}
}
