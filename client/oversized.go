package client

import (
	"context"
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

// oversized sends a record that exceeds batch.size in a batch of its own, as
// Kafka's producer does. kgo rejects such a record, so it goes through a second
// client, after the earlier records have completed and before the later ones start.
//
// One goroutine runs drain while the queue is not empty; Producer.Close waits for it.
type oversized struct {
	batches *kgo.Client
	limit   int // of the batches of that client
	options []kgo.Opt
	ctx     context.Context // canceled when Close gives up

	mu struct {
		sync.RWMutex
		queue   []queuedRecord
		drained chan struct{} // closed when drain ends; nil while it does not run
		single  *kgo.Client   // nil until a record needs it
	}
}

type queuedRecord struct {
	record  *kgo.Record
	promise func(*kgo.Record, error)
}

func (o *oversized) exceeds(r *kgo.Record) bool {
	return inFlightOf(r).size+batchOverhead+headerOverhead*len(r.Headers) > o.limit
}

// produce is kgo's Produce for a record of any size. It does not block.
func (o *oversized) produce(r *kgo.Record, promise func(*kgo.Record, error)) {
	o.mu.RLock()
	if o.mu.drained == nil && !o.exceeds(r) {
		o.batches.Produce(inFlightOf(r).Context, r, promise)
		o.mu.RUnlock()
		return
	}
	o.mu.RUnlock()
	inFlightOf(r).reuse = false // the second client may not know the topic yet
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.queue = append(o.mu.queue, queuedRecord{r, promise})
	if o.mu.drained == nil {
		o.mu.drained = make(chan struct{})
		go o.drain()
	}
}

// produceSync is kgo's ProduceSync for records of any size.
func (o *oversized) produceSync(ctx context.Context, records []*kgo.Record) kgo.ProduceResults {
	_ = o.wait(ctx) // if ctx has ended, the records fail with its error
	var results kgo.ProduceResults
	for {
		i := slices.IndexFunc(records, o.exceeds)
		if i < 0 {
			return append(results, o.batches.ProduceSync(ctx, records...)...)
		}
		results = append(results, o.batches.ProduceSync(ctx, records[:i]...)...)
		done := make(chan kgo.ProduceResult, 1)
		o.produce(records[i], func(r *kgo.Record, err error) { done <- kgo.ProduceResult{Record: r, Err: err} })
		results, records = append(results, <-done), records[i+1:]
	}
}

func (o *oversized) drain() {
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
		for _, q := range queue {
			if o.exceeds(q.record) {
				q.promise(q.record, o.sendAlone(q.record))
			} else {
				o.batches.Produce(inFlightOf(q.record).Context, q.record, q.promise)
			}
		}
		_ = o.batches.Flush(canceledCtx) // these have waited already: do not linger
	}
}

func (o *oversized) sendAlone(r *kgo.Record) error {
	_ = o.batches.Flush(context.Background()) // closing the client completes every record
	single, err := o.client()
	if err != nil {
		return err
	}
	return single.ProduceSync(inFlightOf(r).Context, r).FirstErr()
}

func (o *oversized) client() (_ *kgo.Client, err error) {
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

// wait returns when the queue is empty, or with ctx's error.
func (o *oversized) wait(ctx context.Context) error {
	o.mu.RLock()
	drained := o.mu.drained
	o.mu.RUnlock()
	if drained == nil {
		return nil
	}
	select {
	case <-drained:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// close fails the queued records. The caller has canceled ctx and closed the first
// client.
func (o *oversized) close() {
	o.mu.Lock()
	single := o.mu.single
	o.mu.single = nil
	o.mu.Unlock()
	if single != nil {
		single.Close()
	}
	_ = o.wait(context.Background())
}
