package storage

import (
	"encoding/binary"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// BenchmarkCompaction cleans 64 MB in 16 KiB batches, in which each key occurs four times.
func BenchmarkCompaction(b *testing.B) {
	const records, perBatch = 60_000, 15
	value := make([]byte, 1024)
	b.SetBytes(records * int64(len(value)))
	for b.Loop() {
		b.StopTimer()
		o := options(b, vfs.OS, newClock())
		o.Dirs = []string{b.TempDir()}
		m := open(b, o)
		l := create(b, m, topicConfig(b, "cleanup.policy", "compact", "segment.bytes", "16777216"))
		for first := 0; first < records; first += perBatch {
			builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
			for i := first; i < first+perBatch; i++ {
				builder.Append(1000, binary.BigEndian.AppendUint64(nil, uint64(i%(records/4))), value)
			}
			set, err := builder.Build()
			must(b, err)
			_, err = l.Append(AppendRequest{Records: set, LogAppendTime: -1})
			must(b, err)
		}
		roll(b, l)
		l.SetHighWatermark(l.EndOffset())
		must(b, l.checkpoint())
		b.StartTimer()
		cleanAll(b, m)
		b.StopTimer()
		must(b, m.Close())
		b.StartTimer()
	}
}
