//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// defaultSystems run the files of barnabas init with their default settings.
var defaultSystems = []string{barnabas, previous, kafka4}

// The other systems of the secure run.
const (
	noFsync       = "Barnabas, no fsync"
	kafkaFsync    = kafka4 + ", fsync"
	slowDisk      = "Barnabas, fsync + 2 ms"
	injectorAlone = "Barnabas, fsync + 0 ms"
	previousFsync = previous + ", fsync"
	slowFloor     = floor + " + 2 ms"
)

const (
	fsyncEveryTopic = "log.flush.visible.topics=.*"
	fsyncNoTopic    = "log.flush.visible.topics=none"
)

// fsyncNothing are the properties of noFsync.
var fsyncNothing = []string{fsyncNoTopic, "log.flush.transactions=false"}

const (
	securePartitions = 48
	slowFsync        = 2 * time.Millisecond
)

// secureSuites has a suite for each cluster, so that only one runs at a time. The machine's speed drifts, so
// systems whose figures are divided by one another are close together. Kafka's warm-up gets the time that is left.
func secureSuites(o options) []suite {
	on := func(c secureCluster) suite {
		return suite{startup: 3 * time.Second, systems: c.systems, workloads: secureWorkloads(o)}
	}
	var suites []suite
	if o.previous != "" {
		suites = append(suites,
			on(secureCluster{name: previousFsync, binary: o.previous, properties: []string{fsyncEveryTopic}}),
			on(secureCluster{name: previous, binary: o.previous}))
	}
	kafka := on(secureCluster{name: kafka4, binary: o.binary, properties: kafkaOnInit})
	kafka.warmUp = (*runner).warmKafka
	return append(suites,
		on(secureCluster{name: barnabas, binary: o.binary}),
		on(secureCluster{name: noFsync, binary: o.binary, properties: fsyncNothing}),
		diskSuite,
		on(secureCluster{name: injectorAlone, binary: o.binary, fsyncDelay: time.Nanosecond}),
		on(secureCluster{name: slowDisk, binary: o.binary, fsyncDelay: slowFsync}),
		kafka)
}

func secureWorkloads(o options) []workload {
	job := streams{partitions: 100}
	if o.smoke {
		job.partitions = clusterSize
	}
	return []workload{
		{name: "produce", length: 4, rounds: 3, round: spreadProduce, warmUp: spreadProduce},
		{name: "transactions", length: 4, rounds: 3, round: transactions, warmUp: transactions},
		{name: "connect", length: 2, rounds: 3, only: defaultsAnd(), round: connections, warmUp: connections},
		{name: "end-to-end", length: 11, rounds: 3, only: defaultsAnd(noFsync, slowDisk, previousFsync),
			round:  endToEnd{partitions: securePartitions, interval: 5 * time.Millisecond}.round,
			warmUp: endToEnd{partitions: securePartitions, interval: 2 * time.Millisecond}.round},
		{name: "idle", length: 8, rounds: 1, only: defaultsAnd(noFsync), round: idle},
		{name: "streams", length: 8, rounds: 1, only: defaultsAnd(noFsync, slowDisk), setup: time.Minute,
			round: job.round, warmUp: job.round},
	}
}

// defaultsAnd selects the clusters with default settings, and the named ones.
func defaultsAnd(names ...string) func(*system) bool {
	names = append(names, defaultSystems...)
	return func(s *system) bool { return slices.Contains(names, s.name) }
}

// spreadRecord goes to each partition in turn, as records with keys do.
func spreadRecord(i int) *kgo.Record {
	return &kgo.Record{Partition: int32(i % securePartitions), Value: event(i)}
}

// firstRecords ends a source of records after n.
func firstRecords(n int, next func(i int) *kgo.Record) func(int) *kgo.Record {
	return func(i int) *kgo.Record {
		if i == n {
			return nil
		}
		return next(i)
	}
}

// batchingClient buffers twice what can be in flight. That keeps batches full, and drains soon after a round.
func (t *topic) batchingClient() *kgo.Client {
	return t.client(kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerLinger(5*time.Millisecond),
		kgo.MaxBufferedRecords(2*inFlight*securePartitions*recordsPerBatch))
}

func spreadProduce(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, securePartitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	c := t.batchingClient()
	if _, err := produce(ctx, c, firstRecords(securePartitions, spreadRecord)); err != nil { // logs in
		return nil, err
	}
	const mostRecords = 2_000_000 // 6 GB with their replicas
	return s.measure(func() (int, error) {
		began := time.Now()
		return produce(ctx, c, firstRecords(mostRecords, func(i int) *kgo.Record {
			if i%64 == 63 && time.Since(began) > d {
				return nil
			}
			return spreadRecord(i)
		}))
	})
}

// transactions counts the commits of four producers. Each has a record in ten partitions.
func transactions(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	const producers, partitions = 4, 10
	t, err := createTopic(ctx, s, securePartitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	var clients [producers]*kgo.Client
	var sent [producers]int
	for i := range clients {
		// An id selects its coordinator, so all rounds and systems have the same ones.
		id := kgo.TransactionalID(fmt.Sprint(namePrefix, "-producer-", i))
		// The retries outlast the creation of __transaction_state.
		clients[i] = t.client(id, kgo.ProducerLinger(5*time.Millisecond), kgo.RequestRetries(10_000))
		sent[i] = i * securePartitions / producers
	}
	commit := func(producer int) (int, error) {
		c := clients[producer]
		if err := c.BeginTransaction(); err != nil {
			return 0, err
		}
		n, err := produce(ctx, c, firstRecords(partitions, func(i int) *kgo.Record { return spreadRecord(sent[producer] + i) }))
		if err != nil {
			return 0, err
		}
		sent[producer] += n
		return 1, c.EndTransaction(ctx, kgo.TryCommit)
	}
	if _, err := repeatTogether(producers, 0, commit); err != nil { // logs in
		return nil, err
	}
	return s.measure(func() (int, error) { return repeatTogether(producers, d, commit) })
}

// connections counts clients that connect, log in, send one record and leave.
func connections(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, securePartitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	return s.measure(func() (int, error) {
		return repeatTogether(clusterSize, d, func(i int) (int, error) {
			c := s.client(kgo.DefaultProduceTopic(t.name))
			defer c.Close()
			return 1, c.ProduceSync(ctx, spreadRecord(i)).FirstErr()
		})
	})
}
