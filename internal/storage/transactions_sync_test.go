package storage

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func openSyncingTransactions(t *testing.T, fsys vfs.FS, setting, bootID string) *Manager {
	o := options(t, fsys, newClock())
	var err error
	o.Config, err = config.NewBroker(map[string]string{"broker.id": "1", "log.flush.transactions": setting, "log.flush.visible.topics": "none"})
	must(t, err)
	o.BootID = bootID
	m := open(t, o)
	t.Cleanup(func() { must(t, m.Close()) })
	return m
}

func transactionalBatch(t *testing.T) []byte {
	return batch(t, record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: 1}}, 1, 1000, "v")
}

func TestOnlyTransactionsAreFsynced(t *testing.T) {
	for _, c := range []struct {
		name, topic string
		set         []byte
		synced      bool
	}{
		{"plain", "t", plain(t, 1, 1000, "v"), false},
		{"idempotent", "t", batch(t, record.BatchOptions{Producer: &record.Producer{ID: 1}}, 1, 1000, "v"), false},
		{"transactional", "t", transactionalBatch(t), true},
		{"commit", "t", control(t, 1, 0, true, 1), true},
		{"abort", "t", control(t, 1, 0, false, 1), true},
		{"state", topicname.Transactions, plain(t, 1, 1000, "v"), true},
	} {
		for _, setting := range []string{"true", "false"} {
			m := openSyncingTransactions(t, vfs.NewMem(), setting, "a")
			leader, err := m.Create(wire.TopicPartition{Topic: c.topic}, wire.UUID{}, nil)
			must(t, err)
			follower, err := m.Create(wire.TopicPartition{Topic: c.topic, Partition: 1}, wire.UUID{}, nil)
			must(t, err)
			want := c.synced && setting == "true"
			_, err = leader.Append(AppendRequest{Records: c.set, LogAppendTime: -1, Origin: Coordinator})
			must(t, err)
			if wait := follower.FollowerWait(c.set); (wait == WaitForTransaction) != want {
				t.Errorf("%s, %s: the follower expects wait %d", c.name, setting, wait)
			}
			_, err = follower.AppendFollower(c.set)
			must(t, err)
			for _, l := range m.Logs() {
				if synced := l.FlushedOffset() == 1; synced != want || l.CommitEnd() != 1 {
					t.Errorf("%s, %s: %s is fsynced: %t, and counts up to %d", c.name, setting, l.tp, synced, l.CommitEnd())
				}
			}
		}
	}
}

func TestNothingOvertakesTheFsyncOfATransaction(t *testing.T) {
	fsys := &syncs{FS: vfs.NewMem()}
	l := create(t, openSyncingTransactions(t, fsys, "true", "a"), topicConfig(t))
	fsys.gate = make(chan struct{})
	fsys.n = 0
	var sending sync.WaitGroup
	send := func(set []byte, end int64) {
		sending.Go(func() {
			info, err := l.Append(AppendRequest{Records: set, LogAppendTime: -1})
			if err != nil || l.FlushedOffset() == 0 {
				t.Errorf("an append has returned before the fsync: %+v, %v", info, err)
			}
		})
		for runtime.Gosched(); l.EndOffset() < end; {
			runtime.Gosched()
		}
	}
	for range 20 { // all but the first are retries
		send(transactionalBatch(t), 1)
	}
	send(plain(t, 1, 1000, "v"), 2)
	if end := l.CommitEnd(); end != 0 {
		t.Errorf("%d records count as replicated before the fsync", end)
	}
	close(fsys.gate)
	sending.Wait()
	appendPlain(t, l, 1, 1000, "v")
	if l.CommitEnd() != 3 || fsys.n != 1 {
		t.Errorf("%d records count as replicated, after %d fsyncs", l.CommitEnd(), fsys.n)
	}
}

// restartWithSurvey returns what a start on a disk finds for the only log.
func restartWithSurvey(t *testing.T, fsys vfs.FS, bootID string) (*Log, Loss) {
	survey, err := TakeSurvey(fsys, []string{"/d"}, bootID)
	must(t, err)
	m := openSyncingTransactions(t, fsys, "true", bootID)
	l := m.Logs()[0]
	return l, survey.Loss(m, l.tp, wire.UUID{})
}

func TestInheritedTransactionsAreFsyncedAtStartup(t *testing.T) {
	mem := vfs.NewMem()
	transactional(t, create(t, openSyncingTransactions(t, mem, "false", "a"), topicConfig(t)), 1, 0, 3)
	mem = mem.CrashClone(vfs.KillProcess, nil)
	openSyncingTransactions(t, mem, "true", "a")
	l, loss := restartWithSurvey(t, mem.CrashClone(vfs.LoseUnsynced, nil), "b")
	if l.EndOffset() != 3 || !loss.KeptTransactions {
		t.Fatalf("end offset after a power loss = %d with %+v, want 3 with KeptTransactions", l.EndOffset(), loss)
	}
}

func TestOnlyARebootKeepsTransactions(t *testing.T) {
	const marks = "/d/" + layout.HighWatermarkFile
	for name, c := range map[string]struct {
		change func(t *testing.T, mem *vfs.Mem, segment string)
		kept   bool
	}{
		"nothing else": {kept: true, change: func(*testing.T, *vfs.Mem, string) {}},
		"a plain batch is torn below the high watermark": {kept: true, change: func(t *testing.T, mem *vfs.Mem, segment string) {
			patch(t, mem, segment, func(b []byte) []byte { return b[:len(b)-3] })
		}},
		"a batch is corrupt": {change: func(t *testing.T, mem *vfs.Mem, segment string) {
			patch(t, mem, segment, func(b []byte) []byte {
				b[record.BatchHeaderSize] ^= 1
				return b
			})
		}},
		"a restore is announced": {change: func(t *testing.T, mem *vfs.Mem, _ string) {
			must(t, mem.Remove("/d/"+layout.BootFile))
		}},
		"another program has written a checkpoint": {change: func(t *testing.T, mem *vfs.Mem, _ string) {
			must(t, vfs.WriteFile(mem, marks, []byte("0\n0\n"), 0o644))
		}},
		"a run had the setting off": {change: func(t *testing.T, mem *vfs.Mem, _ string) {
			openSyncingTransactions(t, mem, "false", "a")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			l := create(t, openSyncingTransactions(t, mem, "true", "a"), topicConfig(t))
			transactional(t, l, 1, 0, 1)
			appendPlain(t, l, 1, 1000, "v")
			l.SetHighWatermark(2)
			must(t, l.dir().saveHighWatermarks(true))
			mem = mem.CrashClone(vfs.KillProcess, nil)
			c.change(t, mem, l.segments.Active().Path())
			_, loss := restartWithSurvey(t, mem.CrashClone(vfs.KillProcess, nil), "b")
			if loss.KeptTransactions != c.kept || !loss.MayBeAcknowledged() {
				t.Fatalf("loss = %+v, want one of possibly acknowledged records, with transactions kept: %t", loss, c.kept)
			}
		})
	}
}

func TestAHalfWrittenBatchIsToldFromDamage(t *testing.T) {
	loseSector := func(b []byte, _ int) { clear(b[1024:1536]) }
	for name, c := range map[string]struct {
		change                   func(segment []byte, lastBatch int)
		transactional, committed bool
		sameBoot                 bool
		kept                     bool
	}{
		"its first sector":            {kept: true, change: func(b []byte, last int) { clear(b[last:512]) }},
		"its last sector":             {kept: true, change: func(b []byte, _ int) { clear(b[2048:]) }},
		"a committed plain batch":     {kept: true, change: loseSector, committed: true},
		"a transaction before fsync":  {kept: true, change: loseSector, transactional: true},
		"a transaction after fsync":   {change: loseSector, transactional: true, committed: true},
		"the page cache has survived": {change: loseSector, sameBoot: true},
		"less than a sector":          {change: func(b []byte, _ int) { clear(b[1025:1536]) }},
		"damage before the sector": {change: func(b []byte, last int) {
			b[last-2] ^= 1
			loseSector(b, last)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			l := create(t, openSyncingTransactions(t, mem, "true", "a"), topicConfig(t))
			transactional(t, l, 1, 0, 1)
			options := record.BatchOptions{Transactional: c.transactional, Producer: &record.Producer{ID: 2}}
			last := batch(t, options, 1, 1000, strings.Repeat("v", 2048))
			_, err := l.Append(AppendRequest{Records: last, LogAppendTime: -1})
			must(t, err)
			if c.committed {
				l.SetHighWatermark(2)
				must(t, l.dir().saveHighWatermarks(true))
			}
			mem = mem.CrashClone(vfs.KillProcess, nil)
			patch(t, mem, l.segments.Active().Path(), func(b []byte) []byte {
				c.change(b, len(b)-len(last))
				return b
			})
			boot := "b"
			if c.sameBoot {
				boot = "a"
			}
			l, loss := restartWithSurvey(t, mem, boot)
			if loss.KeptTransactions != c.kept || l.EndOffset() > 1 {
				t.Fatalf("the log ends at %d: %+v", l.EndOffset(), loss)
			}
		})
	}
}

func TestARebootIsNoSignOfLossInTheTransactionLog(t *testing.T) {
	mem := vfs.NewMem()
	l, err := openSyncingTransactions(t, mem, "true", "a").Create(wire.TopicPartition{Topic: topicname.Transactions}, wire.UUID{}, nil)
	must(t, err)
	appendPlain(t, l, 1, 1000, "v")
	l, loss := restartWithSurvey(t, mem.CrashClone(vfs.LoseUnsynced, nil), "b")
	if l.EndOffset() != 1 || loss.Reason != "" {
		t.Fatalf("the log ends at %d: %+v", l.EndOffset(), loss)
	}
}

type mountedAs struct {
	vfs.FS
	id string
}

func (m mountedAs) MountID(string) string { return m.id }

func TestANewMountIDIsToldFromANewSuperblock(t *testing.T) {
	for _, c := range []struct {
		before, after, boot string
		onlyMount           bool
	}{
		{"mount:0:31:7", "mount:0:31:9", "a", true},
		{"mount:0:31:7", "mount:0:31:9", "b", false},
		{"ext4:100", "ext4:200", "a", false},
	} {
		mem := vfs.NewMem()
		create(t, openSyncingTransactions(t, mountedAs{mem, c.before}, "true", "a"), topicConfig(t))
		_, loss := restartWithSurvey(t, mountedAs{mem.CrashClone(vfs.KillProcess, nil), c.after}, c.boot)
		if loss.OnlyNewMount() != c.onlyMount || !strings.Contains(loss.Reason, "mount") {
			t.Errorf("%+v: loss = %+v, want a reason that names the mount, and OnlyNewMount %t", c, loss, c.onlyMount)
		}
	}
}
