package storage

import (
	"math"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// A reader drops the piece of a batch at the end of what it gets, so large
// batches are sent whole or not at all; the first one as Kafka does.
func TestAReadDoesNotEndInALargeBatch(t *testing.T) {
	random := seed(t)
	for range 20 {
		o := options(t, vfs.NewMem(), newClock())
		m := open(t, o)
		l := create(t, m, topicConfig(t, "index.interval.bytes", []string{"1", "4096", "100000000"}[random.IntN(3)]))
		sizes := make([]int64, 30)
		for range sizes {
			n := random.IntN(3 * largeBatch)
			if random.IntN(3) == 0 {
				n = random.IntN(100)
			}
			appendPlain(t, l, 1, 1000, strings.Repeat("v", n))
			if random.IntN(10) == 0 {
				must(t, l.checkpoint()) // the index is in the file
			}
		}
		for i := range sizes {
			s, err := l.Read(int64(i), math.MaxInt32, math.MaxInt64, true)
			must(t, err)
			b := make([]byte, record.MinEntryPrefix)
			if _, err := s.ReadAt(b, 0); err != nil {
				t.Fatal(err)
			}
			size, err := record.EntrySize(b)
			must(t, err)
			sizes[i] = int64(size)
			s.Release()
		}
		for range 500 {
			from, maxBytes, minOne := random.IntN(len(sizes)), random.IntN(8*largeBatch), random.IntN(2) == 0
			want, whole := int64(0), int64(0)
			for _, size := range sizes[from:] {
				want += size
				if want <= int64(maxBytes) {
					whole = want
				}
			}
			want = min(want, int64(maxBytes))
			switch first := sizes[from]; {
			case first > int64(maxBytes) && minOne:
				want = first
			case first >= largeBatch && first <= int64(maxBytes):
				want = whole
			}
			s, err := l.Read(int64(from), maxBytes, math.MaxInt64, minOne)
			must(t, err)
			if int64(s.Len) != want {
				t.Fatalf("from %d, at most %d bytes (%v): %d, want %d of %v", from, maxBytes, minOne, s.Len, want, sizes[from:])
			}
			s.Release()
		}
		must(t, m.Close())
	}
}

// Apache Kafka names the first record where none has a time, but in format v0.
func TestTheLargestTimestampWhereNoRecordHasOne(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, nil)
	if at, found, err := l.MaxTimestamp(); found || err != nil {
		t.Errorf("an empty log: %+v %v", at, err)
	}
	old, err := record.BuildMessageSet(0, record.None, record.Message{Value: []byte("v0")})
	must(t, err)
	_, err = l.AppendFollower(old)
	must(t, err)
	if at, found, err := l.MaxTimestamp(); found || err != nil {
		t.Errorf("MaxTimestamp of a v0 record = %+v, %v; want none found", at, err)
	}
	for _, ts := range []int64{record.NoTimestamp, record.NoTimestamp, 5} {
		_, err := l.Append(AppendRequest{Records: batch(t, record.BatchOptions{LeaderEpoch: -1}, 1, ts, "v"), LogAppendTime: -1})
		must(t, err)
		want := TimestampOffset{Timestamp: ts, Offset: 1, LeaderEpoch: 0}
		if ts > 0 {
			want.Offset = 3
		}
		if at, found, err := l.MaxTimestamp(); !found || err != nil || at != want {
			t.Errorf("MaxTimestamp = %+v, %t, %v; want %+v", at, found, err, want)
		}
	}
}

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
