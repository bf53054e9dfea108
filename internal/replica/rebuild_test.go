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

func TestOnlyADispensableOfflineReplicaIsRebuilt(t *testing.T) {
	c, err := config.NewBroker(map[string]string{"broker.id": "1"})
	if err != nil {
		t.Fatal(err)
	}
	disks := vfs.NewFaulty(vfs.NewMem(), func(_ vfs.Op, name string, _ int) error {
		if strings.HasPrefix(name, "/b") {
			return syscall.EIO
		}
		return nil
	})
	logs, err := storage.Open(storage.Options{Dirs: []string{"/a", "/b"}, FS: disks, Config: c, BrokerID: 1, Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	m := NewManager(Options{BrokerID: 1, Storage: logs})
	t.Cleanup(func() { m.Close(); _ = logs.Close() })
	apply(t, m, 4, 1, wire.UUID{}, state(0, 2, 1, 1, 2))
	stale := state(0, 2, 0, 1, 2)
	stale.Replicas, stale.ISR = []int32{1, 2}, []int32{2}
	m.Partition(wire.TopicPartition{Topic: "t"}).rebuild.Store(true)
	if got := apply(t, m, 4, 1, wire.UUID{}, stale); got != "0 56" {
		t.Fatalf("an earlier leader epoch: %s", got)
	}
	for _, step := range []struct {
		name          string
		requested     bool
		leader        int32
		isr, eligible []int32
		want          string
	}{
		{"not requested", false, 2, []int32{2}, nil, "0 56"},
		{"in the ISR", true, 2, []int32{1, 2}, nil, "0 56"},
		{"eligible", true, 2, []int32{2}, []int32{1}, "0 56"},
		{"no leader", true, -1, []int32{2}, nil, "0 56"},
		{"dispensable", true, 2, []int32{2}, nil, "0 0"},
	} {
		s := state(0, step.leader, 2, 1, 2)
		s.Replicas, s.ISR = []int32{1, 2}, step.isr
		wire.SetInt32s(&s.UnknownTags, wire.EligibleTag, step.eligible...)
		m.Partition(wire.TopicPartition{Topic: "t"}).rebuild.Store(step.requested)
		if got := apply(t, m, 4, 1, wire.UUID{}, s); got != step.want {
			t.Fatalf("%s: LeaderAndIsr error codes = %q, want %q", step.name, got, step.want)
		}
	}
}
