package storage

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// gappedReplica has a compacted segment with the offsets 7, 15, 23 and 27.
func gappedReplica(t *testing.T) *testReplica {
	r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	for i := range 28 {
		keyed(t, r.l, record.BatchOptions{}, 1, fmt.Sprint("key ", i/8), "v")
	}
	r.compactAll()
	return r
}

func (r *testReplica) compactAll() {
	roll(r.t, r.l)
	r.l.SetHighWatermark(r.l.EndOffset())
	cleanAll(r.t, r.m)
}

func TestAnOffsetThatMovesWithinACompactionGapIsRestored(t *testing.T) {
	for name, notice := range map[string]func(*testReplica){
		"read":       func(r *testReplica) { readAll(t, r.l, 15, 28, 1000) },
		"idle scrub": func(r *testReplica) { r.scrub() },
		"scrub":      func(r *testReplica) { must(t, r.l.ready()); r.scrub() },
		"cleaner": func(r *testReplica) {
			keyed(t, r.l, record.BatchOptions{}, 1, "other", "v")
			r.compactAll()
		},
	} {
		for batch := range 3 {
			r := gappedReplica(t)
			want := readFile(t, r.fs, segmentFile(0))
			r.restart(func() { r.flip(0, 8*(batch*len(want)/4+7)+batch) })
			notice(r)
			if r.wantDamage(""); !bytes.HasPrefix(r.bytes(), want) {
				t.Errorf("%s: the offset of batch %d is still wrong", name, batch)
			}
		}
	}
}

func TestASegmentThatAnotherBrokerRewroteKeepsItsOffsets(t *testing.T) {
	r := gappedReplica(t)
	r.restart(func() { // the same size, with another record in the first batch
		patch(t, r.fs, segmentFile(0), func(b []byte) []byte { copy(b, b[len(b)/4:len(b)/2]); b[7] = 6; return b })
		must(t, vfs.WriteFile(r.fs, "/d/"+logStartFile, []byte("0\n0\n"), 0o644)) // as that broker leaves it
	})
	want := r.bytes()
	readAll(t, r.l, 0, 28, 1000)
	r.scrub()
	if r.wantDamage(""); !bytes.Equal(r.bytes(), want) || r.m.DamageStats().Detected != 0 {
		t.Errorf("the segment was changed or reported: %+v", r.m.DamageStats())
	}
}

// moveBatch changes the base offset of batch i of the first segment.
func (r *testReplica) moveBatch(i int, by int64) {
	patch(r.t, r.fs, segmentFile(0), func(b []byte) []byte {
		s := record.Split(b)
		for range i + 1 {
			s.Next()
		}
		s.Batch().SetBaseOffset(s.Batch().BaseOffset() + by)
		return b
	})
}

func TestAnOffsetThatMovesWithinACopiedGapIsRestored(t *testing.T) {
	for name, stop := range map[string]func(*testReplica, func()){
		"active":   (*testReplica).restart,
		"inactive": func(r *testReplica, change func()) { roll(t, r.l); r.restart(change) },
		"crash":    func(r *testReplica, change func()) { r.crash(change) },
	} {
		for i, by := range []int64{1, -2, 4, -1} {
			r := newTestReplica(t)
			r.follow(0)
			r.follow(10, 20, 30)
			want := r.bytes()
			stop(r, func() { r.moveBatch(i, by) })
			if got := readAll(t, r.l, 0, 32, 1000); len(got) != 8 || got[2*i].offset != int64(10*i) || !bytes.Equal(r.bytes(), want) || r.l.EndOffset() != 32 {
				t.Errorf("%s: batch %d: read %v", name, i, got)
			}
		}
	}
}

func TestAMovedOffsetInALargeSegmentIsNotServed(t *testing.T) {
	r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	for i := range 36 {
		keyed(t, r.l, record.BatchOptions{}, 1, fmt.Sprint("key ", i/2), strings.Repeat("v", 1<<20*(i%2)))
	}
	r.compactAll()
	r.restart(func() { r.moveBatch(17, -1) })
	if got := readAll(t, r.l, 34, 36, 1000); len(got) != 1 || got[0].offset != 35 {
		t.Errorf("the record is at offset %d", got[0].offset)
	}
}

// A producer wrote the same batch at the offsets 12 and 20. Another broker has compacted the
// first away, or this one crashed before it saved the new digests.
func TestAStaleDigestMovesNoBatchToItsDuplicate(t *testing.T) {
	for name, notice := range map[string]func(*testReplica){
		"read":    func(r *testReplica) { readAll(t, r.l, 0, 22, 1000) },
		"scrub":   func(r *testReplica) { r.scrub(); must(t, r.l.ready()); r.scrub() },
		"cleaner": func(r *testReplica) { keyed(t, r.l, record.BatchOptions{}, 1, "other", "v"); r.compactAll() },
	} {
		for _, rolled := range []bool{false, true} {
			r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
			r.follow(12)
			stale := readFile(t, r.fs, filepath.Join(part, offsetSumsFile))
			must(t, r.l.TruncateTo(0))
			if r.follow(20); rolled {
				roll(t, r.l)
			}
			r.restart(func() { patch(t, r.fs, filepath.Join(part, offsetSumsFile), func([]byte) []byte { return stale }) })
			notice(r)
			if got := readAll(t, r.l, 0, 22, 1000); got[len(got)-1].offset != 21 || r.m.DamageStats().Detected != 0 || r.l.doubts.empty() {
				t.Errorf("%s, rolled=%v: read %v; %+v; doubts: %v", name, rolled, got, r.m.DamageStats(), r.l.doubts.all())
			}
		}
	}
}

// A power loss took a batch but not its digest, and the producer has sent it again.
func TestTheDigestOfALostBatchDoesNotMoveItsRetry(t *testing.T) {
	r := newTestReplica(t)
	r.follow(0, 10)
	r.crash(func() { patch(t, r.fs, segmentFile(0), func(b []byte) []byte { return b[:len(b)/2] }) })
	r.follow(2)
	want := r.bytes()
	if r.crash(func() {}); !bytes.Equal(r.bytes(), want) {
		t.Errorf("the log ends at offset %d", r.l.EndOffset())
	}
}

func TestAnOffsetThatMovesIntoTheGapAtASegmentsEndIsRestored(t *testing.T) {
	r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "segment.bytes", "1000")
	for _, key := range []string{"a", "b", "c", "c", "c"} {
		keyed(t, r.l, record.BatchOptions{}, 1, key, "v")
	}
	roll(t, r.l)
	keyed(t, r.l, record.BatchOptions{}, 1, "c", strings.Repeat("v", 800))
	r.compactAll()
	want := r.bytes()
	r.restart(func() { r.moveBatch(1, 2) })
	if readAll(t, r.l, 0, 6, 1000); !bytes.Equal(r.bytes(), want) || len(*r.l.segments.Load()) != 3 {
		t.Errorf("the offset is still wrong, in one of %d segments", len(*r.l.segments.Load()))
	}
}
