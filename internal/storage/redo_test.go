package storage

import (
	"errors"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/vfs"
)

const testRedoPath = "/d/" + layout.RedoFile

// useRedo has each directory create its redo file.
func useRedo(m *Manager) {
	for _, d := range m.dirs {
		d.redo.overlaps.Store(d.redo.size)
		d.maintainRedo(nil)
	}
}

// redoBroker has one log, whose first record is in its segment and whose second only in the redo file.
type redoBroker struct {
	t     *testing.T
	disk  *vfs.Mem
	clock *clock
	hook  atomic.Pointer[vfs.Hook]
	m     *Manager
	l     *Log
}

func newRedoBroker(t *testing.T) *redoBroker {
	b := &redoBroker{t: t, disk: vfs.NewMem(), clock: newClock()}
	o := fsyncing(t, allTopics, vfs.NewFaulty(b.disk, func(op vfs.Op, name string, n int) error {
		if hook := b.hook.Load(); hook != nil {
			return (*hook)(op, name, n)
		}
		return nil
	}), b.clock)
	o.RedoBytes = 4 * redo.MinSize
	b.m = open(t, o)
	t.Cleanup(func() { _ = b.m.Close() })
	useRedo(b.m)
	b.l = create(t, b.m, nil)
	appendPlain(t, b.l, 1, 0, "first")
	appendPlain(t, b.l, 1, 0, "second")
	if flushed, committed := b.l.FlushedOffset(), b.l.CommitEnd(); flushed != 1 || committed != 2 {
		t.Fatalf("flushed offset = %d, CommitEnd = %d; want 1 and 2", flushed, committed)
	}
	return b
}

func (b *redoBroker) intercept(hook vfs.Hook) { b.hook.Store(&hook) }

func (b *redoBroker) failRedoWrites(err error) {
	b.intercept(func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpWrite && name == testRedoPath {
			return err
		}
		return nil
	})
}

// wantAfterPowerLoss checks the log's end, and that a loss of acknowledged records is reported or not.
func (b *redoBroker) wantAfterPowerLoss(wantEnd int64, reported bool) {
	b.t.Helper()
	if loss, end := lossAfterPowerLoss(b.t, b.disk, unchanged); end != wantEnd || loss.MayBeAcknowledged() != reported {
		b.t.Errorf("end = %d, loss = %+v; want %d, and a report: %t", end, loss, wantEnd, reported)
	}
}

func removeMarkers(t *testing.T, disk *vfs.Mem) {
	for name := range list(t, disk, "/d/t-0") {
		if strings.HasPrefix(name, layout.RedoMarkerPrefix) {
			must(t, disk.Remove("/d/t-0/"+name))
		}
	}
	must(t, disk.SyncDir("/d/t-0"))
}

func TestWhatReplayCannotRestoreIsReported(t *testing.T) {
	flip := func(block int) func(*testing.T, *vfs.Mem) {
		return func(t *testing.T, disk *vfs.Mem) {
			patch(t, disk, testRedoPath, func(b []byte) []byte { b[block*4096+30] ^= 1; return b })
		}
	}
	for name, c := range map[string]struct {
		change func(*testing.T, *vfs.Mem)
		end    int64
	}{
		"no file":                     {func(t *testing.T, disk *vfs.Mem) { must(t, disk.Remove(testRedoPath)) }, 1},
		"a corrupt entry":             {flip(0), 1},
		"a corrupt last entry":        {flip(1), 2},
		"a corrupt block beside them": {flip(40), 3},
		"a log without its marker":    {removeMarkers, 1},
		"an emptied segment": {func(t *testing.T, disk *vfs.Mem) {
			must(t, vfs.WriteFile(disk, "/d/t-0/"+layout.OffsetName(0, ".log"), nil, 0o644))
		}, 0},
		"no checkpoint": {func(t *testing.T, disk *vfs.Mem) { must(t, disk.Remove("/d/"+layout.HighWatermarkFile)) }, 3},
		"an emptied checkpoint": {func(t *testing.T, disk *vfs.Mem) {
			must(t, vfs.WriteFile(disk, "/d/"+layout.HighWatermarkFile, nil, 0o644))
		}, 3},
		"another program's checkpoint": {func(t *testing.T, disk *vfs.Mem) {
			must(t, vfs.WriteFile(disk, "/d/"+layout.HighWatermarkFile, checkpoint.FormatOffsets(nil), 0o644))
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRedoBroker(t)
			appendPlain(t, b.l, 1, 0, "third")
			b.wantAfterPowerLoss(3, false)

			b.disk = b.disk.CrashClone(vfs.LoseUnsynced, nil)
			c.change(t, b.disk)
			must(t, b.disk.SyncAll("/"))
			b.wantAfterPowerLoss(c.end, true)
		})
	}
}

func TestACorruptFlagLeavesTheRedoFileInForce(t *testing.T) {
	for name, c := range map[string]struct {
		removed  []string
		end      int64
		reported bool
	}{
		"with the file":    {nil, 2, false},
		"without the file": {[]string{testRedoPath}, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRedoBroker(t)
			b.disk = b.disk.CrashClone(vfs.LoseUnsynced, nil)
			patch(t, b.disk, "/d/"+layout.HighWatermarkFile, func(data []byte) []byte {
				return []byte(strings.Replace(string(data), "#redo", "#rgdo", 1))
			})
			for _, path := range c.removed {
				must(t, b.disk.Remove(path))
			}
			must(t, b.disk.SyncAll("/"))
			b.wantAfterPowerLoss(c.end, c.reported)
		})
	}
}

func TestNoFlippedBitOfTheCheckpointLosesARecord(t *testing.T) {
	const path = "/d/" + layout.HighWatermarkFile
	crashed := newRedoBroker(t).disk.CrashClone(vfs.LoseUnsynced, nil)
	intact := readFile(t, crashed, path)
	for bit := range 8 * len(intact) {
		disk := crashed.CrashClone(vfs.LoseUnsynced, nil)
		patch(t, disk, path, func(b []byte) []byte { b[bit/8] ^= 1 << (bit % 8); return b })
		must(t, disk.SyncAll("/"))

		if _, end := lossAfterPowerLoss(t, disk, unchanged); end != 2 {
			t.Errorf("with bit %d of byte %d of %q flipped: end = %d, want 2", bit%8, bit/8, intact, end)
		}
	}
}

func TestALeftoverRedoFileCastsNoDoubtAfterACleanShutdown(t *testing.T) {
	b := newRedoBroker(t)
	leftover := readFile(t, b.disk, testRedoPath)
	must(t, b.m.Close())

	// As after a copy on top of an older one.
	removeMarkers(t, b.disk)
	must(t, vfs.WriteFile(b.disk, testRedoPath, leftover, 0o644))
	must(t, b.disk.Remove("/d/"+layout.HighWatermarkFile))
	must(t, b.disk.SyncAll("/"))
	b.wantAfterPowerLoss(2, false)
}

func TestReplayRestoresASegmentWithoutARebootToo(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"a copy that ends early": func(b []byte) []byte { return b[:len(b)/2+1] },
		"a flipped bit":          func(b []byte) []byte { b[len(b)-3] ^= 1; return b },
	} {
		t.Run(name, func(t *testing.T) {
			disk := newRedoBroker(t).disk.CrashClone(vfs.KillProcess, nil)
			patch(t, disk, "/d/t-0/"+layout.OffsetName(0, ".log"), change)

			m := open(t, fsyncing(t, allTopics, disk, newClock()))
			defer m.Close()
			if l, _ := m.Log(tp0); !m.dirs[0].sameCache || l.EndOffset() != 2 {
				t.Errorf("the same page cache = %t, end = %d; want true and 2", m.dirs[0].sameCache, l.EndOffset())
			}
		})
	}
}

func TestACorruptLastWriteOfRelease13LeavesEveryLogUnverified(t *testing.T) {
	b := newRedoBroker(t)
	disk := b.disk.CrashClone(vfs.LoseUnsynced, nil)
	convertToRelease13(t, disk)
	patch(t, disk, redo.Release13.Path("/d"), func(b []byte) []byte { b[30] ^= 1; return b })
	if loss, _ := lossAfterPowerLoss(t, disk.Backup(), unchanged); loss.Reason == "" || !loss.Fsynced {
		t.Errorf("loss = %+v, want that of a torn write", loss)
	}
}

func TestAReleaseWithoutReplayFindsNothingToTrust(t *testing.T) {
	b := newRedoBroker(t)
	b.m.Tick(b.clock.Now())
	marks := string(readFile(t, b.disk, "/d/"+layout.HighWatermarkFile))
	if !strings.Contains(marks, "#redo") || strings.Contains(marks, "#crc32") || strings.Contains(marks, "#fsync-transactions") {
		t.Errorf("the checkpoint is %q, want #redo and neither #crc32 nor #fsync-transactions", marks)
	}
}

func TestACleanShutdownLeavesNothingToReplay(t *testing.T) {
	b := newRedoBroker(t)
	must(t, b.m.Close())
	b.disk = b.disk.CrashClone(vfs.LoseUnsynced, nil)
	marks := string(readFile(t, b.disk, "/d/"+layout.HighWatermarkFile))
	if list(t, b.disk, "/d")[layout.RedoFile] || strings.Contains(marks, "#redo") {
		t.Errorf("the file or its flag is left: %v, %q", list(t, b.disk, "/d"), marks)
	}
	b.wantAfterPowerLoss(2, false)
}

func TestARedoFileWithoutSpaceLeavesTheFsyncsToTheLogs(t *testing.T) {
	b := newRedoBroker(t)
	b.failRedoWrites(syscall.ENOSPC)
	appendPlain(t, b.l, 1, 0, "third")
	b.wantAfterPowerLoss(3, false)
	appendPlain(t, b.l, 1, 0, "fourth")
	b.wantAfterPowerLoss(4, false)
}

func TestAMarkerIsReplacedWithoutRoomForANewFile(t *testing.T) {
	b := newRedoBroker(t)
	appendPlain(t, b.l, 1, 0, "third")
	b.intercept(func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpOpen && strings.Contains(name, layout.RedoMarkerPrefix) {
			return syscall.ENOSPC
		}
		return nil
	})
	must(t, b.l.TruncateTo(2))
	b.wantAfterPowerLoss(2, false)
}

func TestAFailedRedoWriteTakesTheDirectoryOfflineAndKeepsTheFile(t *testing.T) {
	b := newRedoBroker(t)
	b.failRedoWrites(syscall.EROFS)
	if _, err := b.l.Append(AppendRequest{Records: plain(t, 1, 0, "third"), LogAppendTime: -1}); !errors.Is(err, ErrOffline) {
		t.Errorf("Append = %v, want ErrOffline", err)
	}
	if got := b.l.CommitEnd(); got != 2 {
		t.Errorf("CommitEnd = %d, want 2", got)
	}
	_ = b.m.Close()
	b.wantAfterPowerLoss(2, false)
}

func TestAFailedReplayKeepsTheFile(t *testing.T) {
	b := newRedoBroker(t)
	b.disk = b.disk.CrashClone(vfs.LoseUnsynced, nil)
	failing := vfs.NewFaulty(b.disk, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpWrite && strings.HasSuffix(name, layout.LogSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	if _, err := Open(fsyncing(t, allTopics, failing, b.clock)); !errors.Is(err, ErrNoDir) {
		t.Fatalf("Open = %v, want ErrNoDir", err)
	}
	b.wantAfterPowerLoss(2, false)
}

func TestATruncationReplacesAMarkerThatWasRemoved(t *testing.T) {
	b := newRedoBroker(t)
	removeMarkers(t, b.disk)
	must(t, b.l.TruncateTo(1))
	appendPlain(t, b.l, 1, 0, "new")
	appendPlain(t, b.l, 1, 0, "newer")
	b.wantAfterPowerLoss(3, false)
}

func TestTheCopiesOfDeletedRecordsAreErased(t *testing.T) {
	b := newRedoBroker(t)
	gone, err := b.m.Create(wire.TopicPartition{Topic: "gone"}, wire.UUID{}, nil)
	must(t, err)
	appendPlain(t, gone, 1, 0, "first")
	appendPlain(t, gone, 1, 0, "secret")
	hasSecret := func() bool { return strings.Contains(string(readFile(t, b.disk, testRedoPath)), "secret") }
	check := func() {
		b.m.dirs[0].scheduleRedoErasure()
		b.m.dirs[0].maintainRedo(nil)
	}
	check()
	check()
	if !hasSecret() {
		t.Fatal("the file was overwritten although nothing is deleted")
	}

	must(t, b.m.Delete(gone.tp))
	check()
	appendPlain(t, b.l, 1, 0, "third")
	check()
	if hasSecret() {
		t.Error("the file still has a record of the deleted log")
	}
	b.wantAfterPowerLoss(3, false)
}

func TestAnEntryThatOverlapsATruncationCountsForNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newRedoBroker(t)
		write := func(value string) {
			_, err := b.l.Append(AppendRequest{Records: plain(t, 1, 0, value), LogAppendTime: -1, DeferSync: true})
			must(t, err)
		}
		proceed := make(chan struct{})
		b.intercept(func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpSync && name == testRedoPath {
				<-proceed
			}
			return nil
		})
		write("old")
		go b.l.dir().redo.writer.Load().share(b.l)
		synctest.Wait()

		must(t, b.l.TruncateTo(1))
		appendPlain(t, b.l, 1, 0, "new")
		write("unsynced")
		close(proceed)
		synctest.Wait()
		if got := b.l.CommitEnd(); got != 2 {
			t.Errorf("CommitEnd = %d, want 2", got)
		}

		m := open(t, fsyncing(t, allTopics, b.disk.CrashClone(vfs.LoseUnsynced, nil), b.clock))
		defer m.Close()
		if got, want := valuesOf(t, m.Logs()[0]), map[int64]string{0: "first", 1: "new"}; !maps.Equal(got, want) {
			t.Errorf("after a power loss the log has %v, want %v", got, want)
		}
	})
}

func TestLogsThatWaitTogetherShareOneFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 40
		b := newRedoBroker(t)
		for i := range int32(partitions) {
			l, err := b.m.Create(wire.TopicPartition{Topic: "many", Partition: i}, wire.UUID{}, nil)
			must(t, err)
			appendPlain(t, l, 1, 0, "first")
		}

		var fsyncs atomic.Int32
		proceed := make(chan struct{})
		b.intercept(func(op vfs.Op, _ string, _ int) error {
			if op == vfs.OpSync {
				fsyncs.Add(1)
				<-proceed
			}
			return nil
		})
		var committing sync.WaitGroup
		oneSlot := semaphore.New(1)
		for _, l := range b.m.Logs() {
			_, err := l.Append(AppendRequest{Records: plain(t, 1, 0, "v"), LogAppendTime: -1, DeferSync: true})
			must(t, err)
			committing.Go(func() { must(t, l.Commit(t.Context(), oneSlot)) })
			synctest.Wait()
		}
		close(proceed)
		committing.Wait()
		if got := fsyncs.Load(); got != 2 {
			t.Errorf("%d fsyncs, want one for the first log and one for all others", got)
		}
	})
}

func TestBusyLogsLoseNothingWhileTheRedoFileIsCreatedAndReused(t *testing.T) {
	const partitions, records = 80, 40 // enough logs for a sync of the file system
	disk := vfs.NewMem()
	o := fsyncing(t, allTopics, disk, newClock())
	o.Manual, o.RedoBytes = false, 4*redo.MinSize
	m := open(t, o)
	defer m.Close()
	m.dirs[0].redo.overlaps.Store(o.RedoBytes)
	m.dirs[0].redo.filled.Ready().Wake()

	var writing sync.WaitGroup
	for i := range int32(partitions) {
		l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{1}, topicConfig(t, "segment.bytes", "10000"))
		must(t, err)
		writing.Go(func() {
			for range records {
				appendPlain(t, l, 1, 0, strings.Repeat("v", 500))
			}
		})
	}
	writing.Wait()

	after := open(t, fsyncing(t, allTopics, disk.CrashClone(vfs.LoseUnsynced, nil), newClock()))
	defer after.Close()
	for _, l := range after.Logs() {
		if got := len(valuesOf(t, l)); got != records {
			t.Errorf("%s has %d records, want %d", l.tp, got, records)
		}
	}
	if got := len(after.Logs()); got != partitions {
		t.Errorf("%d logs, want %d", got, partitions)
	}
}
