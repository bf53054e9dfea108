package replica

import (
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
)

// The log dir fails when the start reads the log in it: the controller is told so, be
// the replica to lead or to follow.
func TestALogWhoseDirectoryFailedAtTheStartIsOffline(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1"})
	if err != nil {
		t.Fatal(err)
	}
	mem, tp := vfs.NewMem(), wire.TopicPartition{Topic: "t"}
	open := func(fsys vfs.FS) (*storage.Manager, *Manager) {
		s, err := storage.Open(storage.Options{Dirs: []string{"/a", "/b"}, FS: fsys, Config: c, BrokerID: 1, Manual: true})
		if err != nil {
			t.Fatal(err)
		}
		m := NewManager(Options{BrokerID: 1, Storage: s})
		t.Cleanup(func() { m.Close(); _ = s.Close() })
		return s, m
	}
	s, m := open(mem)
	if err := s.Prefer(tp, "/b"); err != nil {
		t.Fatal(err)
	}
	apply(t, m, 4, 1, wire.UUID{}, state(0, 1, 0, 1))
	m.Partition(tp).put(t, 1)
	for _, leader := range []int32{1, 2} {
		_, m := open(vfs.NewFaulty(mem.CrashClone(vfs.KillProcess, nil), func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpRead && strings.HasSuffix(name, ".log") {
				return syscall.EIO
			}
			return nil
		}))
		if got := apply(t, m, 4, 1, wire.UUID{}, state(0, leader, 1, 1, 2)); got != "0 56" {
			t.Errorf(`leader %d: LeaderAndIsr error codes = %q, want "0 56"`, leader, got)
		}
		if p := m.Partition(tp); p == nil || p.View().Role != Offline {
			t.Errorf("leader %d: clients are not told that it is offline", leader)
		}
	}
}
