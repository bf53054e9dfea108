//go:build interop

package tier

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

// The log exceeds the cache, so downloads reuse the buffers of evicted chunks.
func TestReadersOfAFullCacheGetIntactBatches(t *testing.T) {
	const batches, size = 90, 300_000
	server := start(t, 1, "rsm.config.storage.root="+t.TempDir(), "remote.log.reader.cache.bytes=16777216")
	c := raw.Dial(t, server.Addr)
	create(c, "cold", fmt.Sprint("local.retention.bytes=1 segment.bytes=", batches*size/2))
	for i := range batches + 1 {
		builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
		builder.Append(time.Now().UnixMilli(), nil, bytes.Repeat([]byte{byte(i)}, size-100))
		batch, err := builder.Build()
		must(t, err)
		if code := produce(c, "cold", batch).ErrorCode; code != 0 {
			t.Fatalf("produce error code = %d, want 0", code)
		}
	}
	real.Until(t, time.Minute, "the records are remote", func() bool {
		return listOffset(c, "cold", earliestLocal).Offset >= batches
	})
	for _, maxBytes := range []int32{1, 8 << 20} {
		t.Run(fmt.Sprint(maxBytes), func(t *testing.T) {
			t.Parallel()
			c := raw.Dial(t, server.Addr)
			for offset := int64(0); offset < batches; {
				p := fetch(c, "cold", offset, maxBytes)
				if p.ErrorCode != 0 {
					t.Fatalf("fetch error code = %d, want 0", p.ErrorCode)
				}
				for s := record.Split(p.RecordBatches); s.Next(); offset++ {
					b := s.Batch()
					must(t, b.Check())
					if b.LastOffset() != offset || b[size/2] != byte(offset) {
						t.Fatalf("got offset %d with value %d, want %d", b.LastOffset(), b[size/2], offset)
					}
				}
			}
		})
	}
}
