//go:build interop

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// In a compacted log, only the list of segments tells a lost segment from a gap. What the
// release listed must count after an upgrade. After a rollback, it must list the segments again.
func TestReleasedSegmentListsStillRevealALostSegment(t *testing.T) {
	eachSince(t, real.Release0_3, func(t *testing.T, r release) {
		t.Run("upgrade", func(t *testing.T) { loseSegment(t, r.binary, r.binary, real.Binary(t)) })
		if r.commit == real.PreviousRelease {
			t.Run("rollback", func(t *testing.T) { loseSegment(t, real.Binary(t), r.binary, r.binary) })
		}
	})
}

// loseSegment runs three binaries in turn, and removes a segment before the last.
func loseSegment(t *testing.T, writer, lister, reader string) {
	const records, lost = 5, 2 // one in each segment
	b := real.BarnabasFrom(t, writer, 1, "log.cleaner.enable=false")
	run(t, writer, b, "topics {broker} --create --topic t --config segment.bytes=1024 --config cleanup.policy=compact")
	client := connect(t, b.Addr, kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range records {
		must(t, client.ProduceSync(deadline(t), kgo.KeySliceRecord(fmt.Append(nil, i), make([]byte, 900))).FirstErr())
	}
	fetch := func(offset int64) wire.Code {
		request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1
		request.Version = 11
		request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		return wire.Code(raw.Ask[*kmsg.FetchResponse](t, b.Addr, request).Topics[0].Partitions[0].ErrorCode)
	}
	b.Stop()
	b.RestartAs(t, lister)
	real.Until(t, time.Minute, "the intact log is served", func() bool { return fetch(lost) == wire.None })
	b.Stop()
	files, err := filepath.Glob(filepath.Join(b.Dir, "t-0", fmt.Sprintf("%020d.*", lost)))
	if err != nil || len(files) == 0 {
		t.Fatalf("the segment's files: %v, %v", files, err)
	}
	for _, file := range files {
		must(t, os.Remove(file))
	}
	b.RestartAs(t, reader)

	for _, offset := range []int64{lost - 1, lost + 1} {
		real.Until(t, time.Minute, fmt.Sprint("offset ", offset), func() bool { return fetch(offset) == wire.None })
	}
	if fetch(lost) == wire.None {
		t.Error("the lost segment is served as a gap")
	}
}
