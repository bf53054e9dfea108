package storage

import (
	"fmt"
	"io/fs"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// counting counts the calls that change names or reach the disk.
type counting struct {
	vfs.FS
	opens, renames, syncs atomic.Int64
}

func (c *counting) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	c.opens.Add(1)
	return c.FS.OpenFile(name, flag, perm)
}

func (c *counting) Rename(from, to string) error {
	c.renames.Add(1)
	return c.FS.Rename(from, to)
}

func (c *counting) SyncDir(name string) error {
	c.syncs.Add(1)
	return c.FS.SyncDir(name)
}

func TestAShutdownDoesNothingForLogsInWhichNothingChanged(t *testing.T) {
	const n = 50
	c := newClock()
	fsys := &counting{FS: vfs.NewMem()}
	m := open(t, options(t, fsys, c))
	for i := range int32(n) {
		l, err := m.Create(wire.TopicPartition{Topic: "idle", Partition: i}, wire.NewUUID(), nil)
		must(t, err)
		must(t, l.AssignEpoch(0))
		if i%2 == 0 {
			appendPlain(t, l, 3, 1000, "v")
		}
	}
	m.Tick(c.advance(time.Second))
	must(t, m.Close())
	for round := range int32(3) {
		m = open(t, options(t, fsys, c))
		for _, l := range m.Logs() {
			must(t, l.AssignEpoch(2*round+1))
			if l.state.Load() == loaded {
				t.Fatal("a leader of a log that was left cleanly loads it")
			}
			if l.LatestEpoch() != 2*round+1 || l.EpochForOffset(l.EndOffset()) != 2*round+1 {
				t.Fatalf("epochs = %v, want %d as the latest and at the end offset", entriesOf(&l.epochs), 2*round+1)
			}
			must(t, l.AssignEpoch(2*round+2))
		}
		m.Tick(c.advance(time.Second))
		for _, n := range []*atomic.Int64{&fsys.opens, &fsys.renames, &fsys.syncs} {
			n.Store(0)
		}
		must(t, m.Close())
		if got := fmt.Sprint(fsys.opens.Load() < 10, fsys.renames.Load() < 6, fsys.syncs.Load() < 6); got != "true true true" {
			t.Fatalf("a stop of %d logs: %d files opened, %d renames, %d directories synced", n, fsys.opens.Load(), fsys.renames.Load(), fsys.syncs.Load())
		}
	}
	files := list(t, fsys, "/d/idle-1")
	if len(files) != 1 || !files[layout.PartitionFile] {
		t.Fatalf("files of an empty log = %v, want only partition.metadata", files)
	}
}

// All has been synced but the snapshots, which a start after a clean shutdown relies on.
func TestAShutdownSyncsManyQuietLogsAtOnce(t *testing.T) {
	c := newClock()
	fsys := &counting{FS: vfs.NewMem()}
	m := open(t, options(t, fsys, c))
	for i := range int32(100) {
		l, err := m.Create(wire.TopicPartition{Topic: "quiet", Partition: i}, wire.NewUUID(), nil)
		must(t, err)
		expectAt(t, 0, false)(produce(t, l, 1, 0, 0, 1))
	}
	m.Tick(c.advance(2 * time.Minute))
	fsys.syncs.Store(0)
	must(t, m.Close())
	if got := fsys.syncs.Load(); got >= 10 {
		t.Errorf("directories synced at shutdown = %d, want fewer than 10", got)
	}
}

// A stop comes before file.delete.delay.ms is over, and nobody uses the log after it:
// its deleted segments go all the same.
func TestDeletedSegmentsOfAnIdleLogGoAfterARestart(t *testing.T) {
	for _, policy := range []string{"delete", "compact"} {
		mem, c := vfs.NewMem(), newClock()
		o := options(t, mem, c)
		o.Topic = func(string) *config.Topic {
			return topicConfig(t, "cleanup.policy", policy, "retention.ms", "1000", "min.cleanable.dirty.ratio", "0")
		}
		m := open(t, o)
		l := create(t, m, nil)
		for _, value := range []string{"1", "2"} {
			keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "a", value)
			roll(t, l)
		}
		l.SetHighWatermark(l.EndOffset())
		if policy == "compact" {
			cleanAll(t, m)
		} else {
			must(t, l.retain(c.advance(time.Minute).UnixMilli()))
		}
		must(t, m.Close())
		deleted := func() (names []string) {
			for name := range list(t, mem, part) {
				if awaitsRemoval(name) {
					names = append(names, name)
				}
			}
			return names
		}
		if len(deleted()) == 0 {
			t.Fatalf("%s: no segment was marked as deleted, want at least 1", policy)
		}
		m = open(t, o)
		m.Tick(c.advance(time.Hour))
		m.Tick(c.advance(time.Second))
		if left := deleted(); len(left) > 0 {
			t.Errorf("%s: deleted segments after the restart = %v, want none", policy, left)
		}
		must(t, m.Close())
	}
}

// Where nothing can expire, the directory of a log that nobody uses is looked into once.
func TestRetentionLeavesAnIdleLogThatKeepsAllAlone(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	appendPlain(t, create(t, m, nil), 1, 1000, "v")
	must(t, m.Close())
	fsys, looks := countOf(mem, vfs.OpReadDir, func(name string) bool { return name == part })
	o := options(t, fsys, c)
	o.Topic = func(string) *config.Topic { return topicConfig(t, "retention.ms", "-1") }
	m = open(t, o)
	*looks = 0
	for range 5 {
		m.Tick(c.advance(time.Hour))
	}
	if *looks != 1 {
		t.Errorf("it was looked into %d times", *looks)
	}
	must(t, m.Close())
}
