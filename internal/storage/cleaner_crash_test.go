package storage

import (
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// crashAt compacts, and opens what a crash before the first rename of a file leaves,
// or one after the pass when the file is "".
func crashAt(t *testing.T, m *Manager, l *Log, mem *vfs.Mem, c *clock, how vfs.Crash, file string) (*Manager, *Log, *vfs.Mem) {
	t.Helper()
	var clone *vfs.Mem
	replaceFS(t, l.dir(), vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if clone == nil && file != "" && op == vfs.OpRename && strings.HasSuffix(name, file) {
			clone = mem.CrashClone(how, nil)
		}
		return nil
	}))
	cleanAll(t, m)
	if file == "" {
		clone = mem.CrashClone(how, nil)
	} else if clone == nil {
		t.Fatalf("no crash: compaction has renamed no file that ends in %s", file)
	}
	cfg, o := l.Config(), options(t, clone, c)
	if how != vfs.KillProcess {
		o.BootID = "another"
	}
	must(t, m.Close())
	m = open(t, o)
	l, _ = m.Log(tp0)
	l.SetConfig(cfg)
	l.SetHighWatermark(l.EndOffset())
	return m, l, clone
}

// If compaction leaves a group's first segment as it is, loading takes it for the replacement, and removes the others.
func TestAKillDuringCompactionAndThenAPowerLossLeaveNoDamage(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01"))
	for _, key := range []string{"kept", "x"} {
		keyed(t, l, record.BatchOptions{}, 1, key, "1")
		roll(t, l)
	}
	// The large value keeps its segment out of the group.
	keyed(t, l, record.BatchOptions{}, 1, "x", strings.Repeat("2", 2000))
	roll(t, l)
	l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01", "segment.bytes", "2000"))
	l.SetHighWatermark(l.EndOffset())
	must(t, l.Flush())

	var killed []*vfs.Mem
	replaceFS(t, l.dir(), vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if op == vfs.OpSyncDir {
			killed = append(killed, mem.CrashClone(vfs.KillProcess, nil))
		}
		return nil
	}))
	cleanAll(t, m)
	must(t, m.Close())

	rng, powerLosses := seed(t), 0
	for _, disk := range killed {
		var lost []*vfs.Mem
		m := open(t, options(t, vfs.NewFaulty(disk, func(op vfs.Op, _ string, _ int) error {
			for i := 0; op == vfs.OpSyncDir && i < 20; i++ {
				lost = append(lost, disk.CrashClone(vfs.ReorderRenames, rng))
			}
			return nil
		}), c))
		must(t, m.Close())

		for _, disk := range lost {
			m := open(t, options(t, disk, c))
			l, _ := m.Log(tp0)
			holds(t, m, l, "kept")
			powerLosses++
		}
	}
	if powerLosses == 0 {
		t.Errorf("%d kills during compaction and no power loss after them, want some of both", len(killed))
	}
}

// more appends a segment, after every producer has expired.
func more(t *testing.T, m *Manager, l *Log, c *clock) {
	t.Helper()
	l.mu.Lock()
	l.mu.producers.Expire(1 << 62)
	l.mu.Unlock()
	keyed(t, l, record.BatchOptions{}, 1, "x", "1")
	roll(t, l)
	l.dir().work(&m.o)
	c.advance(time.Minute)
}

func holds(t *testing.T, m *Manager, l *Log, want string) {
	t.Helper()
	if got := contents(t, l); !strings.Contains(got, want) {
		t.Errorf("records = %.60s, want %s among them", got, want)
	}
	must(t, m.Close())
}

var (
	ofProducer9 = record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 9}}
	longValue   = strings.Repeat("v", 400)
)

// A value goes only when the one that supersedes it is on the disk.
func TestPowerLossAmidCompactionCostsNoKey(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem, "segment.bytes", "600")
	keyed(t, l, record.BatchOptions{}, 1, "a", "1", "b", longValue)
	must(t, l.Flush())
	keyed(t, l, record.BatchOptions{}, 1, "a", "2", "c", longValue)
	roll(t, l)
	m, l, _ = crashAt(t, m, l, mem, c, vfs.LoseUnsynced, "2.index.cleaned")
	holds(t, m, l, "a=")
}

// A marker goes only when a producer snapshot that knows of it is on the disk.
func TestPowerLossAfterCompactionOpensNoTransaction(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem, "cleanup.policy", "compact,delete", "retention.ms", "-1", "delete.retention.ms", "0")
	keyed(t, l, ofProducer9, 1, "a", "1")
	roll(t, l)
	mark(t, l, 9, true)
	_, err := l.DeleteRecordsTo(1)
	must(t, err)
	must(t, l.retain(c.Now().UnixMilli()))
	for range 3 {
		more(t, m, l, c)
		cleanAll(t, m)
	}
	must(t, m.Checkpoint())
	m, l, _ = crashAt(t, m, l, mem, c, vfs.LoseUnsynced, "")
	if got := l.LastStableOffset(); got != l.EndOffset() {
		t.Errorf("last stable offset = %d, want the end offset %d", got, l.EndOffset())
	}
	must(t, m.Close())
}

// The transaction index of a segment goes with it, also where a crash came between.
func TestKillsAmidSwapsLeaveNoAbortedTransaction(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem, "delete.retention.ms", "0")
	keyed(t, l, ofProducer9, 1, "a", "aborted")
	mark(t, l, 9, false)
	more(t, m, l, c)
	cleanAll(t, m)
	for range 2 {
		more(t, m, l, c)
		m, l, mem = crashAt(t, m, l, mem, c, vfs.KillProcess, "/00000000000000000000.index")
	}
	keyed(t, l, ofProducer9, 1, "b", "committed")
	mark(t, l, 9, true)
	more(t, m, l, c)
	cleanAll(t, m)
	holds(t, m, l, "b=committed")
}

// What an earlier pass left behind says nothing of a replacement whose originals have gone.
func TestALeftoverOfTheCleanerCostsNoSegment(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := compacted(t, c, mem, "segment.bytes", "1100")
	for _, k := range []string{"a", "b", "c", "d"} {
		keyed(t, l, record.BatchOptions{}, 1, k, longValue)
	}
	roll(t, l)
	must(t, vfs.WriteFile(mem, "/d/t-0/00000000000000000001.log.cleaned", nil, 0o644))
	m, l, _ = crashAt(t, m, l, mem, c, vfs.KillProcess, "2.log.swap")
	holds(t, m, l, "c=")
}

func TestTombstonesMayStayForEver(t *testing.T) {
	c := newClock()
	m, l := compacted(t, c, vfs.NewMem(), "delete.retention.ms", "9223372036854775807")
	keyed(t, l, record.BatchOptions{}, 1, "a", "-")
	for range 3 {
		more(t, m, l, c)
		cleanAll(t, m)
	}
	holds(t, m, l, "a=-")
}
