package storage

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// The file system reports free space, but makes no new file, as when a quota is used up.
func TestADirectoryThatTakesNoNewFileIsFullAndStaysOnline(t *testing.T) {
	other := wire.TopicPartition{Topic: "other"}
	for name, meet := range map[string]func(*Manager, *Log, *clock){
		"periodic checkpoints": func(m *Manager, _ *Log, c *clock) { m.Tick(c.advance(time.Second)) },
		"flush":                func(_ *Manager, l *Log, _ *clock) { _ = l.checkpoint() },
		"new log":              func(m *Manager, _ *Log, _ *clock) { _, _ = m.Create(other, wire.UUID{2}, nil) },
		"delete-records":       func(_ *Manager, l *Log, _ *clock) { must(t, l.RaiseStartOffset(1)) },
	} {
		for _, cause := range []error{syscall.ENOSPC, syscall.EDQUOT} {
			t.Run(fmt.Sprint(name, ": ", cause), func(t *testing.T) {
				mem, c := vfs.NewMem(), newClock()
				denied := false
				m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
					if exists, _ := vfs.Exists(mem, name); denied && op == vfs.OpOpen && !exists {
						return cause
					}
					return nil
				}), c))
				l := create(t, m, nil)
				appendPlain(t, l, 2, c.Now().UnixMilli(), "v")
				l.SetHighWatermark(2)

				denied = true
				meet(m, l, c)
				for range 10 {
					m.Tick(c.advance(syncAfter))
					if l.Err() != nil || !l.DiskFull() {
						t.Fatalf("log error = %v, disk full = %t; want none and true", l.Err(), l.DiskFull())
					}
				}

				denied = false
				m.Tick(c.advance(syncAfter))
				appendPlain(t, l, 1, c.Now().UnixMilli(), "v")
				_, err := m.Create(other, wire.UUID{2}, nil)
				must(t, err)
				m.Tick(c.advance(syncAfter))
				if saved, err := l.dir().highWatermarks.Read(); saved[l.tp] != 2 || l.RecoveryPoint() != 3 {
					t.Errorf("high watermarks %v (%v), recovery point %d", saved, err, l.RecoveryPoint())
				}
				must(t, m.Close())
			})
		}
	}
}

func TestAnFsyncThatFindsNoSpaceTakesTheDirectoryOffline(t *testing.T) {
	c, thin := newClock(), false
	m := open(t, options(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, _ string, _ int) error {
		if thin && op == vfs.OpSync {
			return syscall.ENOSPC
		}
		return nil
	}), c))
	defer m.Close()
	l := create(t, m, nil)
	thin = true
	m.Tick(c.advance(time.Second))
	if !errors.Is(l.Err(), ErrOffline) {
		t.Errorf("log after an fsync without space: error = %v, want ErrOffline", l.Err())
	}
}

func TestAfterAnEarlierFailureOfTheFileSystemEachLogIsFsynced(t *testing.T) {
	for _, ours := range []bool{false, true} {
		c, syncs, armed := newClock(), 0, false
		volume := &hookedVolume{Mem: vfs.NewMem(), synced: func() error {
			syncs++
			armed = ours
			return vfs.ErrEarlierFailure
		}}
		m := open(t, options(t, vfs.NewFaulty(volume, func(op vfs.Op, _ string, _ int) error {
			if armed && op == vfs.OpSync {
				return syscall.EIO
			}
			return nil
		}), c))
		logs := quietLogs(t, m, c)
		m.Tick(c.advance(syncAfter))
		for _, l := range logs {
			if (l.Err() != nil) != ours || (l.FlushedOffset() == 1) == ours {
				t.Fatalf("our bytes failed: %t; error %v, flushed offset %d", ours, l.Err(), l.FlushedOffset())
			}
			if !ours {
				appendPlain(t, l, 1, c.Now().UnixMilli(), "v")
			}
		}
		if err := m.Close(); syncs != 1 || err != nil {
			t.Errorf("our bytes failed: %t; %d syncs of the file system, error %v", ours, syncs, err)
		}
	}
}

func TestAShutdownOnAFullDiskFsyncsEveryLogAndIsNotMarkedClean(t *testing.T) {
	mem := vfs.NewMem()
	c := newClock()
	full := false
	m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if full && op == vfs.OpWrite {
			return syscall.ENOSPC
		}
		return nil
	}), c))
	logs := quietLogs(t, m, c)
	full = true
	must(t, m.Close())
	for _, l := range logs {
		if l.FlushedOffset() != 1 {
			t.Fatalf("%s is flushed up to offset %d", l.tp, l.FlushedOffset())
		}
	}
	if list(t, mem, "/d")[layout.CleanFile] {
		t.Error("the shutdown is marked clean although the indexes were not written")
	}
}
