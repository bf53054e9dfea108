package storage

import (
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

// cost is what an operation has asked of the file system and the heap.
type cost struct {
	calls, listed, read, written, allocations int64
}

// countingFS adds up a cost. listed counts the names in directory listings.
type countingFS struct {
	vfs.FS
	calls, listed, read, written atomic.Int64
}

func newCountingFS() *countingFS {
	c := &countingFS{}
	c.FS = vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, n int) error {
		c.calls.Add(1)
		if op == vfs.OpWrite {
			c.written.Add(int64(n))
		}
		return nil
	})
	return c
}

func (c *countingFS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := c.FS.ReadDir(name)
	c.listed.Add(int64(len(entries)))
	return entries, err
}

func (c *countingFS) Free(dir string) (free, total int64, err error) {
	c.calls.Add(1)
	return c.FS.Free(dir)
}

func (c *countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return meteredFile{file, &c.read}, nil
}

// SyncDir does nothing, because the in-memory file system would copy the whole directory.
func (c *countingFS) SyncDir(string) error {
	c.calls.Add(1)
	return nil
}

func (c *countingFS) total() cost {
	var heap runtime.MemStats
	runtime.ReadMemStats(&heap)
	return cost{c.calls.Load(), c.listed.Load(), c.read.Load(), c.written.Load(), int64(heap.Mallocs)}
}

// costOf returns the cost of work, divided by its number of operations.
func (c *countingFS) costOf(operations int, work func()) cost {
	before := c.total()
	work()
	after, n := c.total(), int64(operations)
	return cost{
		calls:       (after.calls - before.calls) / n,
		listed:      (after.listed - before.listed) / n,
		read:        (after.read - before.read) / n,
		written:     (after.written - before.written) / n,
		allocations: (after.allocations - before.allocations) / n,
	}
}

// longHistory is a log in which each segment has two keys, an aborted transaction and a leader epoch.
type longHistory struct {
	t        *testing.T
	disk     *countingFS
	clock    *clock
	m        *Manager
	l        *Log
	segments int32
}

func newLongHistory(t *testing.T, segments int) *longHistory {
	h := &longHistory{t: t, disk: newCountingFS(), clock: newClock()}
	h.m, h.l = compacted(t, h.clock, h.disk, "segment.bytes", "400", "cleanup.policy", "compact,delete", "retention.ms", "-1")
	t.Cleanup(func() { must(t, h.m.Close()) })
	for range segments {
		must(t, h.l.AssignEpoch(h.segments))
		h.addSegment()
	}
	must(t, h.l.checkpoint())
	return h
}

func (h *longHistory) addSegment() {
	keyed(h.t, h.l, record.BatchOptions{}, 1, fmt.Sprintf("%06d", h.segments), "kept", "superseded", "v")
	keyed(h.t, h.l, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 9, Sequence: h.segments}}, 1, "aborted", "v")
	mark(h.t, h.l, 9, false)
	roll(h.t, h.l)
	h.segments++
}

func (h *longHistory) restart() {
	c := h.l.Config()
	must(h.t, h.m.Close())
	h.m = open(h.t, options(h.t, h.disk, h.clock))
	h.l = h.m.Logs()[0]
	h.l.SetConfig(c)
	must(h.t, h.l.ready())
}

// repeated returns the mean cost of an operation.
func (h *longHistory) repeated(operation func()) cost {
	const times = 20
	return h.disk.costOf(times, func() {
		for range times {
			operation()
		}
	})
}

func (h *longHistory) costOfRoll() cost {
	return h.repeated(func() {
		h.addSegment()
		must(h.t, h.l.checkpoint())
	})
}

// operationsOnHistory run in this order on one log.
var operationsOnHistory = []struct {
	name    string
	measure func(*longHistory) cost
}{
	{"a roll", func(h *longHistory) cost {
		h.costOfRoll() // the first also saves the last epoch, in a file of Kafka's that has them all
		return h.costOfRoll()
	}},
	{"a roll after a restart", func(h *longHistory) cost {
		h.restart()
		return h.costOfRoll()
	}},
	{"an append with its fsync", func(h *longHistory) cost {
		return h.repeated(func() {
			keyed(h.t, h.l, record.BatchOptions{}, 1, "superseded", "v")
			must(h.t, h.l.Flush())
		})
	}},
	{"a read of committed records", func(h *longHistory) cost {
		return h.repeated(func() {
			s, err := h.l.Read(100, 1<<20, h.l.EndOffset(), true)
			must(h.t, err)
			defer s.Release()
			_, err = h.l.AbortedTransactions(100, h.l.LimitOf(s))
			must(h.t, err)
		})
	}},
	{"a compacted segment", func(h *longHistory) cost {
		return h.disk.costOf(int(h.segments), func() {
			if !h.m.cleaner.once(newCleanerRun(h.m.cleaner), h.clock.Now()) || h.l.cleaned.Load() != h.l.segments.Active().Base {
				h.t.Fatalf("the log is compacted up to offset %d", h.l.cleaned.Load())
			}
		})
	}},
}

//race:off measures its own cost
func TestTenTimesTheHistoryMakesNoOperationDearer(t *testing.T) {
	short, long := newLongHistory(t, 100), newLongHistory(t, 1000)
	for _, operation := range operationsOnHistory {
		before, after := operation.measure(short), operation.measure(long)
		t.Logf("%s: %+v, then %+v", operation.name, before, after)
		grew := func(before, after int64) bool { return after > before*3/2+1 }
		onDisk := grew(before.calls, after.calls) || grew(before.listed, after.listed) ||
			grew(before.read, after.read) || grew(before.written, after.written)
		const poolMisses = 20 // a collection empties the pools of buffers, and so does the race detector
		if onDisk || grew(before.allocations+poolMisses, after.allocations) {
			t.Errorf("%s costs %+v, and %+v with ten times the history", operation.name, before, after)
		}
	}
}

// A record arrives every few minutes. In between, all background work runs: checkpoints, retention
// of a day, and the cooling of what was verified.
func TestAWeekBringsNoSpikeOfWorkToARequest(t *testing.T) {
	disk, clock := newCountingFS(), newClock()
	m := open(t, options(t, disk, clock))
	defer func() { must(t, m.Close()) }()
	l := create(t, m, topicConfig(t, "segment.ms", "21600000", "retention.ms", "86400000"))
	const step = 11 * time.Minute
	value := strings.Repeat("v", 8000)
	for age := time.Duration(0); age < 7*24*time.Hour; age += step {
		m.Tick(clock.advance(step))
		c := disk.costOf(1, func() {
			offset := appendPlain(t, l, 1, clock.Now().UnixMilli(), value).FirstOffset
			s, err := l.Read(offset, 1<<20, offset+1, true)
			must(t, err)
			s.Release()
			l.SetHighWatermark(offset + 1)
		})
		if c.calls > 12 || c.listed > 0 || c.read > 64<<10 || c.written > 9000 {
			t.Fatalf("after %v, an append and a read of it cost %+v", age, c)
		}
	}
	if l.StartOffset() == 0 {
		t.Error("retention never ran")
	}
}

// hangingStatfs has a disk of 1 GiB with so much free, and reports that only once.
type hangingStatfs struct {
	vfs.FS
	free    int64
	first   sync.Once
	release chan struct{}
}

func (h *hangingStatfs) Free(string) (free, total int64, err error) {
	wait := h.release
	h.first.Do(func() { wait = nil })
	if wait != nil {
		<-wait
	}
	return h.free, 1 << 30, nil
}

func TestAppendsStopAtTheReserveWhileStatfsHangs(t *testing.T) {
	const room = 10 << 20
	disk := &hangingStatfs{FS: vfs.NewMem(), free: space.Reserve(0) + room, release: make(chan struct{})}
	o := options(t, disk, newClock())
	o.Manual = false
	m := open(t, o)
	defer m.Close()
	defer close(disk.release)
	l, value := create(t, m, topicConfig(t)), strings.Repeat("v", 512<<10)
	for !l.DiskFull() && l.Size() < 2*room {
		appendPlain(t, l, 1, 1, value)
	}
	if size := l.Size(); size < room || size > room+space.EstimateStep+1<<20 {
		t.Errorf("appends have stopped after %d bytes, with room for %d", size, room)
	}
}
