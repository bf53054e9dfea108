package storage

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

func TestProducersOfDeletedRecordsAreKnownAfterACrash(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "retention.ms", "1000"))
	expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	must(t, l.checkpoint())
	appendPlain(t, l, 1, 1000, "v")
	l.SetHighWatermark(2)
	c.advance(time.Hour)
	must(t, l.retain(c.Now().UnixMilli()))
	if _, err := produce(t, l, 1, 0, 0, 1); err != nil {
		t.Fatal(err)
	}
	after := mem.CrashClone(vfs.KillProcess, nil)
	m2 := open(t, options(t, after, c))
	l2, _ := m2.Log(tp0)
	info, err := produce(t, l2, 1, 0, 0, 1)
	if err != nil || !info.Duplicate {
		t.Errorf("after retention and kill the repeat is appended again: %+v %v", info, err)
	}
	must(t, m2.Close())
	must(t, m.Close())
}

func TestProducersOfDeletedRecordsAreKnownAfterPowerLoss(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "retention.ms", "1000"))
	expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	must(t, l.checkpoint())
	l.SetHighWatermark(1)
	c.advance(time.Hour)
	must(t, l.retain(c.Now().UnixMilli()))
	appendPlain(t, l, 1, c.Now().UnixMilli(), "w")
	m.Tick(c.Now())
	must(t, l.checkpoint())
	must(t, m.dirs[0].saveRecoveryPoints(true))
	must(t, l.checkpoint())
	after := mem.CrashClone(vfs.LoseUnsynced, nil)
	o := options(t, after, c)
	o.BootID = "other"
	m2 := open(t, o)
	l2, _ := m2.Log(tp0)
	info, err := produce(t, l2, 1, 0, 0, 1)
	if err != nil || !info.Duplicate {
		t.Errorf("after retention and a power loss the repeat is appended again: %+v %v", info, err)
	}
	must(t, m2.Close())
	must(t, m.Close())
}

// A start after a clean shutdown takes a directory without a snapshot for one that never had
// a producer.
func TestACleanShutdownLeavesADurableSnapshot(t *testing.T) {
	for _, before := range []string{"", "checkpoint", "checkpoint, truncation"} { // which have written it already
		mem, c := vfs.NewMem(), newClock()
		m := open(t, options(t, mem, c))
		appendPlain(t, create(t, m, topicConfig(t)), 1, 1000, "v")
		must(t, m.Close())
		m = open(t, options(t, mem, c))
		l, _ := m.Log(tp0)
		transactional(t, l, 1, 0, 2) // 1, 2, open
		expectAt(t, 3, false)(produce(t, l, 2, 0, 0, 1))
		l.SetHighWatermark(4)
		if before != "" {
			must(t, l.checkpoint())
		}
		if before == "checkpoint, truncation" {
			appendPlain(t, l, 1, 1000, "v")
			must(t, l.TruncateTo(4))
		}
		must(t, m.Close())
		after := mem.CrashClone(vfs.LoseUnsynced, nil)
		o := options(t, after, c)
		o.BootID = "other"
		m2 := open(t, o)
		l2, _ := m2.Log(tp0)
		if lso := l2.LastStableOffset(); lso != 1 {
			t.Errorf("%q: an open transaction is forgotten: LSO %d, end %d, files %v", before, lso, l2.EndOffset(), list(t, after, "/d/t-0"))
		}
		if info, err := produce(t, l2, 2, 0, 0, 1); err != nil || !info.Duplicate {
			t.Errorf("%q: the repeat is appended again: %+v %v", before, info, err)
		}
		must(t, m2.Close())
	}
}

// However little each checkpoint has: a start does not read the whole segment.
//
//race:off writes for many producers in one goroutine
func TestASnapshotOfManyProducersIsTakenWhenEnoughHasCome(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	for id := range int64(2000) {
		expectAt(t, id, false)(produce(t, l, id, 0, 0, 1))
	}
	put := func(l *Log) (snapshots []int64) {
		t.Helper()
		for range 10 {
			appendPlain(t, l, 1, 1000, strings.Repeat("v", 100<<10))
			must(t, l.checkpoint())
		}
		snapshots, err := l.snapshots().Offsets()
		must(t, err)
		return snapshots
	}
	if got := put(l); len(got) > 0 {
		t.Errorf("snapshots after 1 MiB = %v, want none", got)
	}
	must(t, m.Checkpoint())
	killed := mem.CrashClone(vfs.KillProcess, nil)
	if got := put(l); len(got) != 1 {
		t.Errorf("snapshots after 2 MiB = %v, want 1", got)
	}
	must(t, m.Close())
	m = open(t, options(t, killed, c))
	l, _ = m.Log(tp0)
	if got := put(l); len(got) != 1 {
		t.Errorf("snapshots after 2 MiB with a crash in between = %v, want 1", got)
	}
	must(t, m.Close())
}

func TestRetentionMakesSpaceOnAFullDisk(t *testing.T) {
	mem, c, full := vfs.NewMem(), newClock(), false
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, _ string, n int) error {
		if op == vfs.OpWrite && full {
			return &vfs.ShortWrite{Written: n / 2, Err: syscall.ENOSPC}
		}
		return nil
	})
	m := open(t, options(t, fsys, c))
	l := create(t, m, topicConfig(t, "retention.ms", "1000"))
	expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	l.SetHighWatermark(1)
	full = true
	must(t, l.retain(c.advance(time.Hour).UnixMilli()))
	if l.StartOffset() != 1 || l.Err() != nil {
		t.Errorf("start offset = %d, log error = %v; want 1 and none", l.StartOffset(), l.Err())
	}
	if half, err := l.snapshots().Offsets(); len(half) > 0 || err != nil {
		t.Errorf("snapshots on the full disk = %v, %v; want no partial one", half, err)
	}
	full = false
	must(t, m.Close())
	m = open(t, options(t, fsys, c))
	l, _ = m.Log(tp0)
	if info, err := produce(t, l, 1, 0, 0, 1); err != nil || !info.Duplicate {
		t.Errorf("the repeat is appended again: %+v %v", info, err)
	}
	must(t, m.Close())
}

// The newest snapshot is older than the segment that stays: the process was killed
// right after a roll.
func TestAShutdownAfterTheLastSnapshotWasDeleted(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	must(t, l.checkpoint())
	appendPlain(t, l, 1, 1000, "v")
	roll(t, l)
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	m = open(t, options(t, killed, c))
	l, _ = m.Log(tp0)
	l.SetConfig(topicConfig(t, "retention.ms", "1000"))
	l.SetHighWatermark(2)
	m.expireProducers(c.advance(time.Hour))
	must(t, l.retain(c.Now().UnixMilli()))
	if l.StartOffset() != 2 {
		t.Fatalf("start offset = %d, want 2", l.StartOffset())
	}
	must(t, m.Close())
}

// The process was killed before it had written the snapshot of a roll.
func TestProducersOfDeletedRecordsAreKnownAfterAKillAndPowerLoss(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, nil)
	expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	roll(t, l)
	appendPlain(t, l, 1, c.advance(time.Hour).UnixMilli(), "v")
	killed := mem.CrashClone(vfs.KillProcess, nil)
	must(t, m.Close())
	m = open(t, options(t, killed, c))
	l, _ = m.Log(tp0)
	l.SetConfig(topicConfig(t, "retention.ms", "1000"))
	l.SetHighWatermark(2)
	must(t, l.retain(c.Now().UnixMilli()))
	if l.StartOffset() != 1 {
		t.Fatalf("start offset = %d, want 1", l.StartOffset())
	}
	appendPlain(t, l, 1, c.Now().UnixMilli(), "v")
	must(t, l.checkpoint())
	o := options(t, killed.CrashClone(vfs.LoseUnsynced, nil), c)
	o.BootID = "other"
	must(t, m.Close())
	m = open(t, o)
	l, _ = m.Log(tp0)
	if info, err := produce(t, l, 1, 0, 0, 1); err != nil || !info.Duplicate {
		t.Errorf("the repeat is appended again: %+v %v, files %v", info, err, list(t, o.FS, part))
	}
	must(t, m.Close())
}

// Records that were truncated come back with a power loss, and so do segments that were
// deleted: a snapshot that tells of other records must not.
func TestASnapshotIsOfTheRecordsThatAreOnTheDisk(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t))
	expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	expectAt(t, 1, false)(produce(t, l, 2, 0, 0, 1))
	must(t, l.Flush())
	must(t, l.TruncateTo(1))
	expectAt(t, 1, false)(produce(t, l, 3, 0, 0, 1))
	roll(t, l)
	l.SetHighWatermark(2)
	_, err := l.DeleteRecordsTo(2)
	must(t, err)
	must(t, l.retain(0))
	o := options(t, mem.CrashClone(vfs.LoseUnsynced, nil), c)
	o.BootID = "other"
	must(t, m.Close())
	m = open(t, o)
	l, _ = m.Log(tp0)
	for _, b := range (&crashing{t: t}).read(l) {
		if info, err := produce(t, l, b.pid, 0, 0, 1); err != nil || !info.Duplicate {
			t.Errorf("producer %d's batch at %d is appended again: %+v %v", b.pid, b.first, info, err)
		}
	}
	must(t, m.Close())
}

func TestSnapshotsAreDurableBeforeTheStartOffsetRises(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l, err := m.Create(wire.TopicPartition{Topic: snapshotTopic}, wire.UUID{}, topicConfig(t))
	must(t, err)
	appendPlain(t, l, 5, 1000, "update")
	appendPlain(t, l, 2, 1000, "snapshot")
	must(t, l.RaiseStartOffset(5))
	if l.StartOffset() != 5 || l.FlushedOffset() != 7 {
		t.Errorf("the log starts at %d and is durable up to %d", l.StartOffset(), l.FlushedOffset())
	}
}
