package storage

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/setaside"
	"barnabas/internal/sys/vfs"
)

// tenRecords fills several segments with offsets 100 to 109, six of them committed.
func tenRecords(t *testing.T, m *Manager) *Log {
	l := create(t, m, topicConfig(t, "segment.bytes", "250", "retention.ms", "-1"))
	must(t, l.TruncateFullyAndStartAt(100))
	for range 10 {
		appendPlain(t, l, 1, 1000, "v")
	}
	l.SetHighWatermark(106)
	must(t, l.checkpoint())
	return l
}

func setAsideOffsets(t *testing.T, fsys vfs.FS) map[int64]bool {
	offsets := map[int64]bool{}
	for name := range list(t, fsys, "/d") {
		if _, ok := layout.ParseSetAsideName(name); ok {
			for s := record.Split(readFile(t, fsys, "/d/"+name)); s.Next(); {
				must(t, s.Batch().Check())
				offsets[s.Batch().BaseOffset()] = true
			}
		}
	}
	return offsets
}

//race:off tries a fault at each step
func TestCrashDuringTruncationDestroysNoRecord(t *testing.T) {
	for _, target := range []int64{0, 100, 101, 103, 109} {
		mem, recording := vfs.NewMem(), false
		var crashes []*vfs.Mem
		crash := func(vfs.Op, string, int) error {
			if recording {
				crashes = append(crashes, mem.CrashClone(vfs.KillProcess, nil), mem.CrashClone(vfs.LoseUnsynced, nil))
			}
			return nil
		}
		m := open(t, options(t, vfs.NewFaulty(mem, crash), newClock()))
		l := tenRecords(t, m)
		recording = true
		must(t, l.TruncateTo(target))
		recording = false
		first := max(target, 100)
		if s := m.SetAsideStats(); s.Records != 110-first || s.TotalRecords != s.Records || s.TotalCommitted != max(106-first, 0) {
			t.Errorf("set-aside stats after truncation to %d = %+v, want %d records, %d of them committed", target, s, 110-first, max(106-first, 0))
		}
		must(t, m.Close())
		for i, fsys := range append(crashes, mem) {
			m := open(t, options(t, fsys, newClock()))
			l, _ := m.Log(tp0)
			found := setAsideOffsets(t, fsys)
			for _, r := range readAll(t, l, l.StartOffset(), l.EndOffset(), 1<<20) {
				found[r.offset] = true
			}
			if len(found) != 10 {
				t.Errorf("truncation to %d, crash %d: only %v remain", target, i, found)
			}
			must(t, m.Close())
		}
	}
}

func TestTruncationWaitsForDiskSpace(t *testing.T) {
	failWrites := false
	disk := &diskOf{vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
		if failWrites && op == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	}), 1 << 30}
	m := open(t, options(t, disk, newClock()))
	defer m.Close()
	l := tenRecords(t, m)
	for _, fill := range []func(){func() { disk.free = 1000 }, func() { disk.free, failWrites = 1<<30, true }} {
		fill()
		if err := l.TruncateTo(101); !errors.Is(err, syscall.ENOSPC) || l.Err() != nil || len(readAll(t, l, 100, l.EndOffset(), 1<<20)) != 10 {
			t.Fatalf("on a full disk: %v; the log ends at %d: %v", err, l.EndOffset(), l.Err())
		}
	}
	failWrites = false
	must(t, l.TruncateTo(101))
	if n := len(setAsideOffsets(t, disk)); n != 9 {
		t.Errorf("%d records set aside", n)
	}
}

func TestSetAsideFilesOutliveTheirPartitionAndExpire(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	tp := wire.TopicPartition{Topic: strings.Repeat("a.1-", 62)}
	l, err := m.Create(tp, wire.UUID{}, nil)
	must(t, err)
	for range 2 { // the same offsets in the same millisecond
		appendPlain(t, l, 3, 1000, "v")
		must(t, l.TruncateTo(0))
	}
	must(t, m.Delete(tp))
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	m.Tick(c.advance(6 * 24 * time.Hour))
	if s := m.SetAsideStats(); s.Files != 2 || s.Records != 6 || s.Bytes == 0 {
		t.Errorf("after six days: %+v", s)
	}
	m.Tick(c.advance(25 * time.Hour))
	if s := m.SetAsideStats(); s != (setaside.Stats{}) || len(setAsideOffsets(t, mem)) > 0 {
		t.Errorf("set-aside stats after a week = %+v, want zeros and no files", s)
	}
}

func TestKillDuringRecoveryLeavesNoGap(t *testing.T) {
	s := newScene(t)
	s.forgetRecoveryPoint(t)
	patch(t, s.fs, s.name(1, layout.LogSuffix), func(b []byte) []byte { b[s.starts[60][1]+70] ^= 4; return b })
	var kills []*vfs.Mem
	o := options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRename && strings.HasPrefix(name, part) {
			kills = append(kills, s.fs.CrashClone(vfs.KillProcess, nil))
		}
		return nil
	}), newClock())
	must(t, open(t, o).Close())
	if len(kills) < 3 {
		t.Fatalf("recovery renamed %d files", len(kills))
	}
	for i, fsys := range kills {
		m := open(t, options(t, fsys, newClock()))
		if l, _ := m.Log(tp0); l.EndOffset() != 65 {
			t.Errorf("kill %d: the log ends at %d, beyond the corrupt batch", i, l.EndOffset())
		}
		must(t, m.Close())
	}
}

func TestPowerLossLeavesNoGapInAReplicatedLog(t *testing.T) {
	mem := vfs.NewMem()
	m := open(t, options(t, mem, newClock()))
	defer m.Close()
	l := tenRecords(t, m)
	l.SetReplicated(true)
	for range 10 {
		appendPlain(t, l, 1, 1000, "v")
	}
	// The kernel may write the newest segment first.
	newest, err := l.segments.Active().File.Acquire()
	must(t, err)
	must(t, errors.Join(newest.File.Sync(), mem.SyncDir(part)))
	newest.Release()
	o := options(t, mem.CrashClone(vfs.LoseUnsynced, nil), newClock())
	o.BootID = "another boot"
	after := open(t, o)
	defer after.Close()
	l, _ = after.Log(tp0)
	if n := len(readAll(t, l, 100, l.EndOffset(), 1<<20)); int64(n) != l.EndOffset()-100 {
		t.Errorf("%d records from offset 100 to %d", n, l.EndOffset())
	}
}

func TestTimestampInMicrosecondsIsReported(t *testing.T) {
	for setting, policy := range map[string]string{"retention.ms": "delete", "min.compaction.lag.ms": "compact"} {
		c := newClock()
		m := open(t, options(t, vfs.NewMem(), c))
		l := create(t, m, topicConfig(t, "cleanup.policy", policy, setting, "1000"))
		want := FutureTimestamp{Segment: part + "/" + layout.OffsetName(0, layout.LogSuffix), Timestamp: c.Now().UnixMicro(), EndOffset: 1, Setting: setting}
		appendPlain(t, l, 1, want.Timestamp, "v")
		m.Tick(c.advance(time.Hour))
		if got := l.FutureTimestamp(); got == nil || *got != want {
			t.Errorf("future timestamp = %+v, want %+v", got, want)
		}
		must(t, m.Close())
	}
}

func TestOnlyAnUncommittedTailAfterACleanElectionIsMarked(t *testing.T) {
	for name, tc := range map[string]struct {
		cause            truncationCause
		offset           int64
		complete, marked bool
	}{
		"at the high watermark":    {cleanElection, 106, true, true},
		"below the high watermark": {cleanElection, 105, true, false},
		"after a possible loss":    {cleanElection, 106, false, false},
		"for another cause":        {unexplained, 106, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			c := newClock()
			o := options(t, mem, c)
			o.LeaderIsComplete = func(*Log, int64) bool { return tc.complete }
			m := open(t, o)
			must(t, tenRecords(t, m).truncateFor(tc.cause, tc.offset))
			crashed := mem.CrashClone(vfs.LoseUnsynced, nil)
			must(t, m.Close())

			m = open(t, options(t, crashed, c))
			defer m.Close()
			m.Tick(c.advance(time.Hour))
			kept := m.KeptFiles()[0]
			if (len(kept.Uncommitted) > 0) != tc.marked || (kept.SetAside > 0) == tc.marked {
				t.Errorf("after a power loss: %+v", kept)
			}
			if s := m.SetAsideStats(); s.Records != 110-tc.offset {
				t.Errorf("not all records are counted: %+v", s)
			}
			m.Tick(c.advance(8 * 24 * time.Hour))
			for file := range list(t, crashed, "/d") {
				if strings.Contains(file, "uncommitted") || strings.Contains(file, "set-aside") {
					t.Errorf("%s has not expired", file)
				}
			}
		})
	}
}
