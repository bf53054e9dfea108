//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// queueSuite compares work queues. Every system fsyncs messages and acknowledgements, and
// each message is acknowledged by itself. It runs only if -run selects it.
var queueSuite = suite{
	systems: func(r *runner) []*system {
		o := brokerOptions{properties: []string{"log.flush.interval.messages=1", "offsets.topic.replication.factor=1", "share.coordinator.state.topic.num.partitions=1",
			"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"}}
		all := []*system{r.kafkaSystem(barnabas, o), r.kafkaSystem(kafka4, o), r.rabbitMQ(rabbitLog), r.activeMQ(false, true)}
		return append(all, r.previousRelease(o)...)
	},
	workloads: []workload{{name: "work-queue", length: 4, round: workQueue}},
}

// A worker consumes n messages and acknowledges each.
type worker func(ctx context.Context, n int) error

// workQueue publishes a prefetch of messages in batches of 100 and has them processed, in turns.
func workQueue(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	const batch = 100
	o := queueOptions{batch: batch, fsync: true}
	q, err := s.open(ctx, s, o)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, q)
	var work worker
	switch q := q.(type) {
	case kafkaQueue:
		work, err = q.shareWorker(ctx)
	case rabbitQueue:
		work, err = q.worker()
	case *stompQueue:
		other, failed := openActiveMQ(ctx, s, o)
		if failed != nil {
			return nil, failed
		}
		defer closeInto(ctx, &err, other)
		work, err = other.(*stompQueue).worker(q)
	}
	turn := func() (int, error) {
		for range prefetch / batch {
			if err := q.send(ctx, batch); err != nil {
				return 0, err
			}
		}
		return prefetch, work(ctx, prefetch)
	}
	if err == nil {
		_, err = turn() // includes joining
	}
	if err != nil {
		return nil, err
	}
	return s.measure(func() (int, error) { return repeat(d, turn) })
}

func (q kafkaQueue) shareWorker(ctx context.Context) (worker, error) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}}}
	response, err := request.RequestWith(ctx, q.admin)
	if err != nil {
		return nil, err
	}
	var unconfirmed atomic.Bool
	// Acknowledgements wait for the fetch in flight, hence the short wait.
	c := q.client(kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name), kgo.ShareMaxRecords(prefetch), kgo.FetchMaxWait(10*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { unconfirmed.CompareAndSwap(false, r.Error() != nil) }))
	return func(ctx context.Context, n int) error {
		for n > 0 && ctx.Err() == nil {
			for _, r := range c.PollFetches(ctx).Records() {
				r.Ack(kgo.AckAccept)
				n--
			}
		}
		if err := cmp.Or(c.FlushAcks(ctx), ctx.Err()); err != nil || !unconfirmed.Load() {
			return err
		}
		return errors.New("an acknowledgement failed")
	}, kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// worker does not wait for its acknowledgements: AMQP does not confirm them.
func (q rabbitQueue) worker() (worker, error) {
	deliveries, err := q.channel.Consume(q.name, "", false, false, false, false, nil)
	return func(_ context.Context, n int) error {
		for range n {
			delivery, ok := <-deliveries
			if !ok {
				return amqp.ErrClosed
			}
			if err := delivery.Ack(false); err != nil {
				return err
			}
		}
		return nil
	}, err
}

var stompAckID = regexp.MustCompile(`\nack:(.*)\n`)

// worker uses q's connection to consume what another one sends.
func (q *stompQueue) worker(from *stompQueue) (worker, error) {
	_, err := fmt.Fprintf(q.conn, "SUBSCRIBE\nid:s\ndestination:%s\nack:client-individual\nactivemq.prefetchSize:%d\n\n\x00", from.destination, prefetch)
	return func(_ context.Context, n int) error {
		for from.unread -= n; n > 0; n-- {
			frame, err := q.in.ReadSlice(0)
			id := stompAckID.FindSubmatch(frame)
			if id == nil {
				return errors.Join(err, fmt.Errorf("expected a MESSAGE frame, got %.300q", frame))
			}
			if fmt.Fprintf(q.out, "ACK\nid:%s\n", id[1]); n == 1 {
				fmt.Fprint(q.out, "receipt:r\n")
			}
			fmt.Fprint(q.out, "\n\x00")
		}
		if err := q.out.Flush(); err != nil {
			return err
		}
		return q.expect("RECEIPT")
	}, err
}
