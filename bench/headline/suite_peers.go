//go:build linux

package main

import (
	"cmp"
	"context"
	"runtime/debug"
	"slices"
	"sync"
	"time"
)

// queue is a new topic, stream or queue with a connected client.
type queue interface {
	// send publishes n messages and waits for their acknowledgement. Calls may overlap.
	send(ctx context.Context, n int) error
	// receive consumes the first n messages.
	receive(ctx context.Context, n int) error
	// close deletes the queue.
	close(ctx context.Context) error
}

type queueOptions struct {
	fsync bool // before the acknowledgement
	batch int
}

// prefetch is the number of messages that a consumer of NATS, RabbitMQ or ActiveMQ may have in flight.
const prefetch = 1000

// peerSuite compares the throughput and latency of one client across messaging systems.
var peerSuite = suite{
	systems: func(r *runner) []*system {
		byTopic := brokerOptions{properties: []string{"log.flush.visible.topics=none"}} // the workloads with fsync ask for it
		return []*system{r.kafkaSystem(barnabas, byTopic), r.kafkaSystem(kafka3, brokerOptions{}), r.kafkaSystem(kafka4, brokerOptions{}),
			r.nats(false, true), r.rabbitMQ(rabbitClassic), r.rabbitMQ(rabbitLog), r.activeMQ(false, true), r.floorSystem()}
	},
	workloads: []workload{
		{name: "single", title: "Single messages", round: queueOptions{batch: 1}.round, only: isBroker},
		{name: "batch", title: "Batches of 100", round: queueOptions{batch: 100}.round, only: isBroker},
		{name: "single-fsync", title: "Single, fsync", round: queueOptions{batch: 1, fsync: true}.round, only: isBroker},
		{name: "batch-fsync", title: "Batches, fsync", round: queueOptions{batch: 100, fsync: true}.round, only: isBroker},
		{name: "latency", length: 2, round: latency},
	},
}

func isBroker(s *system) bool { return s.name != floor }

// round publishes one batch at a time. Batches without fsync are then consumed.
func (o queueOptions) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	q, err := s.open(ctx, s, o)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, q)
	if err := q.send(ctx, o.batch); err != nil {
		return nil, err
	}
	sent := o.batch
	got, err := s.measure(func() (int, error) {
		return repeat(d, func() (int, error) {
			sent += o.batch
			return o.batch, q.send(ctx, o.batch)
		})
	})
	if err == nil && o.batch > 1 && !o.fsync {
		began := time.Now()
		err = q.receive(ctx, sent)
		got[consumeRate] = float64(sent) / time.Since(began).Seconds()
	}
	return got, err
}

func latency(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	q, err := s.open(ctx, s, queueOptions{batch: 1})
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, q)
	if _, err := ackLatency(ctx, s, q, d/20); err != nil {
		return nil, err
	}
	return ackLatency(ctx, s, q, d)
}

// ackLatency sends 1,000 messages per second, whether or not the earlier ones are
// acknowledged, and times each from its send to its acknowledgement.
func ackLatency(ctx context.Context, s *system, q queue, d time.Duration) (sample, error) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // the client's pauses are not the broker's
	n := max(1, int(d/time.Millisecond))
	took, errs := make([]float64, n), make([]error, n)
	got, err := s.measure(func() (int, error) {
		var sending sync.WaitGroup
		began := time.Now()
		for i := range n {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Millisecond)))
			sent := time.Now()
			sending.Go(func() {
				errs[i] = q.send(ctx, 1)
				took[i] = milliseconds(time.Since(sent))
			})
		}
		sending.Wait()
		return n, cmp.Or(errs...)
	})
	slices.Sort(took)
	got[p50], got[p99] = took[n/2], took[n*99/100]
	return got, err
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// addrFor is for systems where fsync is a setting of the server: their second server has it.
func (s *system) addrFor(o queueOptions) string {
	if o.fsync {
		return s.brokers[1].addr
	}
	return s.addr()
}
