package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/storage/throttle"
)

// newColdLog has batches of one record, whose timestamp is its number plus one. step is the distance of their offsets.
func newColdLog(t *testing.T, batches, valueBytes int, step int64) *agedLog {
	a := newAgedLog(t, 0)
	value := strings.Repeat("v", valueBytes)
	for i := range int64(batches) {
		_, err := a.l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: i * step}, 1, i+1, value))
		must(t, err)
	}
	a.restart(func() {})
	must(t, a.l.ready())
	a.disk.read.Store(0)
	return a
}

// flipInBatch flips a bit in one of the log's batches, which have the same size.
func (a *agedLog) flipInBatch(batch, batches, at int) {
	patch(a.t, a.disk, segmentFile(0), func(data []byte) []byte {
		data[batch*(len(data)/batches)+at] ^= 1
		return data
	})
}

func TestALookupByTimeReadsItsSpanOnlyAtAGap(t *testing.T) {
	const batches, valueBytes, limit = 200, 10_000, 128 << 10
	for _, step := range []int64{1, 2} {
		a := newColdLog(t, batches, valueBytes, step)
		for _, i := range []int64{batches / 2, 0, 1, batches - 1} {
			a.restart(func() {})
			must(t, a.l.ready())
			a.disk.read.Store(0)

			at, found, err := a.l.OffsetForTimestamp(i + 1)
			if err != nil || !found || at.Offset != i*step {
				t.Fatalf("lookup of batch %d = %+v, %t, %v, want offset %d", i, at, found, err, i*step)
			}
			read := a.disk.read.Load()
			if step == 1 && read > limit {
				t.Errorf("bytes read for batch %d = %d, want at most %d", i, read, limit)
			}
			if isNewest := i == batches-1; step > 1 && !isNewest && read < a.l.Size() {
				t.Errorf("bytes read for batch %d at a gap = %d, want its span of %d", i, read, a.l.Size())
			}
		}
	}
}

func TestALookupByTimeRestsOnNoCorruptBatch(t *testing.T) {
	const batches, target = 100, 50
	fields := map[string]int{"offset": 7, "raised offset": 5, "length": 11, "epoch": 15, "timestamp": 42, "record": 100}
	for _, step := range []int64{1, 2} {
		for field, at := range fields {
			for _, corrupt := range []int{target - 1, target} {
				a := newColdLog(t, batches, 2000, step)
				a.restart(func() { a.flipInBatch(corrupt, batches, at) })

				found, _, err := a.l.OffsetForTimestamp(target + 1)
				if !errors.Is(err, ErrDamaged) {
					t.Errorf("step %d, %s of batch %d: lookup = %+v, %v, want %v", step, field, corrupt, found, err, ErrDamaged)
				}
			}
		}
	}
}

func TestAColdReplayReadsEachByteTwice(t *testing.T) {
	const size = manifest.SpanSize * 5 / 4
	for _, c := range []struct {
		valueBytes int
		step, rate int64
	}{{10_000, 1, 0}, {10_000, 2, 8 << 20}, {600_000, 1, 8 << 20}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			a := newColdLog(t, size/c.valueBytes, c.valueBytes, c.step)
			a.l.dir().recheck.Refill(a.clock.Now(), c.rate)

			var sent int64
			buffer := make([]byte, 1<<20)
			for offset := int64(0); offset < a.l.EndOffset(); {
				s, err := a.l.ReadForConsumer(offset, len(buffer), a.l.EndOffset(), true, ConsumerRead{Spans: new(SpanBudget)})
				must(t, err)
				n, err := s.ReadAt(buffer[:s.Len], 0)
				must(t, err)
				s.Release()
				for batches := record.Split(buffer[:n]); batches.Next(); {
					offset = batches.Batch().NextOffset()
					sent += int64(len(batches.Batch()))
				}
			}

			if read := a.disk.read.Load(); sent != a.l.Size() || read > sent*21/10 {
				t.Errorf("read %d bytes to send %d, want about twice the log's %d", read, sent, a.l.Size())
			}
		})
	}
}

func TestBytesThatChangeAfterTheirSpansPassAreNotServed(t *testing.T) {
	const batches, corrupt = 100, 10
	for name, c := range map[string]struct {
		first int64 // the offset of the read that makes the pass
		pause time.Duration
		rate  int64
	}{
		"read again":          {corrupt, 0, 8 << 20},
		"by a slow reader":    {0, 2 * freshFor, 8 << 20},
		"once it turned cold": {0, 2 * throttle.WarmFor, 0},
	} {
		a := newColdLog(t, batches, 2000, 1)
		a.l.dir().recheck.Refill(a.clock.Now(), c.rate)
		must(t, a.read(c.first, 1))

		a.flipInBatch(corrupt, batches, 100)
		a.l.dir().recheck.Refill(a.clock.advance(c.pause), c.rate)
		if err := a.read(corrupt, 1); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: error = %v, want %v", name, err, ErrDamaged)
		}
	}
}
