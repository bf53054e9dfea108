package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// restartedWith returns a broker with a topic t that an earlier process has written, in batches of
// coldBatchBytes. Reads are not verified except by the checks of spans.
func restartedWith(t *testing.T, partitions, batches int) *coldTopic {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := &coldTopic{FS: vfs.OS, id: wire.NewUUID()}
	dirs := []string{t.TempDir()}
	properties := map[string]string{"log.retention.ms": "-1", "log.scrub.bytes.per.second": "0"}
	settings, err := config.NewBroker(properties)
	check(err)
	topic, err := settings.Topic(nil)
	check(err)
	earlier, err := storage.Open(storage.Options{Dirs: dirs, Config: settings, BrokerID: 1, ClusterID: "c", Logger: slog.New(slog.DiscardHandler)})
	check(err)

	for p := range int32(partitions) {
		log, err := earlier.Create(wire.TopicPartition{Topic: "t", Partition: p}, c.id, topic)
		check(err)
		for range batches {
			_, err := log.Append(storage.AppendRequest{Records: set(0, strings.Repeat("v", coldBatchBytes)), LogAppendTime: -1})
			check(err)
		}
	}
	check(earlier.Close())

	// The clock stands still, so that a check stays fresh on a slow machine.
	now := time.Now()
	c.harness = startOnStorage(t, storage.Options{Dirs: dirs, FS: c, Now: func() time.Time { return now }}, properties)
	c.lead("t", c.id, partitions, 1, []int32{1}, []int32{1})
	c.read.Store(0)
	return c
}

// awaitSpans waits until so many spans of a size have been read, and fails if there were more.
func (c *coldTopic) awaitSpans(t *testing.T, spans int, size int64) {
	t.Helper()
	eventually(t, fmt.Sprint(spans, " spans are read"), func() bool { return c.read.Load() >= int64(spans)*size })
	if read := c.read.Load(); read > int64(spans)*size+size/2 {
		t.Fatalf("bytes read = %d, want %d spans of %d", read, spans, size)
	}
}

func TestTheNextSpanIsCheckedBetweenFetches(t *testing.T) {
	t.Run("of the partition that has the next turn", func(t *testing.T) {
		const partitions = 3
		c := restartedWith(t, partitions, coldBatches)
		consumer := c.dial()
		r := c.request(0)
		r.Topics[0].Partitions = r.Topics[0].Partitions[:partitions]

		for fetches := 1; fetches <= partitions; fetches++ {
			equal(t, "partitions served", len(served(t, consumer.fetch(12, r))), fetches)
			c.awaitSpans(t, min(fetches+1, partitions), coldSpanBytes)
		}
	})

	t.Run("of the only partition", func(t *testing.T) {
		const spans, batchesPerSpan = 3, manifest.SpanSize/coldBatchBytes + 1
		c := restartedWith(t, 1, spans*batchesPerSpan)
		consumer := c.dial()

		for span := range spans {
			r := c.request(max(int64(span*batchesPerSpan-1), 0)) // the read crosses into the span
			r.Topics[0].Partitions = r.Topics[0].Partitions[:1]
			equal(t, "partitions served", len(served(t, consumer.fetch(12, r))), 1)
			c.awaitSpans(t, min(span+2, spans), manifest.SpanSize)
		}
	})
}
