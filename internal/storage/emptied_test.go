package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// twoEpochs has offsets 0-3 of epoch 1, which are durable, and 4-9 of epoch 2, which are not.
func twoEpochs(t *testing.T, fsys vfs.FS) (*Manager, *Log, *clock) {
	c := newClock()
	m := open(t, options(t, fsys, c))
	t.Cleanup(func() { _ = m.Close() }) // some tests have closed it
	l := create(t, m, topicConfig(t, "retention.ms", "1000", "file.delete.delay.ms", "0"))
	for i := range 5 {
		appendInEpoch(t, l, c, int32(1+min(i/2, 1)))
		if i == 1 {
			must(t, l.checkpoint())
			must(t, m.Checkpoint())
		}
	}
	l.SetHighWatermark(10)
	return m, l, c
}

func appendInEpoch(t *testing.T, l *Log, c *clock, epoch int32) {
	t.Helper()
	_, err := l.Append(AppendRequest{Records: plain(t, 2, c.Now().UnixMilli(), "v"), LeaderEpoch: epoch, LogAppendTime: -1})
	must(t, err)
}

func reopen(t *testing.T, fsys vfs.FS, bootID string) (*Manager, *Log) {
	o := options(t, fsys, newClock())
	o.BootID = bootID
	m := open(t, o)
	t.Cleanup(func() { _ = m.Close() }) // some tests have closed it
	l, ok := m.Log(tp0)
	if !ok {
		t.Fatal("the log is missing")
	}
	return m, l
}

func wantLogEnd(t *testing.T, when string, l *Log, start int64, want wire.LogEnd) {
	t.Helper()
	end, err := l.LogEnd()
	must(t, err)
	if l.StartOffset() != start || end.Offset != want.Offset || end.Epoch != want.Epoch || l.LatestEpoch() != want.Epoch {
		t.Errorf("%s: log = [%d, %d), last epoch %d, latest epoch %d; want [%d, %d) and epoch %d",
			when, l.StartOffset(), end.Offset, end.Epoch, l.LatestEpoch(), start, want.Offset, want.Epoch)
	}
}

var waysToEmpty = map[string]func(*Log, *clock) error{
	"DeleteRecords": func(l *Log, _ *clock) error { _, err := l.DeleteRecordsTo(-1); return err },
	"retention":     func(l *Log, c *clock) error { return l.retain(c.advance(time.Hour).UnixMilli()) },
	"a follower": func(l *Log, c *clock) error {
		return errors.Join(l.RaiseStartOffset(10), l.retainWithin(expiry{ms: -1, bytes: -1, follows: true}, c.Now().UnixMilli()))
	},
}

func TestAnEmptiedLogKeepsTheEpochOfItsLastRecord(t *testing.T) {
	want := wire.LogEnd{Epoch: 2, Offset: 10}
	for name, empty := range waysToEmpty {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			m, l, c := twoEpochs(t, mem)
			must(t, empty(l, c))

			killed, powerless := mem.CrashClone(vfs.KillProcess, nil), mem.CrashClone(vfs.LoseUnsynced, nil)
			must(t, l.TruncateTo(10))
			wantLogEnd(t, "after a truncation to its end", l, 10, want)
			must(t, m.Close())

			for how, disk := range map[string]*vfs.Mem{"a shutdown": mem, "a kill": killed, "a power loss": powerless} {
				bootID := map[bool]string{true: "another", false: "boot"}[disk == powerless]
				for restart := range 3 {
					m, l := reopen(t, disk, bootID)
					wantLogEnd(t, fmt.Sprint("after ", how, " and ", restart, " more restarts"), l, 10, want)
					must(t, l.AssignEpoch(int32(3+restart))) // it leads without records
					must(t, m.Close())
				}
			}
		})
	}
}

// Kafka and earlier releases take the first entry for the log start offset.
func TestTheCheckpointOfAnEmptiedLogBeginsAtItsStart(t *testing.T) {
	mem := vfs.NewMem()
	m, l, c := twoEpochs(t, mem)
	must(t, waysToEmpty["DeleteRecords"](l, c))
	must(t, m.Close())

	text, err := vfs.ReadFile(mem, filepath.Join(part, layout.EpochFile), layout.MaxSmallFile)
	must(t, err)
	if want := "0\n1\n2 10\n"; string(text) != want {
		t.Errorf("checkpoint = %q, want %q", text, want)
	}
	if _, l = reopen(t, mem, "boot"); l.StoredEpoch() != 2 || l.state.Load() != unloaded {
		t.Errorf("stored epoch = %d in state %d, want 2 without loading", l.StoredEpoch(), l.state.Load())
	}
}

func TestOnlyTheManifestGivesAnEmptiedLogItsEpoch(t *testing.T) {
	for name, want := range map[string]int32{"the manifest is intact": 2, "the manifest is gone": -1} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			m, l, c := twoEpochs(t, mem)
			must(t, waysToEmpty["DeleteRecords"](l, c))
			must(t, m.Close())

			patch(t, mem, filepath.Join(part, layout.EpochFile), func([]byte) []byte { return []byte("0\n1\n6 10\n") })
			if want < 0 {
				remove(t, mem, filepath.Join(part, manifest.FileName))
			}

			_, l = reopen(t, mem, "boot")
			if end, err := l.LogEnd(); err != nil || end.Epoch != want || l.StartOffset() != 10 {
				t.Errorf("log starts at %d and ends at %+v, %v; want 10 and epoch %d", l.StartOffset(), end, err, want)
			}
		})
	}
}

func TestAnEmptiedLogDropsItsEpoch(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*testing.T, *Log, *clock)
		start  int64
		want   wire.LogEnd
	}{
		"with a truncation below its start": {
			func(t *testing.T, l *Log, _ *clock) { must(t, l.TruncateTo(4)) }, 4, wire.LogEnd{Epoch: -1, Offset: 4}},
		"with a restart at a later offset": {
			func(t *testing.T, l *Log, _ *clock) { must(t, l.TruncateFullyAndStartAt(11)) }, 11, wire.LogEnd{Epoch: -1, Offset: 11}},
		"with new records": {
			func(t *testing.T, l *Log, c *clock) { appendInEpoch(t, l, c, 5) }, 10, wire.LogEnd{Epoch: 5, Offset: 12}},
		"if the partition's epoch has gone back": {
			func(_ *testing.T, l *Log, _ *clock) { l.ForgetDeletedAfter(1) }, 10, wire.LogEnd{Epoch: -1, Offset: 10}},
	} {
		for way, empty := range waysToEmpty {
			t.Run(name+"/"+way, func(t *testing.T) {
				mem := vfs.NewMem()
				m, l, c := twoEpochs(t, mem)
				must(t, empty(l, c))
				must(t, m.Close())

				m, l = reopen(t, mem, "boot")
				must(t, l.ready())
				test.change(t, l, c)
				wantLogEnd(t, "at once", l, test.start, test.want)
				must(t, m.Close())

				_, l = reopen(t, mem, "boot")
				wantLogEnd(t, "after a restart", l, test.start, test.want)
			})
		}
	}
}

func TestDeleteRecordsOnAFullDiskFailsUntilItIsSaved(t *testing.T) {
	var full atomic.Bool
	mem := vfs.NewMem()
	m, l, _ := twoEpochs(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpWrite && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))

	full.Store(true)
	for attempt := range 2 {
		if start, err := l.DeleteRecordsTo(6); !errors.Is(err, ErrDiskFull) || start != 6 || l.SavedStart() != 0 {
			t.Fatalf("attempt %d: start = %d, saved start = %d, error = %v; want 6, 0 and %v", attempt, start, l.SavedStart(), err, ErrDiskFull)
		}
	}

	full.Store(false)
	if err := m.dirs[0].savePostponedStarts(); err != nil || l.SavedStart() != 6 {
		t.Fatalf("with space: saved start = %d, error = %v; want 6 and none", l.SavedStart(), err)
	}
	if _, l = reopen(t, mem.CrashClone(vfs.LoseUnsynced, nil), "another"); l.StartOffset() != 6 {
		t.Errorf("start after a power loss = %d, want 6", l.StartOffset())
	}
}
