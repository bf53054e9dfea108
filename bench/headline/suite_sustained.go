//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	sustainedWarmUp     = 15 * time.Minute
	sustainedRoundLimit = 15 * time.Minute
	sustainedPartitions = 12
	sustainedSegment    = 128 << 20
	largeBatchBytes     = 128 << 10
)

var largeBatches = []string{fmt.Sprint("batch.size=", largeBatchBytes), "linger.ms=10"}

// sustainedSuite runs Kafka's own benchmarks. All clusters stay up, so that their rounds can take turns.
func sustainedSuite(r *runner) suite {
	// With their replicas, these records are a tenth larger than the memory.
	records := int(1.1 * numericField("/proc/meminfo", "MemTotal") * 1024 / (clusterSize * recordSize))
	if r.smoke {
		records = 20_000
	}
	isCluster := func(s *system) bool { return s.name != floor }
	return suite{
		startup: 3 * time.Second,
		systems: sustainedSystems,
		warmUp:  (*runner).warmUntilSteady,
		workloads: []workload{
			{name: "default-batches", rounds: 3, setup: sustainedRoundLimit, only: isCluster,
				round: atFullSpeed(records/2, nil), warmUp: atFullSpeed(records/4, nil)},
			{name: "large-batches", rounds: 3, setup: sustainedRoundLimit,
				round: atFullSpeed(records, largeBatches), warmUp: atFullSpeed(records/4, largeBatches)},
			{name: "consume", rounds: 3, setup: sustainedRoundLimit, only: defaultsAnd(),
				round: consumeBacklog(records / 3), warmUp: consumeBacklog(records / 8)},
			{name: "half-rate", rounds: 3, length: 90, setup: time.Minute, only: isCluster, round: r.atHalfOfKafkasRate},
		},
	}
}

func sustainedSystems(r *runner) []*system {
	clusters := []secureCluster{
		{name: barnabas, binary: r.binary},
		{name: noFsync, binary: r.binary, properties: fsyncNothing},
		{name: kafka4, binary: r.binary, properties: kafkaOnInit},
		{name: kafkaFsync, binary: r.binary, properties: slices.Concat(kafkaOnInit, []string{"log.flush.interval.messages=1"})},
	}
	if r.previous != "" {
		clusters = append(clusters,
			secureCluster{name: previous, binary: r.previous},
			secureCluster{name: previousFsync, binary: r.previous, properties: []string{fsyncEveryTopic}})
	}
	systems := []*system{{name: floor, dir: r.dir}}
	for _, c := range clusters {
		// At the default interval, a round would end before retention had run.
		c.properties = slices.Concat(c.properties, []string{"log.retention.check.interval.ms=5000"})
		systems = append(systems, c.systems(r)...)
	}
	return systems
}

// warmUntilSteady runs the workloads on a JVM in turn, each until two of its rounds in a row agree within 5%.
func (r *runner) warmUntilSteady(ctx context.Context, s *system, workloads []workload) {
	if !s.jvm {
		return
	}
	queue := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return w.warmUp == nil || !r.selects(w, s) })
	s.warmUps = map[string][]sample{}
	began := time.Now()
	for len(queue) > 0 && time.Since(began) < cmp.Or(r.warmUp, sustainedWarmUp) {
		w := queue[0]
		queue = queue[1:]
		got, err := r.bounded(ctx, w.setup, func(ctx context.Context) (sample, error) { return w.warmUp(ctx, s, r.round) })
		if err != nil {
			s.failed = fmt.Errorf("warming up for %s: %w", w.name, err)
			log.Print(s.failed)
			return
		}
		log.Printf("warm-up: %s, %s records/s", w.name, number(got[rate]))
		earlier := s.warmUps[w.name]
		s.warmUps[w.name] = append(earlier, got)
		steady := len(earlier) > 0 && math.Abs(got[rate]/earlier[len(earlier)-1][rate]-1) <= 0.05
		if !steady {
			queue = append(queue, w)
		}
	}
	s.warmedFor = time.Since(began)
	for _, w := range queue {
		s.unsteady = append(s.unsteady, w.name)
	}
}

func atFullSpeed(records int, properties []string) round {
	return func(ctx context.Context, s *system, _ time.Duration) (sample, error) {
		if s.name == floor {
			return writeSequentially(ctx, s, records)
		}
		records := records
		if s.name == kafkaFsync {
			records /= 4 // it is several times slower, and has no dirty pages that a short round could leave behind
		}
		return produceThroughRetention(ctx, s, perfProducer{records: records, perSecond: -1, properties: properties})
	}
}

// atHalfOfKafkasRate leaves out the first third of the round, in which the client's JVM is cold.
func (r *runner) atHalfOfKafkasRate(ctx context.Context, s *system, d time.Duration) (sample, error) {
	half := r.saved.halfOfKafkasRate()
	if math.IsNaN(half) {
		return nil, errors.New("it needs Kafka's result of default-batches")
	}
	records := int(half * d.Seconds())
	return produceThroughRetention(ctx, s, perfProducer{records: records, unmeasured: records / 3, perSecond: int(half)})
}

func (r *results) halfOfKafkasRate() float64 {
	return r.cell("default-batches", kafka4).median(rate) / 2
}

func produceThroughRetention(ctx context.Context, s *system, producer perfProducer) (_ sample, err error) {
	t, err := createTopic(ctx, s, sustainedPartitions,
		fmt.Sprint("segment.bytes=", sustainedSegment), fmt.Sprint("retention.bytes=", 2*sustainedSegment))
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	got, err := withMachineLoad(s.dir, func() (sample, error) { return producer.run(ctx, t) })
	if err != nil {
		return nil, err
	}
	for _, p := range s.brokers {
		got[peakResident] = max(got[peakResident], p.peakResidentMB())
	}
	return got, nil
}

func consumeBacklog(records int) round {
	return func(ctx context.Context, s *system, _ time.Duration) (_ sample, err error) {
		t, err := createTopic(ctx, s, sustainedPartitions, fmt.Sprint("segment.bytes=", sustainedSegment))
		if err != nil {
			return nil, err
		}
		defer closeInto(ctx, &err, t)
		filler := perfProducer{records: records, perSecond: -1, properties: largeBatches}
		if _, err := filler.run(ctx, t); err != nil {
			return nil, err
		}
		unix.Sync() // or Kafka's consumer would compete with the writeback
		return withMachineLoad(s.dir, func() (sample, error) { return runPerfConsumer(ctx, t, records) })
	}
}

// writeSequentially is the disk's floor: three copies of the records in one file, and one fsync.
func writeSequentially(ctx context.Context, s *system, records int) (_ sample, err error) {
	logs, err := createBareLogs(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, logs)
	batch := eventBytes(largeBatchBytes)
	began := time.Now()
	for written := 0; written < clusterSize*records*recordSize && ctx.Err() == nil; written += len(batch) {
		if _, err := logs.files[0].Write(batch); err != nil {
			return nil, err
		}
	}
	err = logs.fdatasync(0)
	return sample{rate: float64(records) / time.Since(began).Seconds()}, err
}
