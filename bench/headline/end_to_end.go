//go:build linux

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// endToEnd sends a record of 1 KiB at each interval, and times it from its send until a consumer has received it.
type endToEnd struct {
	partitions int
	interval   time.Duration
}

func (e endToEnd) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, e.partitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)

	consumer := t.client(kgo.ConsumeTopics(t.name), kgo.FetchMaxWait(500*time.Millisecond))
	if err := consume(ctx, consumer, e.partitions, func(*kgo.Record) {}); err != nil {
		return nil, err
	}

	awaitIdleMachine(10 * time.Second) // a JVM goes on compiling what earlier rounds have run
	return timeDeliveries(ctx, s, t.admin, []*kgo.Client{consumer}, e.interval, d, func(i int) *kgo.Record {
		return &kgo.Record{Partition: int32(i % e.partitions), Value: event(i)}
	})
}

// timeDeliveries sends a record at each interval, with the time as its key, until each consumer has received all.
func timeDeliveries(ctx context.Context, s *system, producer *kgo.Client, consumers []*kgo.Client,
	interval, d time.Duration, next func(i int) *kgo.Record) (sample, error) {
	receiving, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	records, began := max(int(d/interval), 1), time.Now()
	took, errs := make([][]float64, len(consumers)), make([]error, len(consumers))
	for i, c := range consumers {
		running.Go(func() {
			errs[i] = consume(receiving, c, records, func(r *kgo.Record) {
				sent := time.Duration(binary.BigEndian.Uint64(r.Key))
				took[i] = append(took[i], milliseconds(time.Since(began)-sent))
			})
		})
	}
	got, err := steadyLoad(ctx, s, producer, interval, time.Duration(records)*interval, func(i int) *kgo.Record {
		r := next(i)
		r.Key = binary.BigEndian.AppendUint64(nil, uint64(time.Since(began)))
		return r
	})
	if err != nil {
		stop()
	}
	running.Wait()
	if err = cmp.Or(err, cmp.Or(errs...)); err != nil {
		return nil, err
	}
	got.setLatencies(slices.Concat(took...))
	return got, nil
}

// consume passes records to each until there were at least n.
func consume(ctx context.Context, c *kgo.Client, n int, each func(*kgo.Record)) error {
	for n > 0 {
		fetches := c.PollFetches(ctx)
		var rejoining *kgo.ErrGroupSession // as while Kafka creates its offsets topic; the client retries
		if err := fetches.Err(); err != nil && !errors.As(err, &rejoining) {
			return err
		}
		fetches.EachRecord(each)
		n -= fetches.NumRecords()
	}
	return nil
}
