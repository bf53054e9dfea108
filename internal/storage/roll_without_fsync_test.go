package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/race"
)

// markedLog returns a replicated log of small segments, with one checkpointed record.
func markedLog(t *testing.T, m *Manager, kv ...string) *Log {
	l := create(t, m, topicConfig(t, append([]string{"segment.bytes", "300"}, kv...)...))
	l.SetReplicated(true)
	appendPlain(t, l, 1, 1000, "v")
	must(t, l.checkpoint())
	return l
}

// syncNewest imitates a kernel that writes the newest segment first.
func syncNewest(t *testing.T, mem *vfs.Mem, l *Log) {
	ref, err := l.segments.Active().File.Acquire()
	must(t, err)
	defer ref.Release()
	must(t, ref.File.Sync())
	must(t, mem.SyncDir(part))
}

func reopenAfter(t *testing.T, fsys *vfs.Mem, c *config.Topic) *Log {
	o := options(t, fsys, newClock())
	o.Topic = func(string) *config.Topic { return c }
	m := open(t, o)
	t.Cleanup(func() { must(t, m.Close()) })
	l, _ := m.Log(tp0)
	must(t, l.ready())
	return l
}

// acceptGaps loads a log, and ends its wait at the gaps before unlisted segments as a repair without
// peers does. Any other damage fails the test. A gap at the beginning raises the log start offset,
// which may pass only empty segments that were not flushed.
func acceptGaps(t *testing.T, l *Log, flushed int64) {
	t.Helper()
	must(t, l.ready())
	start, size := l.StartOffset(), l.Size()
	_, err := (&repairer{log: l}).skipUnavailable()
	if start >= flushed && l.Size() == size {
		start = max(start, l.segments.First().Base)
	}
	if err != nil || l.Damaged() || l.StartOffset() != start {
		t.Fatalf("the log starts at %d, want %d, and has the damage %v: %v", l.StartOffset(), start, l.Damage(), err)
	}
}

func TestTornTailEndsTheLog(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		mem := vfs.NewMem()
		m := open(t, options(t, mem, newClock()))
		l := markedLog(t, m, "cleanup.policy", policy)
		for range 13 {
			appendPlain(t, l, 1, 1000, "v")
		}
		syncNewest(t, mem, l)
		crashed := mem.CrashClone(vfs.LoseUnsynced, nil)
		after := reopenAfter(t, crashed, l.Config())
		if after.EndOffset() != 1 || after.everDamaged.Load() {
			t.Errorf("%s: the log ends at %d, damaged: %v", policy, after.EndOffset(), after.everDamaged.Load())
		}
		if name := layout.OffsetName(l.segments.Active().Base, layout.LogSuffix) + ".0" + layout.CutSuffix; !list(t, crashed, part)[name] {
			t.Errorf("%s: %s is missing", policy, name)
		}
		if killed := reopenAfter(t, mem.CrashClone(vfs.KillProcess, nil), l.Config()); killed.EndOffset() != 14 {
			t.Errorf("%s: after a kill the log ends at %d", policy, killed.EndOffset())
		}
		must(t, m.Close())
		for name := range list(t, mem, part) {
			if strings.HasPrefix(name, layout.MarkPrefix) {
				t.Errorf("%s survived a clean shutdown", name)
			}
		}
	}
}

// The recovery point checkpoint lags, so only the mark shows that the segment was durable.
func TestMissingDurableSegmentIsNoTornTail(t *testing.T) {
	mem := vfs.NewMem()
	m := open(t, options(t, mem, newClock()))
	defer m.Close()
	l := markedLog(t, m)
	for range 13 {
		appendPlain(t, l, 1, 1000, "v")
	}
	must(t, l.checkpoint())
	crashed := mem.CrashClone(vfs.LoseUnsynced, nil)
	must(t, crashed.Remove(l.segments.All()[1].Path()))
	if after := reopenAfter(t, crashed, l.Config()); after.EndOffset() != 14 || !after.everDamaged.Load() {
		t.Errorf("the log ends at %d, damaged: %v", after.EndOffset(), after.everDamaged.Load())
	}
}

// A follower's log has gaps of its own. Wherever the power fails, the log keeps what was
// flushed and has no other gap.
//
//race:off tries a fault at each step
func TestPowerLossAnywhereLeavesAPrefix(t *testing.T) {
	runs, rng := 400, seed(t)
	if race.Enabled {
		runs = 60
	}
	prefixAfterPowerLoss(t, 13022669943742365173) // restored a lower mark while the current one was being removed
	for range runs {
		if prefixAfterPowerLoss(t, rng.Uint64()); t.Failed() {
			return
		}
	}
}

func prefixAfterPowerLoss(t *testing.T, n uint64) {
	rng, mem := rand.New(rand.NewPCG(n, 3)), vfs.NewMem()
	var (
		l          *Log
		offsets    []int64 // of the records appended and not truncated
		crashed    *vfs.Mem
		flushed    int64
		truncating bool // offsets is uncertain
	)
	left := 1 + rng.IntN(300)
	m := open(t, options(t, vfs.NewFaulty(mem, func(vfs.Op, string, int) error {
		if l != nil && !truncating && crashed == nil {
			if left--; left == 0 {
				crashed, flushed = mem.CrashClone(vfs.LoseSome, rng), l.flushed.Load()
			}
		}
		return nil
	}), newClock()))
	defer m.Close()
	l, offsets = markedLog(t, m, "cleanup.policy", "compact,delete"), []int64{0}
	for crashed == nil {
		switch end := l.EndOffset(); rng.IntN(24) {
		case 0, 1:
			must(t, l.checkpoint())
		case 2:
			must(t, l.Flush())
		case 3:
			to := max(end-rng.Int64N(8), l.StartOffset()+1)
			truncating = true
			must(t, l.TruncateTo(to))
			must(t, l.checkpoint())
			truncating = false
			offsets = slices.DeleteFunc(offsets, func(o int64) bool { return o >= to })
		case 4:
			l.SetHighWatermark(end)
			must(t, l.RaiseStartOffset(end-2))
			must(t, l.retain(0))
		default:
			if rng.IntN(8) == 0 {
				end += 5
			}
			offsets = append(offsets, end)
			_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: end, LeaderEpoch: 1}, 1, 1000, "v"))
			must(t, err)
		}
	}
	files := slices.Sorted(maps.Keys(list(t, crashed, part)))
	after := reopenAfter(t, crashed, l.Config())
	acceptGaps(t, after, after.EndOffset())
	start, end := l.StartOffset(), after.EndOffset() // deleted segments may be back
	var got []int64
	for _, r := range readAll(t, after, start, end, 1<<20) {
		got = append(got, r.offset)
	}
	want := slices.DeleteFunc(offsets, func(o int64) bool { return o < start || o >= max(end, flushed) })
	if !slices.Equal(got, want) || after.StartOffset() > start {
		t.Errorf("run %d: [%d, %d), started at %d, flushed to %d: got %v, want %v, from %v", n, after.StartOffset(), end, start, flushed, got, want, files)
	}
}

func TestCompactedSegmentIsNoTornTail(t *testing.T) {
	mem := vfs.NewMem()
	m := open(t, options(t, mem, newClock()))
	defer m.Close()
	l := markedLog(t, m, "cleanup.policy", "compact")
	for range 13 {
		appendPlain(t, l, 1, 1000, "v")
	}
	must(t, l.Flush())
	l.SetHighWatermark(14)
	cleanAll(t, m)
	crashed := mem.CrashClone(vfs.LoseUnsynced, nil)
	must(t, crashed.RemoveAll("/d/"+layout.CleanerFile))
	after := reopenAfter(t, crashed, l.Config())
	if n := len(readAll(t, after, 0, 14, 1<<20)); after.EndOffset() != 14 || n == 14 {
		t.Errorf("the log ends at %d and has %d records", after.EndOffset(), n)
	}
}

// With every slow disk call blocked, appends continue through rolls, and the logs wait
// for their fsyncs side by side.
func TestAppendsDoNotWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stalled atomic.Bool
		var syncing atomic.Int32
		resume := make(chan struct{})
		o := options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
			if stalled.Load() && op != vfs.OpWrite && op != vfs.OpOpen {
				if op != vfs.OpReserve && op != vfs.OpWriteback {
					syncing.Add(1)
				}
				<-resume
			}
			return nil
		}), newClock())
		o.Manual = false
		m := open(t, o)
		value := strings.Repeat("v", 100<<10)
		var logs []*Log
		for i := range int32(maxFlushers + 2) {
			l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{}, topicConfig(t, "segment.bytes", fmt.Sprint(1<<20), "preallocate", "true"))
			must(t, err)
			l.SetReplicated(true)
			for range 6 { // half a segment
				appendPlain(t, l, 1, 1000, value)
			}
			logs = append(logs, l)
		}
		staggered := func() {
			pass(time.Duration(len(logs)+1) * staggerStep)
			synctest.Wait()
		}
		staggered()
		stalled.Store(true)
		for _, l := range logs {
			for range 5 {
				appendPlain(t, l, 1, 1000, value) // a wait would be reported as a deadlock
			}
		}
		staggered()
		if got := syncing.Load(); got != maxFlushers {
			t.Errorf("%d concurrent flushes", got)
		}
		last := logs[len(logs)-1]
		for range 25 {
			appendPlain(t, last, 1, 1000, value)
		}
		if n := len(last.segments.All()); n != 4 || last.RecoveryPoint() != 6 {
			t.Errorf("%d segments, recovery point %d", n, last.RecoveryPoint())
		}
		close(resume)
		staggered()
		if last.RecoveryPoint() != 36 {
			t.Errorf("recovery point %d", last.RecoveryPoint())
		}
		must(t, m.Close())
	})
}

func TestWritebackIsSpreadAndMakesNothingDurable(t *testing.T) {
	var calls int
	var failure error
	c := newClock()
	m := open(t, options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
		if op != vfs.OpWriteback {
			return nil
		}
		calls++
		return failure
	}), c))
	defer m.Close()
	l := create(t, m, nil)
	value := strings.Repeat("v", 32<<10)
	for range 256 {
		appendPlain(t, l, 1, 1000, value)
		m.Tick(c.advance(time.Millisecond))
	}
	if steps := int(l.Size() / writebackStep); calls < steps/2 || calls > 2*steps || l.FlushedOffset() != 0 || l.RecoveryPoint() != 0 {
		t.Errorf("%d writebacks of %d bytes; flushed to %d, recovery point %d", calls, l.Size(), l.FlushedOffset(), l.RecoveryPoint())
	}
	failure = syscall.EIO
	appendPlain(t, l, 32, 1000, value)
	m.Tick(c.Now())
	if !errors.Is(l.Err(), ErrOffline) {
		t.Errorf("log after a failed writeback: error = %v, want ErrOffline", l.Err())
	}
}

func TestRetentionNeedsNoSpaceForTheMark(t *testing.T) {
	full, mem := false, vfs.NewMem()
	m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if full && op == vfs.OpOpen && strings.Contains(name, layout.MarkPrefix) {
			return syscall.ENOSPC
		}
		return nil
	}), newClock()))
	defer m.Close()
	l := markedLog(t, m, "retention.bytes", "300")
	full = true
	for range 13 {
		appendPlain(t, l, 1, 1000, "v")
	}
	must(t, l.checkpoint())
	l.SetHighWatermark(14)
	must(t, l.retain(1000))
	if l.StartOffset() == 0 || l.Err() != nil || list(t, mem, part)[layout.MarkName(1)] {
		t.Errorf("the log starts at %d, with error %v and files %v", l.StartOffset(), l.Err(), list(t, mem, part))
	}
}

// The kernel reports a failed write to only one of the fsyncs in progress on a file.
func TestFailedFsyncFailsTheOneBesideIt(t *testing.T) {
	roll := func(l *Log) error {
		_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 1}, 1, 1000, strings.Repeat("v", 200)))
		return err
	}
	rolling := func(l *Log) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.mu.busy
	}
	for name, c := range map[string]struct {
		first, second func(*Log) error
		begun         func(*Log) bool // of the second
	}{
		"flush beside a roll": {roll, (*Log).Flush, func(l *Log) bool { return !l.segments.Active().Dirty.Load() }},
		"roll beside a flush": {(*Log).Flush, roll, rolling},
	} {
		var l *Log
		var failing atomic.Bool
		second := make(chan error, 1)
		m := open(t, options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
			if op != vfs.OpSync || !failing.Swap(false) {
				return nil
			}
			go func() { second <- c.second(l) }()
			for !c.begun(l) && len(second) == 0 {
				runtime.Gosched()
			}
			return syscall.EIO
		}), newClock()))
		l = create(t, m, topicConfig(t, "segment.bytes", "300"))
		l.SetReplicated(true)
		appendPlain(t, l, 1, 1000, "v")
		failing.Store(true)
		if first, second := c.first(l), <-second; first == nil || second == nil || l.FlushedOffset() != 0 || l.EndOffset() != 1 {
			t.Errorf("%s: errors %v and %v; flushed to %d of %d", name, first, second, l.FlushedOffset(), l.EndOffset())
		}
		_ = m.Close() // reports the failure
	}
}

func TestFailedWritebackFailsTheFsyncBesideIt(t *testing.T) {
	var l *Log
	m := open(t, options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpWriteback {
			return syscall.EIO
		}
		if op == vfs.OpSync && strings.HasSuffix(name, layout.LogSuffix) {
			l.dir().writeBack()
		}
		return nil
	}), newClock()))
	defer m.Close()
	l = create(t, m, nil)
	appendPlain(t, l, 1, 1000, strings.Repeat("v", writebackStep))
	if err := l.checkpoint(); !errors.Is(err, ErrOffline) || l.FlushedOffset() != 0 || l.RecoveryPoint() != 0 {
		t.Errorf("checkpoint error = %v, flushed offset = %d, recovery point = %d; want ErrOffline, 0 and 0", err, l.FlushedOffset(), l.RecoveryPoint())
	}
}

// The log is appended to and rolls during each slow disk call of a deletion.
func TestAppendsDoNotWaitForADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l *Log
		var deleting bool
		c := newClock()
		m := open(t, options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
			if deleting && (op == vfs.OpSync || op == vfs.OpSyncDir || op == vfs.OpRename || op == vfs.OpRemove) {
				deleting = false
				for range 9 {
					appendPlain(t, l, 1, 1000, "v") // a wait would be reported as a deadlock
				}
				deleting = true
			}
			return nil
		}), c))
		l = markedLog(t, m, "retention.bytes", "300")
		for range 13 {
			appendPlain(t, l, 1, 1000, "v")
		}
		l.SetHighWatermark(14)
		deleting = true
		must(t, l.retain(1000))
		l.dir().removeDue(c.advance(time.Hour))
		deleting = false
		start, end := l.StartOffset(), l.EndOffset()
		if n := len(readAll(t, l, start, end, 1<<20)); start == 0 || end == 14 || int64(n) != end-start {
			t.Errorf("%d records at offsets %d to %d, want all of them, a start above 0 and an end beyond 14", n, start, end)
		}
		must(t, m.Close())
	})
}
