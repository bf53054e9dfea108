//go:build linux

package main

import (
	"context"
	_ "embed"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

//go:embed testdata/Latest.java
var streamsSource string

// streams runs an exactly-once Kafka Streams job, and reads its committed output.
type streams struct{ partitions int }

func (o streams) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	input, err := createTopic(ctx, s, o.partitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, input)
	output, err := createTopic(ctx, s, o.partitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, output)
	id := newName()
	changelog := &topic{system: s, name: id + "-latest-changelog"} // the job creates it
	changelog.admin = changelog.client()
	defer closeInto(ctx, &err, changelog)

	job := streamsJob(s, id, input.name, output.name)
	if err := job.install(ctx); err != nil {
		return nil, err
	}
	if err := job.start(ctx); err != nil {
		return nil, err
	}
	defer job.stop(syscall.SIGTERM)
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(job.exited, cancel)
	got, err := o.load(running, input, output, d)
	if err != nil {
		return nil, fmt.Errorf("%w; the job printed: %s", err, job.lastOutput())
	}
	return got, nil
}

func streamsJob(s *system, id, input, output string) *process {
	properties := []string{
		"application.id=" + id,
		"processing.guarantee=exactly_once_v2",
		"transaction.timeout.ms=60000", // the first transactions on cold brokers can exceed the default
		"state.dir=data",
	}
	properties = append(properties, s.javaLogin()...)
	return &process{
		dir:   filepath.Join(s.dir, id),
		files: map[string]string{"Latest.java": streamsSource, "job.properties": strings.Join(properties, "\n")},
		// The optimizing compiler would take a core from the brokers for longer than the job runs.
		args:  java(installed("streams-4.4.0", "*"), "-XX:TieredStopAtLevel=1", "Latest.java", "job.properties", input, output),
		ready: func(context.Context, string) error { return nil }, // its first output shows that
	}
}

// load measures the job's latency at 200 records a second, and then its throughput on a constant backlog.
func (o streams) load(ctx context.Context, input, output *topic, d time.Duration) (sample, error) {
	const valueSize, keys = 100, 10_000
	producer := input.client(kgo.ProducerLinger(25 * time.Millisecond))
	consumer := output.client(kgo.ConsumeTopics(output.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(500*time.Millisecond))
	// Each partition of both topics was created with a record.
	if err := consume(ctx, consumer, 2*o.partitions, func(*kgo.Record) {}); err != nil {
		return nil, err
	}
	record := func(i int) *kgo.Record {
		key := binary.BigEndian.AppendUint64(nil, uint64(i%keys))
		return &kgo.Record{Partition: int32(i % o.partitions), Key: key, Value: event(i)[:valueSize]}
	}
	var steady, got sample
	var err error
	periods := []time.Duration{d / 3, d} // the first warms the job
	for _, period := range periods {
		steady, err = timeDeliveries(ctx, input.system, producer, []*kgo.Client{consumer}, 5*time.Millisecond, period, record)
		if err != nil {
			return nil, err
		}
	}
	// The backlog is never drained. That could take minutes, because a job whose commits
	// outlast its commit interval processes few records between them.
	sent := 0
	send := func(n int) error {
		_, err := produce(ctx, producer, firstRecords(n, func(i int) *kgo.Record { return record(sent + i) }))
		sent += n
		return err
	}
	replaceProcessed := func() (n int, err error) {
		if err := consume(ctx, consumer, 1, func(*kgo.Record) { n++ }); err != nil {
			return 0, err
		}
		return n, send(n)
	}
	if err := send(200 * o.partitions); err != nil {
		return nil, err
	}
	for _, period := range periods {
		got, err = input.system.measure(func() (int, error) { return repeat(period, replaceProcessed) })
		if err != nil {
			return nil, err
		}
	}
	got[p50] = steady[p50]
	got[p99] = steady[p99]
	return got, nil
}
