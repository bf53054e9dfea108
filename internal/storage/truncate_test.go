package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func TestTruncatingOverACorruptBatchFailsThePartitionAlone(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	defer m.Close()
	l := create(t, m, nil)
	for range 10 {
		appendPlain(t, l, 1, 1000, "v")
	}
	must(t, l.checkpoint())
	size := l.Size() / 10
	f, err := mem.OpenFile(part+"/"+layout.OffsetName(0, layout.LogSuffix), 2, 0)
	must(t, err)
	_, err = f.WriteAt([]byte{0, 0, 0, 1}, 3*size+8) // the length of the fourth batch
	must(t, err)
	must(t, f.Close())
	var damage *CorruptionError
	if err := l.TruncateTo(7); !errors.As(err, &damage) || damage.Pos != 3*size {
		t.Errorf("TruncateTo = %v, want a *CorruptionError at position %d", err, 3*size)
	}
	if m.Dirs()[0].Err != nil || l.Err() != nil || l.EndOffset() != 10 {
		t.Errorf("directories = %v, log error = %v, end offset = %d; want no errors and 10", m.Dirs(), l.Err(), l.EndOffset())
	}
	if got := readAll(t, l, 0, 3, 1<<20); len(got) != 3 {
		t.Errorf("records before the corrupt batch = %v, want 3", got)
	}
	must(t, l.TruncateTo(2)) // what lies before the damage can be cut
	if l.EndOffset() != 2 {
		t.Errorf("end offset after truncation = %d, want 2", l.EndOffset())
	}
}

// What a start finds beyond the recovery point is synced when its time comes,
// though nobody appends as a leader.
func TestWhatACrashLeftUnsyncedIsSyncedInTime(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	appendPlain(t, create(t, m, nil), 1, 1000, "v")
	o := options(t, mem.CrashClone(vfs.KillProcess, nil), c)
	must(t, m.Close())
	flushed := topicConfig(t, "flush.ms", "1000")
	o.Topic = func(string) *config.Topic { return flushed }
	m = open(t, o)
	defer m.Close()
	m.Tick(c.Now())
	l, _ := m.Log(tp0)
	set := plain(t, 1, 1000, "w")
	record.AssignOffsets(set, l.EndOffset(), 3)
	_, err := l.AppendFollower(set)
	must(t, err)
	m.Tick(c.advance(time.Minute))
	m.Tick(c.advance(time.Minute))
	if l.EndOffset() != 2 || l.FlushedOffset() != 2 || l.RecoveryPoint() != 2 {
		t.Errorf("end offset = %d, flushed offset = %d, recovery point = %d; want 2 for each", l.EndOffset(), l.FlushedOffset(), l.RecoveryPoint())
	}
}

// Halfway a restart of the log leaves nothing that could be used.
func TestAFailedRestartTakesTheDirectoryOffline(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	armed := false
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if armed && op == vfs.OpOpen && strings.HasSuffix(name, layout.LogSuffix) {
			return syscall.EIO
		}
		return nil
	})
	m := open(t, options(t, fsys, c))
	l := create(t, m, nil)
	must(t, l.TruncateFullyAndStartAt(100))
	appendPlain(t, l, 5, 0, "v")
	armed = true
	err := l.TruncateTo(50)
	armed = false
	if err == nil || m.Dirs()[0].Err == nil || !errors.Is(l.Err(), ErrOffline) {
		t.Errorf("TruncateTo = %v, directories = %v, log error = %v; want an error, the directory offline and ErrOffline", err, m.Dirs(), l.Err())
	}
	_ = m.Close()
}

// Whenever a crash comes, what a truncation over several segments leaves has no hole.
func TestATruncationThatACrashInterruptsLeavesNoHole(t *testing.T) {
	for k := 0; ; k++ {
		if k > 1000 {
			t.Fatal("there is no end of operations")
		}
		mem, c := vfs.NewMem(), newClock()
		var after *vfs.Mem
		left := -1
		fsys := vfs.NewFaulty(mem, func(vfs.Op, string, int) error {
			if left--; left == 0 {
				after = mem.CrashClone(vfs.KillProcess, nil)
			}
			return nil
		})
		m := open(t, options(t, fsys, c))
		l := create(t, m, nil)
		for range 5 {
			appendPlain(t, l, 2, 1000, "v")
			roll(t, l)
		}
		left = k + 1
		must(t, l.TruncateTo(3))
		must(t, m.Close())
		if after == nil {
			return
		}
		m = open(t, options(t, after, c))
		l, _ = m.Log(tp0)
		if got := readAll(t, l, 0, l.EndOffset(), 1<<20); int64(len(got)) != l.EndOffset() || len(got) < 2 {
			t.Errorf("a crash at operation %d leaves %d records up to %d", k, len(got), l.EndOffset())
		}
		must(t, m.Close())
	}
}

// After an unclean election a log may be cut below where DeleteRecords had its start.
func TestATruncationBelowTheStartOutlivesAKill(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	for i := range int64(10) {
		appendPlain(t, l, 10, i, "v")
	}
	l.SetHighWatermark(100)
	_, err := l.DeleteRecordsTo(50)
	must(t, err)
	must(t, l.TruncateTo(30))
	appendPlain(t, l, 10, 1, "new")
	must(t, l.Flush())
	clone := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	m = open(t, options(t, clone, c))
	defer m.Close()
	if l, _ = m.Log(tp0); l.StartOffset() != 30 || l.EndOffset() != 40 {
		t.Errorf("log spans offsets %d to %d, want 30 to 40", l.StartOffset(), l.EndOffset())
	}
}

// Segments that DeleteRecords has hidden stay on disk until retention runs.
//
//race:off tries a crash at each step
func TestACrashInATruncationBelowAllSegmentsRevivesNoDeletedRecord(t *testing.T) {
	for name, deleted := range map[string]int64{"within a segment": 105, "at a segment's base": 104, "all records": 108} {
		t.Run(name, func(t *testing.T) {
			var crashes []*vfs.Mem
			mem, rng, armed := vfs.NewMem(), seed(t), false
			m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
				if armed && (op == vfs.OpRename || op == vfs.OpSyncDir) {
					crashes = append(crashes, mem.CrashClone(vfs.KillProcess, nil), mem.CrashClone(vfs.LoseSome, rng))
				}
				return nil
			}), newClock()))
			defer m.Close()

			l := create(t, m, nil)
			must(t, l.TruncateFullyAndStartAt(100))
			for i := range 8 {
				if i > 0 && i%2 == 0 {
					roll(t, l)
				}
				appendPlain(t, l, 1, 1000, "v")
			}
			must(t, l.checkpoint())
			l.SetHighWatermark(108)
			_, err := l.DeleteRecordsTo(deleted)
			must(t, err)
			must(t, mem.SyncAll("/"))

			armed = true
			must(t, l.TruncateTo(50))
			armed = false
			if l.StartOffset() != 50 || l.EndOffset() != 50 {
				t.Fatalf("log = [%d, %d), want [50, 50)", l.StartOffset(), l.EndOffset())
			}

			for i, crashed := range crashes {
				after := reopenAfter(t, crashed, l.Config())
				start, end := after.StartOffset(), after.EndOffset()
				if start < end && start < deleted {
					t.Errorf("crash %d: log = [%d, %d), want no record below %d", i, start, end, deleted)
				}
				if after.Damaged() {
					t.Errorf("crash %d: damage = %v, want none", i, after.Damage())
				}
			}
		})
	}
}

// A leader has segments of a time when segment.bytes was larger, and sends as much as
// fits them.
func TestAFollowerTakesMoreThanASegmentAtOnce(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	one := plain(t, 1, 1000, "value")
	l := create(t, m, topicConfig(t, "segment.bytes", fmt.Sprint(2*len(one))))
	var set []byte
	for range 5 {
		set = append(set, one...)
	}
	record.AssignOffsets(set, 0, 1)
	if _, err := l.AppendFollower(set); err != nil {
		t.Fatal(err)
	}
	if _, err := l.Append(AppendRequest{Records: bytes.Clone(set), LogAppendTime: -1}); !errors.Is(err, ErrBatchTooLarge) {
		t.Errorf("leader append above the segment size: error = %v, want ErrBatchTooLarge", err)
	}
	if got := readAll(t, l, 0, 5, 1<<20); len(got) != 5 {
		t.Errorf("the follower's records = %v, want 5", got)
	}
}

// The old segments remain, so the manifest and the log start offset must still describe them.
func TestARestartThatFailsEarlyLeavesTheManifestUnchanged(t *testing.T) {
	for step, failing := range map[string]vfs.Op{"drop the mark": vfs.OpRemove, "save the manifest": vfs.OpWrite} {
		t.Run(step, func(t *testing.T) {
			mem, armed := vfs.NewMem(), false
			fsys := vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
				if armed && op == failing {
					armed = false
					return syscall.EIO
				}
				return nil
			})
			m := open(t, options(t, fsys, newClock()))
			l := markedLog(t, m)
			appendPlain(t, l, 9, 1000, "v")
			must(t, l.checkpoint())
			l.SetHighWatermark(10)
			_, err := l.DeleteRecordsTo(7)
			must(t, err)
			before := readFile(t, mem, part+"/barnabas.manifest")

			armed = true
			if err := l.TruncateFullyAndStartAt(3); !errors.Is(err, syscall.EIO) {
				t.Fatalf("error = %v, want EIO", err)
			}
			after := mem.CrashClone(vfs.KillProcess, nil)
			_ = m.Close() // the directory is offline

			if got := readFile(t, after, part+"/barnabas.manifest"); !bytes.Equal(got, before) {
				t.Errorf("manifest = %q, want %q", got, before)
			}
			if l = reopenAfter(t, after, l.Config()); l.StartOffset() != 7 || l.EndOffset() != 10 {
				t.Errorf("log = [%d, %d), want [7, 10)", l.StartOffset(), l.EndOffset())
			}
		})
	}
}

// A file that was truncated can return with its old size, and zeros in the rest of its new last page.
// An index entry beyond those zeros would make recovery skip them.
func TestAPowerLossDuringATruncationLeavesNoHole(t *testing.T) {
	const records, kept, crashesPerCall = 40, 2, 15
	rng, disk, clock := seed(t), vfs.NewMem(), newClock()
	m := open(t, options(t, disk, clock))
	l := create(t, m, nil)
	for range records {
		appendPlain(t, l, 1, 0, strings.Repeat("v", 500))
	}
	must(t, m.Close())

	var crashes []*vfs.Mem
	truncating, crashRNG := false, rand.New(rand.NewPCG(rng.Uint64(), 1))
	m = open(t, options(t, vfs.NewFaulty(disk, func(vfs.Op, string, int) error {
		for i := 0; truncating && i < crashesPerCall; i++ {
			crashes = append(crashes, disk.CrashClone(vfs.ReorderRenames, crashRNG))
		}
		return nil
	}), clock))
	l = m.Logs()[0]
	must(t, l.ready())
	truncating = true
	must(t, l.TruncateTo(kept))
	truncating = false
	must(t, m.Close())

	for _, crashed := range crashes {
		m := open(t, options(t, crashed, clock))
		l := m.Logs()[0]
		if got := len(valuesOf(t, l)); got < kept || int64(got) != l.EndOffset() {
			t.Errorf("the log has %d records and ends at %d, want no gap and at least %d", got, l.EndOffset(), kept)
		}
		must(t, m.Close())
	}
}
