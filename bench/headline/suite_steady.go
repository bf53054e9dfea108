//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var clusterSystems = []string{barnabas, kafka3, kafka4}

var clusterProperties = []string{
	"min.insync.replicas=2", "log.retention.check.interval.ms=5000",
	"offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0",
}

// clusters returns three brokers of each system.
func clusters(roundTrip time.Duration) func(*runner) []*system {
	return func(r *runner) (all []*system) {
		o := brokerOptions{count: clusterSize, roundTrip: roundTrip, properties: clusterProperties}
		for _, name := range clusterSystems {
			all = append(all, r.kafkaSystem(name, o))
		}
		return append(all, r.previousRelease(o)...)
	}
}

// halfRateSuite is for a machine that Kafka saturates at the full rate. It runs only on request.
var halfRateSuite = suite{
	startup:   30 * time.Second,
	systems:   clusters(0),
	workloads: []workload{{name: "half-rate", budget: 460 * time.Second, length: 120, rounds: 1, jvmWarmUp: 2, round: sustainedEvery(2 * time.Millisecond)}},
}

// roundTripSuite measures one round trip through the relays. It runs only on request.
var roundTripSuite = suite{
	startup:   30 * time.Second,
	systems:   clusters(distance),
	workloads: []workload{{name: "round-trip", budget: 50 * time.Second, length: 10, rounds: 3, round: oneAtATime}},
}

func sustainedEvery(interval time.Duration) round {
	return func(ctx context.Context, s *system, d time.Duration) (sample, error) {
		return sustained(ctx, s, d, interval)
	}
}

// distance is the round-trip time of the relays between distant brokers.
const distance = 10 * time.Millisecond

// distanceSuite has one Kafka, because the round trips bound both alike.
var distanceSuite = suite{
	startup: 30 * time.Second,
	systems: clusters(distance),
	workloads: []workload{
		{name: "distance-10ms", budget: 40 * time.Second, length: 4, rounds: 3, jvmWarmUp: 3, only: onZooKeeper,
			round: trickle},
		{name: "distance-10ms-rate", budget: 40 * time.Second, length: 4, rounds: 3, jvmWarmUp: 1, only: onZooKeeper,
			round: producer{partitions: 1, batch: 1 << 19}.round},
	},
}

// sustained sends records of 20 kB to 48 partitions of small segments. Three quarters
// have retention, and the others are compacted.
func sustained(ctx context.Context, s *system, d, interval time.Duration) (_ sample, err error) {
	const expiring, compacted, size, keys = 36, 12, 20_000, 100
	const segments = "segment.bytes=8388608"
	first, err := createTopic(ctx, s, expiring, segments, "retention.bytes=8388608")
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, first)
	second, err := createTopic(ctx, s, compacted, segments, "cleanup.policy=compact")
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, second)
	value := eventBytes(size)
	awaitIdleMachine(10 * time.Second) // another system may still be compiling, or deleting its topics
	return steadyLoad(ctx, s, first.client(false), interval, after(d), func(i int) *kgo.Record {
		r := &kgo.Record{Partition: int32(i % (expiring + compacted)), Value: value}
		r.Key = binary.BigEndian.AppendUint64(nil, uint64(i/(expiring+compacted)%keys))
		if r.Partition >= expiring {
			r.Topic, r.Partition = second.name, r.Partition-expiring
		}
		return r
	})
}

// trickle sends 1,000 records of 1 KiB a second to one partition.
func trickle(ctx context.Context, s *system, d time.Duration) (sample, error) {
	return trickleEvery(ctx, s, d, time.Millisecond)
}

// oneAtATime is trickle at a rate at which no record waits for another.
func oneAtATime(ctx context.Context, s *system, d time.Duration) (sample, error) {
	return trickleEvery(ctx, s, d, 100*time.Millisecond)
}

func trickleEvery(ctx context.Context, s *system, d, interval time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	return steadyLoad(ctx, s, t.admin, interval, after(d), func(i int) *kgo.Record { return &kgo.Record{Value: event(i)} })
}

// catchUp is trickle while a follower restarts and fetches 100 MB per second of d from the
// same leader, until it is in sync.
func catchUp(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	live, err := createTopic(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, live)
	old, err := createTopic(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, old)
	follower := s.brokers[clusterSize-1]
	follower.stop(syscall.SIGTERM)
	if err := errors.Join(old.fill(ctx, backlog(d, 100)), follower.start(ctx)); err != nil {
		return nil, err
	}
	behind, caughtUp := context.WithCancelCause(ctx)
	go func() {
		caughtUp(await(ctx, func() error { time.Sleep(50 * time.Millisecond); return old.rebalance(ctx) }))
	}()
	began := time.Now()
	got, err := steadyLoad(ctx, s, live.admin, time.Millisecond, func(time.Duration) bool { return behind.Err() != nil }, func(i int) *kgo.Record { return &kgo.Record{Value: event(i)} })
	if err != nil {
		return nil, err
	}
	return sample{p99: got[p99], longest: got[longest], elapsed: milliseconds(time.Since(began))}, ctx.Err()
}

func after(d time.Duration) func(time.Duration) bool {
	return func(at time.Duration) bool { return at >= d }
}

// steadyLoad sends a record at each interval until it is over, and times each from its
// send to its acknowledgement.
func steadyLoad(ctx context.Context, s *system, c *kgo.Client, interval time.Duration, over func(time.Duration) bool, next func(i int) *kgo.Record) (sample, error) {
	var took []*float64
	busy, total := machineCPU()
	got, err := s.measure(func() (int, error) {
		ctx, fail := context.WithCancelCause(ctx)
		defer fail(nil)
		began := time.Now()
		for at := time.Duration(0); ctx.Err() == nil && (at == 0 || !over(at)); at += interval {
			time.Sleep(time.Until(began.Add(at)))
			ms, sent := new(float64), time.Now()
			c.Produce(ctx, next(len(took)), func(_ *kgo.Record, err error) {
				if *ms = milliseconds(time.Since(sent)); err != nil {
					fail(err)
				}
			})
			took = append(took, ms)
		}
		return len(took), errors.Join(c.Flush(ctx), context.Cause(ctx))
	})
	if err != nil {
		return nil, err
	}
	busyAfter, totalAfter := machineCPU()
	got[machinePerRecord] = (busyAfter - busy) * 1e6 / float64(len(took))
	got[idleShare] = 100 - 100*(busyAfter-busy)/math.Max(totalAfter-total, 0.01)
	all := make([]float64, len(took))
	for i, ms := range took {
		all[i] = *ms
		second := inSecond(i / int(time.Second/interval))
		got[second] = max(got[second], *ms)
	}
	got.setLatencies(all)
	return got, nil
}

// machineCPU returns the CPU seconds that the machine was busy, kernel threads included,
// and those that it had.
func machineCPU() (busy, total float64) {
	const idle, ioWait, steal, ticksPerSecond = 3, 4, 7, 100
	for i, text := range strings.Fields(field("/proc/stat", "cpu ")) {
		ticks, _ := strconv.ParseFloat(text, 64)
		if i < steal {
			total += ticks / ticksPerSecond
		}
		if i < steal && i != idle && i != ioWait {
			busy += ticks / ticksPerSecond
		}
	}
	return busy, total
}
