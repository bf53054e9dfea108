//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const clusterSize = 3

// clusterSuite compares clusters of three brokers, with three replicas. Each workload warms the JVMs
// for the next, so those that restart a broker come last.
var clusterSuite = suite{
	startup: 30 * time.Second,
	systems: clusters(0),
	workloads: []workload{
		{name: "trickle", budget: 60 * time.Second, length: 4, rounds: 3, jvmWarmUp: 8, round: trickle},
		{name: "sustained", budget: 320 * time.Second, length: 120, rounds: 1, jvmWarmUp: 1,
			round: sustainedEvery(time.Millisecond)},
		{name: "rf3-fsync", budget: 65 * time.Second, length: 6, rounds: 3, jvmWarmUp: 1,
			round: manyProducers{producers: 50, partitions: 100, configs: []string{"flush.messages=1"}}.round},
		{name: "rf3", title: "produce, RF 3, all three brokers", budget: 40 * time.Second, length: 2, only: onZooKeeper,
			round: producer{partitions: 4 * clusterSize}.round},
		// The measured rates leave Kafka a quarter of the machine, and are too low to warm it.
		{name: "warm-groups", budget: 100 * time.Second, length: 40, rounds: 1, jvmWarmUp: 1, only: isJVM,
			round: endToEnd{groups: 10, interval: 5 * time.Millisecond}.round},
		{name: "ten-groups", budget: 65 * time.Second, length: 8, rounds: 3,
			round: endToEnd{groups: 10, interval: 25 * time.Millisecond}.round},
		{name: "one-group", budget: 50 * time.Second, length: 8, rounds: 3,
			round: endToEnd{groups: 1, interval: 8 * time.Millisecond}.round},
		{name: "replay", budget: 30 * time.Second, length: 2, rounds: 3, only: onZooKeeper, round: coldReplay},
		// Kafka has no background fsyncs to wait for, so its round is shorter than that of quietSuite.
		{name: "quiet", budget: 140 * time.Second, length: 60, rounds: 1, only: isJVM,
			setup: time.Minute, round: quietPartitions},
		{name: "catch-up", budget: 80 * time.Second, length: 10, rounds: 1, round: catchUp},
		{name: "failover", budget: 90 * time.Second, rounds: 1, round: replaceNext(syscall.SIGKILL)},
		{name: "restart", budget: 40 * time.Second, rounds: clusterSize, only: onZooKeeper,
			round: replaceNext(syscall.SIGTERM)},
	},
}

func isJVM(s *system) bool       { return s.jvm }
func onZooKeeper(s *system) bool { return s.name != kafka4 }

// coldReplay measures the latency of a live topic alone, and while a consumer
// reads 100 MB/s from the disk of the same leader. For the floor, the harness reads
// the file itself.
func coldReplay(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	const megabytesPerSecond = 100
	live, err := s.open(ctx, s, queueOptions{batch: 1})
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, live)
	old, err := createTopic(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, old)
	records := backlog(d, megabytesPerSecond)
	if err := old.fill(ctx, records); err != nil {
		return nil, err
	}
	f, err := old.fetcher(false)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	segment := filepath.Join(old.name+"-0", "00000000000000000000.log")
	file, err := os.Open(filepath.Join(s.brokers[0].data(), segment))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	// beside paces read, which returns the number of records that it has read.
	beside := func(read func(offset int) (int, error)) (sample, error) {
		for _, p := range s.brokers {
			if err := evict(filepath.Join(p.data(), segment)); err != nil {
				return nil, err
			}
		}
		var reading sync.WaitGroup
		var readErr error
		began, readBefore := time.Now(), s.brokers[0].diskReadMB()
		reading.Go(func() {
			for offset, n := 0, 0; offset < records && readErr == nil; offset += n {
				time.Sleep(time.Until(began.Add(d * time.Duration(offset) / time.Duration(records))))
				n, readErr = read(offset)
			}
		})
		got, err := ackLatency(ctx, s, live, d)
		reading.Wait()
		seconds := time.Since(began).Seconds()
		return sample{p99: got[p99], replayRate: float64(records) * recordSize / 1e6 / seconds,
			diskRate: (s.brokers[0].diskReadMB() - readBefore) / seconds}, errors.Join(err, readErr)
	}
	buffer := make([]byte, 1<<20)
	direct, directErr := beside(func(int) (int, error) {
		n, err := file.Read(buffer)
		return n / recordSize, err
	})
	alone, aloneErr := beside(func(int) (int, error) { return records, nil })
	got, err := beside(func(offset int) (int, error) { return f.fetch(offset, 1<<20) })
	if err := errors.Join(directErr, aloneErr, err); err != nil {
		return nil, err
	}
	got[p99Alone], got[p99Floor] = alone[p99], direct[p99]
	return got, nil
}

func replaceNext(signal syscall.Signal) round {
	return func(ctx context.Context, s *system, d time.Duration) (sample, error) {
		return restartNext(ctx, s, d, signal)
	}
}

// restartNext is one step of a rolling restart: it shuts down the broker that has run
// longest, starts it, and moves its leadership back. The result is the longest wait
// for an acknowledgement on any partition. A killed broker stays down until its partitions
// have failed over.
func restartNext(ctx context.Context, s *system, d time.Duration, signal syscall.Signal) (_ sample, err error) {
	t, err := createTopic(ctx, s, clusterSize)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	active, stop := context.WithCancel(ctx)
	defer stop()
	var sending sync.WaitGroup
	longest, errs := make([]time.Duration, clusterSize), make([]error, clusterSize)
	for p := range int32(clusterSize) {
		c := t.client(false)
		send := func() error { return c.ProduceSync(ctx, &kgo.Record{Partition: p, Value: event(0)}).FirstErr() }
		errs[p] = send() // connects
		sending.Go(func() {
			for tick := time.Tick(5 * time.Millisecond); active.Err() == nil && errs[p] == nil; <-tick {
				began := time.Now()
				errs[p] = send()
				longest[p] = max(longest[p], time.Since(began))
			}
		})
	}
	broker := slices.MinFunc(s.brokers, func(a, b *process) int { return a.started.Compare(b.started) })
	broker.stop(signal)
	for p := int32(0); signal == syscall.SIGKILL && p < clusterSize && err == nil; p++ {
		err = t.admin.ProduceSync(ctx, &kgo.Record{Partition: p, Value: event(0)}).FirstErr()
	}
	if err = errors.Join(err, broker.start(ctx)); err == nil {
		err = await(ctx, func() error { return t.rebalance(ctx) })
	}
	time.Sleep(d) // the producers have yet to find the new leader
	stop()
	sending.Wait()
	return sample{elapsed: milliseconds(slices.Max(longest))}, errors.Join(err, cmp.Or(errs...))
}

// rebalance succeeds once all replicas are in sync and the preferred ones lead.
func (t *topic) rebalance(ctx context.Context) error {
	metadata, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}).RequestWith(ctx, t.admin)
	if err != nil {
		return err
	}
	partitions := metadata.Topics[0].Partitions
	if len(partitions) == 0 || slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < clusterSize }) {
		return errors.New("a replica is out of sync")
	}
	if slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != p.Replicas[0] }) {
		_, err := kmsg.NewPtrElectLeadersRequest().RequestWith(ctx, t.admin)
		return errors.Join(err, errors.New("a preferred replica is not the leader"))
	}
	return nil
}
