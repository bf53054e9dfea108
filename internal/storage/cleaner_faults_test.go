package storage

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

// filling is a disk that takes what the cleaner writes until it is full.
type filling struct {
	vfs.FS
	full atomic.Bool
	free atomic.Int64
}

func newFilling() *filling {
	d := &filling{}
	d.free.Store(1 << 40)
	d.FS = vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpWrite && d.full.Load() && strings.Contains(name, layout.CleanedSuffix) {
			return syscall.ENOSPC
		}
		return nil
	})
	return d
}

func (d *filling) Free(string) (int64, int64, error) { return d.free.Load(), 1 << 40, nil }

// leftovers reports whether the directory has files that the cleaner did not finish.
func leftovers(t *testing.T, fsys vfs.FS) (names []string) {
	for name := range list(t, fsys, part) {
		if strings.HasSuffix(name, layout.CleanedSuffix) || strings.HasSuffix(name, layout.SwapSuffix) {
			names = append(names, name)
		}
	}
	return names
}

func TestTheCleanerContinuesWhenThereIsSpaceAgain(t *testing.T) {
	d, c := newFilling(), newClock()
	m, l := compacted(t, c, d)
	defer m.Close()
	for _, value := range []string{"1", "2", "3"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
		roll(t, l)
	}
	d.full.Store(true)
	run := newCleanerRun(m.cleaner)
	m.cleaner.once(run, c.Now())
	if got := contents(t, l); got != "0:a=1 1:a=2 2:a=3" || l.Err() != nil || len(leftovers(t, d)) != 0 {
		t.Fatalf("on a full disk: records = %q, log error = %v, leftovers = %v; want all three records, no error and no leftovers", got, l.Err(), leftovers(t, d))
	}
	d.full.Store(false)
	if m.cleaner.once(run, c.Now()) {
		t.Error("a log that failed a moment ago is tried again at once")
	}
	c.advance(cleanRetry)
	cleanAll(t, m)
	if got := contents(t, l); got != "2:a=3" {
		t.Errorf(`records after compaction = %q, want "2:a=3"`, got)
	}
}

func TestTheCleanerLeavesTheLastSpaceOfADisk(t *testing.T) {
	d, c := newFilling(), newClock()
	m, l := compacted(t, c, d)
	defer m.Close()
	for _, value := range []string{"1", "2", "3"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
		roll(t, l)
	}
	keep := space.Reserve(1 << 40)
	d.free.Store(keep/2 - 1)
	m.Tick(c.Now())
	run := newCleanerRun(m.cleaner)
	if m.cleaner.once(run, c.Now()) || len(leftovers(t, d)) != 0 {
		t.Errorf("the cleaner ran on a full disk or left files: %v; want neither", leftovers(t, d))
	}
	d.free.Store(keep - 1) // no records are taken, but cleaning may make room
	m.Tick(c.Now())
	if len(m.FullDirs()) != 1 {
		t.Fatalf("full directories = %v, want 1", m.FullDirs())
	}
	cleanAll(t, m)
	if got := contents(t, l); got != "2:a=3" {
		t.Errorf(`records after compaction = %q, want "2:a=3"`, got)
	}
}

// The disk fills while the cleaner copies.
func TestTheCleanerStopsWhenTheSpaceEnds(t *testing.T) {
	d, c := newFilling(), newClock()
	m, l := compacted(t, c, d)
	defer m.Close()
	value := strings.Repeat("v", 900<<10)
	for _, key := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), key, value)
	}
	roll(t, l)
	m.Tick(c.Now())
	want := contents(t, l)
	d.free.Store(1 << 20) // nobody has looked since
	run := newCleanerRun(m.cleaner)
	m.cleaner.once(run, c.Now())
	if got := contents(t, l); got != want || l.cleaned.Load() > 0 || len(leftovers(t, d)) != 0 {
		t.Errorf("cleaned offset = %d, leftovers = %v, records unchanged = %t; want the log untouched and no leftovers", l.cleaned.Load(), leftovers(t, d), got == want)
	}
	d.free.Store(1 << 40)
	m.Tick(c.advance(cleanRetry))
	cleanAll(t, m)
	if l.cleaned.Load() != l.EndOffset() || contents(t, l) != want {
		t.Errorf("cleaned offset = %d, want %d and the same records", l.cleaned.Load(), l.EndOffset())
	}
}

func TestACorruptLogIsSetAsideByTheCleaner(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem)
	defer m.Close()
	for _, value := range []string{"1", "2", "3"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
		roll(t, l)
	}
	patch(t, mem, part+"/"+layout.OffsetName(1, layout.LogSuffix), func(b []byte) []byte { b[len(b)-2] ^= 1; return b })
	run := newCleanerRun(m.cleaner)
	m.cleaner.once(run, c.Now())
	if s, _ := m.CleanerStats(); s.MaxDirtyPercent != 100 || s.Uncleanable[0].Partitions != 1 || s.Uncleanable[0].Bytes != l.Size() {
		t.Errorf("cleaner stats = %+v, want a dirty percentage of 100 and the whole log uncleanable", s)
	}
	if m.cleaner.once(run, c.advance(time.Hour)) || l.Err() != nil {
		t.Errorf("the cleaner retried an uncleanable log, or the log failed (error %v); want neither", l.Err())
	}
}

// A batch's CRC omits its offset. After compaction, a wrong one could look like a gap.
func TestTheCleanerDoesNotActOnAFlippedOffset(t *testing.T) {
	for batch := 1; batch < 4; batch++ {
		for bit := range 64 {
			r := newTestReplica(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
			for _, key := range []string{"a", "b", "a", "b"} {
				keyed(t, r.l, record.BatchOptions{}, r.c.Now().UnixMilli(), key, "value")
			}
			size := int(r.l.Size()) / 4
			roll(t, r.l)
			r.flip(0, 8*batch*size+bit)
			before := r.bytes()
			r.m.cleaner.once(newCleanerRun(r.m.cleaner), r.c.Now())
			if !slices.Equal(r.bytes(), before) || len(r.l.Damage()) == 0 {
				t.Fatalf("batch %d, bit %d: %d of %d bytes are left; damage: %v", batch, bit, len(r.bytes()), len(before), r.l.Damage())
			}
		}
	}
}

// What a failed sync says of a disk holds for the cleaner's files too (invariant 3).
func TestAFailedSyncOfTheCleanerTakesTheDirectoryOffline(t *testing.T) {
	for _, suffix := range []string{layout.LogSuffix, layout.TimeIndexSuffix} {
		c := newClock()
		m, l := compacted(t, c, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpSync && strings.HasSuffix(name, suffix+layout.CleanedSuffix) {
				return syscall.EIO
			}
			return nil
		}))
		for _, value := range []string{"1", "2", "3"} {
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
			roll(t, l)
		}
		m.cleaner.once(newCleanerRun(m.cleaner), c.Now())
		if !errors.Is(l.Err(), ErrOffline) {
			t.Errorf("log error after a failed sync of %s = %v, want ErrOffline", suffix, l.Err())
		}
		_ = m.Close() // it says so too
	}
}

// duringCleaning does something while the cleaner syncs what it copied.
func duringCleaning(t *testing.T, do func(m *Manager, c *clock)) (*Manager, *Log) {
	c := newClock()
	var m *Manager
	var armed atomic.Bool
	fsys := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpSync && strings.HasSuffix(name, layout.LogSuffix+layout.CleanedSuffix) && armed.Swap(false) {
			do(m, c)
		}
		return nil
	})
	var l *Log
	m, l = movable(t, fsys, c, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	for _, value := range []string{"1", "2", "3"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
		roll(t, l)
	}
	armed.Store(true)
	m.cleaner.once(newCleanerRun(m.cleaner), c.Now())
	if armed.Load() {
		t.Fatal("the cleaner did not reach the test's hook")
	}
	return m, l
}

func TestALogThatMovesUnderTheCleanerIsCleanedLater(t *testing.T) {
	m, l := duringCleaning(t, func(m *Manager, c *clock) {
		must(t, m.Move(tp0, "/b"))
		m.Tick(c.Now())
	})
	defer m.Close()
	if l.Dir() != "/b" {
		t.Fatalf("log directory after the move = %s, want /b", l.Dir())
	}
	roll(t, l)
	cleanAll(t, m)
	if got := contents(t, l); got != "2:a=3" {
		t.Errorf(`records after compaction = %q, want "2:a=3"`, got)
	}
}

func TestALogThatIsDeletedUnderTheCleanerIsForgotten(t *testing.T) {
	m, _ := duringCleaning(t, func(m *Manager, _ *clock) { must(t, m.Delete(tp0)) })
	defer m.Close()
	if len(m.cleaner.mu.uncleanable) != 0 {
		t.Errorf("uncleanable logs after the deletion = %v, want none", m.cleaner.mu.uncleanable)
	}
}

func TestEachCleanerThreadGetsALogOfItsOwn(t *testing.T) {
	c := newClock()
	m := open(t, options(t, vfs.NewMem(), c))
	defer m.Close()
	const logs = 4
	for i := range int32(logs) {
		l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{}, topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0"))
		must(t, err)
		superseded(t, l, 2)
	}
	for range 5000 {
		var chosen atomic.Int32
		var wg sync.WaitGroup
		start := make(chan struct{})
		for range logs {
			wg.Go(func() {
				<-start
				if _, ok := m.cleaner.choose(c.Now()); ok {
					chosen.Add(1)
				}
			})
		}
		close(start)
		wg.Wait()
		if chosen.Load() != logs {
			t.Fatalf("threads that got a log = %d, want %d", chosen.Load(), logs)
		}
		clear(m.cleaner.mu.busy)
	}
}

func TestALogThatIsDeletedBeforeItIsReadIsForgottenByTheCleaner(t *testing.T) {
	c := newClock()
	var m *Manager
	var armed atomic.Bool
	fsys := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpOpen && strings.HasSuffix(name, layout.TxnIndexSuffix) && armed.Swap(false) {
			must(t, m.Delete(tp0))
		}
		return nil
	})
	m, l := compacted(t, c, fsys)
	for _, value := range []string{"1", "2", "3"} {
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
		roll(t, l)
	}
	must(t, m.Close())
	m = open(t, options(t, fsys, c))
	defer m.Close()
	l, _ = m.Log(tp0)
	l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0"))
	l.SetHighWatermark(l.EndOffset())
	must(t, l.ready())
	armed.Store(true)
	m.cleaner.once(newCleanerRun(m.cleaner), c.Now())
	if armed.Load() {
		t.Fatal("the cleaner did not reach the test's hook")
	}
	if len(m.cleaner.mu.uncleanable) != 0 {
		t.Errorf("uncleanable logs after the deletion = %v, want none", m.cleaner.mu.uncleanable)
	}
}

// However often the cleaner is faster than a reader, that finds what there is then.
func TestAReaderOutlivesManyRoundsOfTheCleaner(t *testing.T) {
	c := newClock()
	var m *Manager
	var l *Log
	rounds, busy := 0, true
	fsys := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpOpen && strings.HasSuffix(name, layout.LogSuffix) && !busy && rounds < 10 {
			busy = true // the cleaner opens files, too
			rounds++
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "again")
			roll(t, l)
			cleanAll(t, m)
			busy = false
		}
		return nil
	})
	m, l = compacted(t, c, fsys)
	defer m.Close()
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", "1", "b", "1")
	roll(t, l)
	for _, read := range []func() error{
		func() error { s, err := l.Read(1, 1000, 2, true); s.Release(); return err },
		func() error { _, _, err := l.OffsetForTimestamp(c.Now().UnixMilli()); return err },
	} {
		for _, s := range l.segments.All() {
			s.File.Drop()
		}
		rounds, busy = 0, false
		err := read()
		busy = true
		if err != nil || rounds != 10 {
			t.Errorf("the read ended after %d rounds of the cleaner with error %v, want 10 rounds and no error", rounds, err)
		}
	}
}
