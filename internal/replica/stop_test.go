package replica

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The controller forgets a replica once its deletion succeeds. A log that returns with
// its directory would then stay forever.
func TestDeletionFailsWhileTheLogMayBeInAnOfflineDirectory(t *testing.T) {
	for name, failing := range map[string]vfs.Op{"rename": vfs.OpRename, "fsync": vfs.OpSyncDir} {
		t.Run(name, func(t *testing.T) {
			var broken atomic.Bool
			m := withTwoDirectories(t, func(op vfs.Op, path string, _ int) error {
				if broken.Load() && op == failing && strings.HasPrefix(path, "/b") {
					return syscall.EIO
				}
				return nil
			})
			for partition, dir := range []string{"/a", "/b", "/a"} {
				tp := wire.TopicPartition{Topic: "t", Partition: int32(partition)}
				if err := m.o.Storage.Prefer(tp, dir); err != nil {
					t.Fatal(err)
				}
				apply(t, m, 4, 1, wire.UUID{}, state(tp.Partition, 1, 0, 1))
			}

			broken.Store(true)
			if got := deleteReplicas(m, 0, 1); !slices.Equal(got, []wire.Code{wire.None, wire.KafkaStorageError}) {
				t.Errorf("logs in a healthy and a failing directory: %v", got)
			}
			if got := deleteReplicas(m, 1); got[0] != wire.KafkaStorageError {
				t.Errorf("the same request from the next controller: %v", got)
			}
			if got := deleteReplicas(m, 2); got[0] != wire.None {
				t.Errorf("another log in the healthy directory: %v", got)
			}
		})
	}
}

func withTwoDirectories(t *testing.T, fault func(vfs.Op, string, int) error) *Manager {
	t.Helper()
	c, err := config.NewBroker(map[string]string{"broker.id": "1"})
	if err != nil {
		t.Fatal(err)
	}
	fsys := vfs.NewFaulty(vfs.NewMem(), fault)
	s, err := storage.Open(storage.Options{Dirs: []string{"/a", "/b"}, FS: fsys, Config: c, BrokerID: 1, Manual: true})
	if err != nil {
		t.Fatal(err)
	}
	m := NewManager(Options{BrokerID: 1, Storage: s})
	t.Cleanup(func() {
		m.Close()
		_ = s.Close() // reports the failed directory
	})
	return m
}

// deleteReplicas asks for the deletion of partitions of the topic t, and returns their codes.
func deleteReplicas(m *Manager, partitions ...int32) (codes []wire.Code) {
	r := kmsg.NewPtrStopReplicaRequest()
	r.Version = 2
	r.ControllerEpoch = 1
	r.BrokerEpoch = -1
	r.DeletePartitions = true
	r.Topics = []kmsg.StopReplicaRequestTopic{{Topic: "t", Partitions: partitions}}
	for _, p := range m.StopReplica(r).Partitions {
		codes = append(codes, wire.Code(p.ErrorCode))
	}
	return codes
}
