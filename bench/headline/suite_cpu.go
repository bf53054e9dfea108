//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cpuSuite compares the CPU per record of one broker with Kafka's and with the floor.
var cpuSuite = suite{
	handOver: true,
	startup:  15 * time.Second,
	systems: func(r *runner) []*system {
		o := brokerOptions{tls: true}
		return []*system{r.kafkaSystem(barnabas, o), r.kafkaSystem(kafka3, o), r.kafkaSystem(kafka4, o), r.floorSystem()}
	},
	workloads: []workload{
		// Small requests come first because they warm the JVMs fastest.
		{name: "small", title: "produce 100 B, 512 B batches", budget: 90 * time.Second, round: producer{size: 100, batch: 512, partitions: 1}.round},
		{name: "plain", title: "produce, uncompressed", budget: 30 * time.Second, round: producer{}.round},
		{name: "lz4", title: "produce, lz4", budget: 35 * time.Second, round: producer{codec: kgo.Lz4Compression()}.round},
		{name: "zstd", title: "produce, zstd", budget: 30 * time.Second, round: producer{codec: kgo.ZstdCompression()}.round},
		{name: "gzip", title: "produce, gzip", budget: 30 * time.Second, round: producer{codec: kgo.GzipCompression()}.round},
		{name: "tls-produce", title: "produce, TLS", budget: 40 * time.Second, round: producer{tls: true}.round},
		{name: "partitions", title: "produce, 200 partitions", budget: 45 * time.Second, round: producer{partitions: 200}.round},
		{name: "consume", title: "consume", budget: 40 * time.Second, round: consumer{}.round},
		{name: "tls-consume", title: "consume, TLS", budget: 30 * time.Second, round: consumer{tls: true}.round},
		{name: "memory-mixed", rounds: 1, round: memory},
		{name: "compaction", title: "compaction", budget: 25 * time.Second, round: compaction},
		{name: "connections", title: "1,000 producers, single records", budget: 45 * time.Second,
			round: manyProducers{producers: 1000, partitions: 8}.round},
		{name: "memory-final", rounds: 1, round: memory},
	},
}

// producer is one client at full speed. The default is 1 KiB records in 16 KiB
// batches to eight partitions, so that a request carries several batches.
type producer struct {
	size, batch, partitions int
	codec                   kgo.CompressionCodec
	tls                     bool
}

func (p producer) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	size, batch, partitions := cmp.Or(p.size, recordSize), cmp.Or(p.batch, 16<<10), cmp.Or(p.partitions, 8)
	t, err := createTopic(ctx, s, partitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	// The buffer keeps batches full, and drains soon after the round.
	c := t.client(p.tls, kgo.ProducerBatchMaxBytes(int32(batch)), kgo.ProducerBatchCompression(p.codec),
		kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(256*batch/size))
	if err := c.ProduceSync(ctx, &kgo.Record{Value: event(0)[:size]}).FirstErr(); err != nil {
		return nil, err
	}
	stop, err := supplyPages(d)
	if err != nil {
		return nil, err
	}
	defer stop()
	perBatch := batch/size - 1 // headers take the place of one record
	return s.measure(func() (int, error) {
		began := time.Now()
		return produce(ctx, c, func(i int) *kgo.Record {
			if i%64 == 63 && time.Since(began) > d {
				return nil
			}
			return &kgo.Record{Value: event(i)[:size], Partition: int32(i / perBatch % partitions)}
		})
	})
}

// backlog returns the number of records that arrive in d at a rate in MB/s.
func backlog(d time.Duration, rate float64) int { return int(d.Seconds() * rate * 1e6 / recordSize) }

// consumer reads a log from the page cache again and again, 1 MiB per fetch.
type consumer struct{ tls bool }

func (o consumer) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, 1)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	f, err := t.fetcher(o.tls)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	records, offset := backlog(d, 100), 0
	if err := t.fill(ctx, records); err != nil {
		return nil, err
	}
	next := func() (int, error) {
		n, err := f.fetch(offset, 1<<20)
		if offset += n; offset >= records {
			offset = 0
		}
		return n, err
	}
	if _, err := repeat(d/10, next); err != nil {
		return nil, err
	}
	return s.measure(func() (int, error) { return repeat(d, next) })
}

const cleanerCheckpoint = "cleaner-offset-checkpoint"

// compaction fills a log, enables compaction, and measures the cleaner's one pass.
func compaction(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	t, err := createTopic(ctx, s, 1, "segment.bytes=16777216")
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	if err := t.fill(ctx, backlog(min(d, 500*time.Millisecond), 300)); err != nil {
		return nil, err
	}
	enable := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Value: new("compact")}}}}}
	got, err := s.measure(func() (int, error) {
		if _, err := enable.RequestWith(ctx, t.admin); err != nil {
			return 0, err
		}
		var cleaned float64
		err := await(ctx, func() error {
			if cleaned = numericField(filepath.Join(s.brokers[0].data(), cleanerCheckpoint), t.name+" 0 "); math.IsNaN(cleaned) || cleaned == 0 {
				return errors.New("the log was not compacted")
			}
			return nil
		})
		return int(cleaned), err
	})
	delete(got, rate) // it includes the cleaner's backoff
	return got, err
}

// manyProducers has clients that each send one record at a time, to the partitions that fall to them.
type manyProducers struct {
	producers, partitions int
	configs               []string // of the topic
}

func (m manyProducers) round(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	producers, partitions := m.producers, m.partitions
	t, err := createTopic(ctx, s, partitions, m.configs...)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	for len(t.clients) < producers {
		t.client(false)
	}
	load := func(d time.Duration) (int, error) {
		var total atomic.Int64
		var running sync.WaitGroup
		errs, end := make([]error, producers), time.Now().Add(d)
		for i, c := range t.clients {
			running.Go(func() {
				partition := i
				n, err := repeat(time.Until(end), func() (int, error) {
					partition = (partition + producers) % partitions
					return 1, c.ProduceSync(ctx, &kgo.Record{Value: event(i), Partition: int32(partition)}).FirstErr()
				})
				total.Add(int64(n))
				errs[i] = err
			})
		}
		running.Wait()
		return int(total.Load()), cmp.Or(errs...)
	}
	if _, err := load(0); err != nil { // connects
		return nil, err
	}
	return s.measure(func() (int, error) { return load(d) })
}

func memory(_ context.Context, s *system, _ time.Duration) (sample, error) {
	return sample{resident: s.brokers[0].residentMB()}, nil
}
