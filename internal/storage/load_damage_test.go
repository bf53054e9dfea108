package storage

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/leaderepoch"
	"barnabas/internal/sys/vfs"
)

// afterCrash opens a copy of a running replica's disk, with a change.
func (r *testReplica) afterCrash(change func(*vfs.Mem)) *testReplica {
	mem := r.fs.CrashClone(vfs.KillProcess, nil)
	change(mem)
	after := &testReplica{t: r.t, fs: mem, c: r.c, m: open(r.t, options(r.t, mem, r.c))}
	r.t.Cleanup(func() { must(r.t, after.m.Close()) })
	after.l, _ = after.m.Log(tp0)
	must(r.t, after.l.ready())
	return after
}

// Recovery replaces a first epoch that the batches contradict by one that starts later.
func TestAFlippedEpochHidesNoMissingSegmentAfterACrash(t *testing.T) {
	fill := func() *testReplica {
		r := newTestReplica(t)
		for i := range 4 {
			if i == 2 {
				roll(t, r.l)
				r.restart(func() {})
			}
			_, err := r.l.Append(AppendRequest{Records: plain(t, 10, r.c.Now().UnixMilli(), "value"), LogAppendTime: -1})
			must(t, err)
		}
		r.l.SetHighWatermark(40)
		return r
	}
	r, peer, name := fill(), fill(), filepath.Join(part, layout.EpochFile)
	for bit := range 8 * len(readFile(t, r.fs, name)) {
		after := r.afterCrash(func(mem *vfs.Mem) {
			patch(t, mem, name, func(b []byte) []byte { b[bit/8] ^= 1 << (bit % 8); return b })
			remove(t, mem, segmentFile(0))
		})
		after.wantDamage("0-19")
		must(t, after.repairFrom(peer))
		after.restart(func() {})
		if must(t, after.l.ready()); after.l.StartOffset() != 0 || after.l.Damaged() {
			t.Fatalf("bit %d: the log starts at %d, with damage %v", bit, after.l.StartOffset(), after.l.Damage())
		}
	}
}

func TestSegmentsBelowAStartBeyondTheEndAreRemoved(t *testing.T) {
	r := newTestReplica(t)
	appendPlain(t, r.l, 2, r.c.Now().UnixMilli(), "v")
	r.l.SetHighWatermark(2)
	_, err := r.l.DeleteRecordsTo(2)
	must(t, err)
	after := r.afterCrash(func(mem *vfs.Mem) { patch(t, mem, segmentFile(0), func(b []byte) []byte { return b[:10] }) })
	after.m.dirs[0].removeDue(r.c.Now().Add(time.Hour))
	for name := range list(t, after.fs, part) {
		if awaitsRemoval(name) {
			t.Errorf("%s remains, want it removed", name)
		}
	}
}

func TestAnEpochMovedPastTheLogEndBlamesNoBatch(t *testing.T) {
	r := fourEpochs(t)
	_, err := r.l.Append(AppendRequest{Records: plain(t, 2, 1000, "v"), LeaderEpoch: 8, LogAppendTime: -1})
	must(t, err)
	r.restart(func() {
		patch(t, r.fs, filepath.Join(part, layout.EpochFile), func(b []byte) []byte { return []byte(strings.Replace(string(b), "8 14", "8 34", 1)) })
	})
	must(t, r.l.ready())
	r.scrub()
	if r.wantDamage(""); r.l.EpochForOffset(14) != 8 {
		t.Errorf("epochs = %v, want 8 at offset 14", r.l.epochs.All())
	}
}

// A leader that adopts a follower's records continues an epoch after it has begun its own.
func TestAnEpochThatContinuesAfterAnEmptyOneKeepsItsStart(t *testing.T) {
	var e leaderepoch.Cache
	for _, entry := range [][2]int32{{0, 0}, {1, 6}, {11, 25}, {1, 25}, {11, 28}} {
		e.Assign(entry[0], int64(entry[1]))
	}
	if got, want := fmt.Sprint(e.All()), "[{0 0} {1 6} {11 28}]"; got != want {
		t.Errorf("epochs are %v, want %v", got, want)
	}
}

func TestARaisedFirstEpochOffsetIsNotTakenForRetention(t *testing.T) {
	r := newTestReplica(t)
	for i := range 4 {
		if i == 1 {
			roll(t, r.l)
		}
		appendPlain(t, r.l, 5, r.c.Now().UnixMilli(), "v")
	}
	r.l.SetHighWatermark(20)
	r.restart(func() {
		patch(t, r.fs, filepath.Join(part, layout.EpochFile), func(b []byte) []byte { b[len(b)-2] ^= 8; return b }) // offset 0 becomes 8
		remove(t, r.fs, segmentFile(0))
	})
	if must(t, r.l.ready()); r.l.StartOffset() != 0 {
		t.Errorf("the log starts at offset %d", r.l.StartOffset())
	}
	r.wantDamage("0-4")
}
