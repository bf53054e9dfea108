//go:build interop

package tier

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/protocol/record"
	"barnabas/internal/tier"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

// Each benchmark reports a ratio; "make bench-tier" runs them.

const batchSize = 256 << 10

// write appends batches of one record, one for each tick if there are ticks, and returns the latencies.
func write(b *testing.B, c *raw.Conn, topic string, batches, size int, ticks <-chan time.Time) (took []time.Duration) {
	value, builder := make([]byte, size-100), record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	rand.Read(value)
	builder.Append(time.Now().UnixMilli(), nil, value)
	batch, err := builder.Build()
	must(b, err)
	for range batches {
		if ticks != nil {
			<-ticks
		}
		began := time.Now()
		if code := produce(c, topic, batch).ErrorCode; code != 0 {
			b.Fatalf("produce error code = %d, want 0", code)
		}
		took = append(took, time.Since(began))
	}
	return took
}

func untilLocalStart(b *testing.B, c *raw.Conn, topic string, offset int64) {
	real.Until(b, 30*time.Minute, "the records are remote", func() bool { return listOffset(c, topic, earliestLocal).Offset >= offset })
}

// BenchmarkColdRead compares one consumer with a plain download of the same objects. The target is 0.8.
func BenchmarkColdRead(b *testing.B) {
	const batches = 1024
	s3 := real.StartS3(b)
	server := start(b, 1, append(s3.Properties("rsm.config."), "remote.log.reader.cache.bytes=67108864")...)
	c, store := raw.Dial(b, server.Addr), s3.Store(tier.Prefix)
	create(c, "cold", "segment.bytes=67108864 local.retention.bytes=1")
	write(b, c, "cold", batches+1, batchSize, nil)
	untilLocalStart(b, c, "cold", batches)
	// Both clients read into one large buffer. Otherwise the consumer would pay for this process's
	// garbage collection, and the download for the 8 KiB reads of io.Discard.
	c.Buffer = make([]byte, 2<<20)
	var plain, consumed time.Duration
	cpu := server.metric(b, "process_cpu_seconds_total")
	for b.Loop() {
		began := time.Now()
		for object, err := range store.List(b.Context(), "") {
			if must(b, err); strings.HasSuffix(object.Key, ".log") {
				body, _, err := store.Get(b.Context(), object.Key, 0, bucket.ToEnd)
				must(b, err)
				_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, c.Buffer)
				must(b, err)
				body.Close()
			}
		}
		plain, began = plain+time.Since(began), time.Now()
		for offset := int64(0); offset < batches; {
			p := fetch(c, "cold", offset, 1<<20)
			if p.ErrorCode != 0 {
				b.Fatalf("fetch error code = %d, want 0", p.ErrorCode)
			}
			for s := record.Split(p.RecordBatches); s.Next(); {
				offset++
			}
		}
		consumed += time.Since(began)
	}
	read := float64(b.N * batches * batchSize)
	b.ReportMetric(plain.Seconds()/consumed.Seconds(), "of-plain-rate")
	b.ReportMetric(read/1e6/consumed.Seconds(), "MB/s")
	b.ReportMetric(server.metric(b, "barnabas_tier_downloaded_bytes_total")/read, "downloaded/read")
	b.ReportMetric((server.metric(b, "process_cpu_seconds_total")-cpu)/(read/1e9), "cpu-s/GB")
}

// BenchmarkAckLatency compares p99 at 8 MB/s with and without uploads. The target is 1.25.
func BenchmarkAckLatency(b *testing.B) {
	server := start(b, 1, append(real.StartS3(b).Properties("rsm.config."), "log.segment.bytes=16777216")...)
	c := raw.Dial(b, server.Addr)
	create(c, "tiered", "local.retention.bytes=1")
	raw.CreateTopic(b, server.Addr, "local", 1)
	alter(c, "local", "retention.bytes", "1")
	took := map[string][]time.Duration{}
	for b.Loop() {
		for _, topic := range []string{"local", "tiered"} {
			took[topic] = append(took[topic], write(b, c, topic, 5000, 16<<10, time.Tick(2*time.Millisecond))...)
			untilLocalStart(b, c, topic, int64(len(took[topic])-1100))
		}
	}
	p99 := func(all []time.Duration) float64 { return slices.Sorted(slices.Values(all))[len(all)*99/100].Seconds() }
	b.ReportMetric(p99(took["tiered"])/p99(took["local"]), "p99-ratio")
	b.ReportMetric(1000*p99(took["local"]), "local-p99-ms")
}

// BenchmarkReplacement measures what an emptied broker copies of a log of which a sixteenth is local.
func BenchmarkReplacement(b *testing.B) {
	const batches, local = 256, 16
	root := "rsm.config.storage.root=" + b.TempDir()
	leader := start(b, 1, root, real.PatientPeers)
	follower := start(b, 2, root, real.PatientPeers, "zookeeper.connect="+leader.Keeper)
	_, err := leader.run(b, fmt.Sprint("topics --create --topic cold --replica-assignment 1:2 --config remote.storage.enable=true",
		" --config local.retention.bytes=1 --config segment.bytes=", local*batchSize))
	must(b, err)
	c := raw.Dial(b, leader.Addr)
	write(b, c, "cold", batches, batchSize, nil)
	untilLocalStart(b, c, "cold", batches-local)
	for b.Loop() {
		follower.Stop()
		must(b, os.RemoveAll(follower.Dir))
		follower.Restart(b)
		real.Until(b, time.Minute, "it is in sync", func() bool {
			return leader.metric(b, "kafka_server_replicamanager_underreplicatedpartitions") == 0
		})
	}
	copied := follower.metric(b, "kafka_server_brokertopicmetrics_replicationbytesin_total")
	b.ReportMetric(copied/(local*batchSize), "of-local-tail")
	b.ReportMetric(copied/(batches*batchSize), "of-log")
}

// BenchmarkMemory compares a restarted broker's resident memory with 300 and 3,000 remote segments.
func BenchmarkMemory(b *testing.B) {
	for b.Loop() {
		server := start(b, 1, "rsm.config.storage.root="+b.TempDir())
		c := raw.Dial(b, server.Addr)
		create(c, "cold", "segment.bytes=200 local.retention.bytes=1")
		var resident []float64
		for _, batches := range []int{300, 2700} {
			write(b, c, "cold", batches, 200, nil)
			last := listOffset(c, "cold", -1).Offset - 1
			real.Until(b, 30*time.Minute, "the records are remote", func() bool { return server.firstSegment("cold-0") == last })
			server.Stop()
			server.Restart(b)
			c = raw.Dial(b, server.Addr)
			real.Until(b, time.Minute, "it serves them", func() bool { return len(fetch(c, "cold", 0, 1).RecordBatches) > 0 })
			resident = append(resident, server.metric(b, "process_resident_memory_bytes"))
		}
		server.Stop()
		b.ReportMetric(resident[1]/resident[0], "memory-ratio")
	}
}
