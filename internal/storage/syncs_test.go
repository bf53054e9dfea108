package storage

import (
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// single is a file system without a call that syncs all of it.
type single struct{ vfs.FS }

func (single) OpenVolume(string) (vfs.Volume, error) { return vfs.NoVolume, nil }

// Of many logs that wait for a sync, at a stop and after a kill, all get it at once,
// or each its own where there is no such call.
func TestManyLogsAreSyncedAtOnce(t *testing.T) {
	for _, whole := range []bool{true, false} {
		mem, c := vfs.NewMem(), newClock()
		start := func() (*Manager, *int) {
			fsys, syncs := countOf(mem, vfs.OpSync, func(name string) bool { return strings.HasSuffix(name, layout.LogSuffix) })
			if !whole {
				fsys = single{fsys}
			}
			o := options(t, fsys, c)
			o.Topic = func(string) *config.Topic { return topicConfig(t, "flush.messages", "1") }
			return open(t, o), syncs
		}
		m, _ := start()
		const logs = 100
		for i := range int32(logs) {
			l, err := m.Create(wire.TopicPartition{Topic: "t", Partition: i}, wire.UUID{}, nil)
			must(t, err)
			appendPlain(t, l, 1, 1000, "v")
		}
		mem = mem.CrashClone(vfs.KillProcess, nil)
		must(t, m.Close())
		m, syncs := start()
		for _, l := range m.Logs() {
			if l.CommitEnd() < l.EndOffset() {
				must(t, l.Flush())
			}
		}
		if *syncs > 0 == whole {
			t.Errorf("after a kill: %d syncs of %d logs", *syncs, logs)
		}
		for _, l := range m.Logs() {
			l.SetConfig(topicConfig(t))
			appendPlain(t, l, 1, 1000, "v")
		}
		*syncs = 0
		must(t, m.Close())
		if *syncs > 0 == whole {
			t.Errorf("at a stop: %d syncs of %d logs", *syncs, logs)
		}
	}
}

func TestALogDirectoryWithNewParentsSurvivesAPowerLoss(t *testing.T) {
	mem := vfs.NewMem()
	o := options(t, mem, newClock())
	o.Dirs = []string{"/new/parents/logs"}
	m := open(t, o)
	defer m.Close()
	l := create(t, m, topicConfig(t, "flush.messages", "1"))
	appendPlain(t, l, 1, 1000, "v")
	o.FS = mem.CrashClone(vfs.LoseUnsynced, nil)
	after := open(t, o)
	defer after.Close()
	if found, ok := after.Log(l.tp); !ok || found.EndOffset() != 1 {
		t.Fatal("the fsynced record is gone")
	}
}

// A killed process leaves files and names that only the page cache has. The next one must not take them for durable.
func TestAnFsyncedRecordSurvivesAPowerLossThatFollowsAKill(t *testing.T) {
	id := wire.UUID{1}
	for name, beforeKill := range map[string]func(*Log){
		"created": func(*Log) {},
		"written": func(l *Log) { appendPlain(t, l, 1, 1000, "v") },
		"rolled": func(l *Log) {
			appendPlain(t, l, 1, 1000, "v")
			must(t, l.checkpoint())
			must(t, l.dir().saveRecoveryPoints(true))
			roll(t, l)
		},
	} {
		for cleanRestarts := range 2 {
			r := newTestReplica(t)
			must(t, r.l.SetTopicID(id))
			beforeKill(r.l)
			killed := r.fs.CrashClone(vfs.KillProcess, nil)
			r = r.reopenedOn(killed, killed)
			for range cleanRestarts {
				r.restart(func() {})
			}
			appendPlain(t, r.l, 1, 1000, "v")
			must(t, r.l.Flush())

			after := open(t, options(t, killed.CrashClone(vfs.LoseUnsynced, nil), r.c))
			if l, ok := after.Log(tp0); !ok {
				t.Errorf("%s, %d clean restarts: the log is gone, want it kept", name, cleanRestarts)
			} else if l.EndOffset() != r.l.EndOffset() || l.TopicID() != id {
				t.Errorf("%s, %d clean restarts: end offset %d and topic id %s, want %d and %s",
					name, cleanRestarts, l.EndOffset(), l.TopicID(), r.l.EndOffset(), id)
			}
			must(t, after.Close())
		}
	}
}
