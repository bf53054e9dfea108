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

// endToEnd sends a record of 1 KiB at each interval, and times it from its send until each consumer
// group has received it. A group has one member, which commits its offsets.
type endToEnd struct {
	groups   int
	interval time.Duration
}

func (e endToEnd) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	const partitions = 4 * clusterSize
	t, err := createTopic(ctx, s, partitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	consumers := make([]*kgo.Client, e.groups)
	for i := range consumers {
		consumers[i] = t.client(false, kgo.ConsumerGroup(newName()), kgo.ConsumeTopics(t.name),
			kgo.FetchMaxWait(500*time.Millisecond))
	}
	for _, c := range consumers { // a member that has each partition's first record has joined
		if err := consume(ctx, c, partitions, func(*kgo.Record) {}); err != nil {
			return nil, err
		}
	}
	awaitIdleMachine(10 * time.Second) // a JVM goes on compiling what earlier rounds have run
	receiving, stop := context.WithCancel(ctx)
	defer stop()
	var running sync.WaitGroup
	records, began := max(int(d/e.interval), 1), time.Now()
	took, errs := make([][]float64, e.groups), make([]error, e.groups)
	for i, c := range consumers {
		running.Go(func() {
			errs[i] = consume(receiving, c, records, func(r *kgo.Record) {
				sent := time.Duration(binary.BigEndian.Uint64(r.Key))
				took[i] = append(took[i], milliseconds(time.Since(began)-sent))
			})
		})
	}
	got, err := steadyLoad(ctx, s, t.admin, e.interval, after(time.Duration(records)*e.interval), func(i int) *kgo.Record {
		sent := binary.BigEndian.AppendUint64(nil, uint64(time.Since(began)))
		return &kgo.Record{Partition: int32(i % partitions), Key: sent, Value: event(i)}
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
