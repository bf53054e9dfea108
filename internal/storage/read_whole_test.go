package storage

import (
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

func TestReadWholeEndsAtABatch(t *testing.T) {
	rng := seed(t)
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, topicConfig(t, "segment.bytes", "100000"))
	for range 200 {
		appendPlain(t, l, 1+rng.IntN(3), 1000, strings.Repeat("v", 1<<rng.IntN(14)))
	}
	for range 20 {
		for offset, end := int64(0), l.EndOffset(); offset < end; {
			limit, minOne := 1<<rng.IntN(18), rng.IntN(2) == 0
			s, next, err := l.ReadWhole(offset, limit, end, minOne, OrdinarySlots)
			must(t, err)
			data := make([]byte, s.Len)
			s.ReadAt(data, 0)
			s.Release()
			split, reached, batches := record.Split(data), offset, 0
			for ; split.Next(); batches++ {
				reached = split.Batch().NextOffset()
			}
			if split.Err() != nil || next != reached || minOne && batches == 0 || s.Len > limit && (batches > 1 || !minOne) {
				t.Fatalf("%d bytes at %d: %d batches in %d bytes end at %d, not %d: %v", limit, offset, batches, s.Len, reached, next, split.Err())
			}
			offset = next
		}
	}
}
