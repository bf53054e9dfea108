//go:build bench

package bench

import (
	"context"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	steadyRecordBytes = 1024 // with its key and its framing in a batch, to within a byte or two
	steadyValueBytes  = steadyRecordBytes - 18
	// groupRecords go to one partition at one moment.
	groupRecords = 64
	groupBytes   = groupRecords * steadyRecordBytes
)

// steadyWriter produces with acks=all on a schedule. A latency counts from when its record was due, so it
// includes the wait for a full buffer. Between start and stop, its goroutine owns sent.
type steadyWriter struct {
	t       testing.TB
	client  *kgo.Client
	values  [][]byte
	keys    int   // in each partition; 0 repeats none
	sent    []int // records, by partition
	cancel  context.CancelFunc
	running sync.WaitGroup

	acknowledged atomic.Int64 // records
	mu           struct {
		sync.Mutex
		latencies []time.Duration
		err       error
	}
}

func newSteadyWriter(c *fixture.Cluster, topic string, partitions, keys int) *steadyWriter {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(32<<10), kgo.MetadataMinAge(100*time.Millisecond))
	fixture.Check(c.T(), err)

	w := &steadyWriter{t: c.T(), client: client, values: values(steadyValueBytes), keys: keys, sent: make([]int, partitions)}
	w.t.Cleanup(func() {
		client.Close()
		w.running.Wait()
	})
	return w
}

// written returns the acknowledged bytes.
func (w *steadyWriter) written() float64 { return float64(w.acknowledged.Load() * steadyRecordBytes) }

func (w *steadyWriter) sendGroup(partition int, due time.Time) {
	done := func(_ *kgo.Record, err error) {
		sampled := w.acknowledged.Add(1)%groupRecords == 0
		w.mu.Lock()
		defer w.mu.Unlock()
		if err != nil {
			w.mu.err = err
		} else if sampled {
			w.mu.latencies = append(w.mu.latencies, time.Since(due))
		}
	}

	for range groupRecords {
		key := w.sent[partition]
		w.sent[partition]++
		if w.keys > 0 {
			key %= w.keys
		}
		w.client.Produce(w.t.Context(), &kgo.Record{
			Partition: int32(partition), Key: binary.BigEndian.AppendUint64(nil, uint64(key)), Value: w.values[key%len(w.values)],
		}, done)
	}
}

// fill writes at least so many bytes to each partition, as fast as it can.
func (w *steadyWriter) fill(bytes func(partition int) int) {
	for partition := range w.sent {
		for left := bytes(partition); left > 0; left -= groupBytes {
			w.sendGroup(partition, time.Now())
		}
	}
	w.flush()
}

// findLeaders returns once each partition has taken a write.
func (w *steadyWriter) findLeaders() { w.fill(func(int) int { return 1 }) }

// start writes to the partitions in turn until stop.
func (w *steadyWriter) start(bytesPerSecond float64) {
	ctx, cancel := context.WithCancel(w.t.Context())
	w.cancel = cancel
	period := time.Duration(groupBytes / bytesPerSecond * float64(time.Second))
	began := time.Now()

	w.sendGroup(0, began)
	w.running.Go(func() {
		for i := 1; ctx.Err() == nil; i++ {
			due := began.Add(time.Duration(i) * period)
			pause(time.Until(due))
			w.sendGroup(i%len(w.sent), due)
		}
	})
}

// stop returns the latencies since start.
func (w *steadyWriter) stop() []time.Duration {
	w.cancel()
	w.running.Wait()
	return w.flush()
}

func (w *steadyWriter) flush() []time.Duration {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	defer cancel()
	fixture.Check(w.t, w.client.Flush(ctx))

	w.mu.Lock()
	defer w.mu.Unlock()
	fixture.Check(w.t, w.mu.err)
	latencies := w.mu.latencies
	w.mu.latencies = nil
	return latencies
}
