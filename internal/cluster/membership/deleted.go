package membership

import (
	"context"
	"slices"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/znode"
)

// DropDeletedTopics runs until ctx ends. A controller announces a deletion only
// once, so a broker misses it while it is unregistered or if that controller
// fails. After either event, it stops serving the topics that ZooKeeper no longer
// has. Their logs stay on disk, unless the controller has recorded the deletion.
func (m *Member) DropDeletedTopics(ctx context.Context, cache *metadata.Cache, replicas *replica.Manager) {
	var controllerEpoch int32
	var brokerEpoch int64
	changed := func() bool { return cache.Cluster().ControllerEpoch != controllerEpoch || m.Epoch() != brokerEpoch }
	for ctx.Err() == nil && cache.WaitFor(changed, ctx.Done()) {
		starting := controllerEpoch == 0
		controllerEpoch, brokerEpoch = cache.Cluster().ControllerEpoch, m.Epoch()
		for first := true; !starting; first = false {
			err := m.dropDeletedTopics(ctx, cache, replicas)
			if err == nil || ctx.Err() != nil {
				break
			}
			if first {
				m.log.Warn("checking for deleted topics failed; retrying", "err", err)
			}
			pacing.Sleep(ctx, retryBackoff)
		}
	}
}

func (m *Member) dropDeletedTopics(ctx context.Context, cache *metadata.Cache, replicas *replica.Manager) error {
	// Taken before the sync, so that a topic created after it is left alone.
	topics := cache.Topics()
	views := map[*replica.Partition]*replica.View{}
	for _, p := range replicas.Partitions() {
		views[p] = p.View()
	}
	if err := m.zk.Barrier(ctx); err != nil {
		return err
	}
	names, err := m.children(ctx, znode.Topics)
	if err != nil {
		return err
	}
	for p, view := range views {
		if _, exists := slices.BinarySearch(names, p.Topic); !exists {
			replicas.Drop(p, view)
		}
	}
	for _, t := range topics {
		if _, exists := slices.BinarySearch(names, t.Name); !exists && cache.Drop(t) {
			m.log.Warn("topic no longer exists in ZooKeeper; stopped serving it and kept its logs", "topic", t.Name)
		}
	}
	return nil
}

// Orphaned reports whether a log belongs to no known partition. A topic that is
// missing from a restored ZooKeeper is soon auto-created with default retention, which
// must not apply to the old logs. A log left behind by a reassignment is not orphaned.
func Orphaned(log *storage.Log, cache *metadata.Cache, replicas *replica.Manager) bool {
	tp := log.Partition()
	if replicas.Partition(tp) != nil {
		return false
	}
	t := cache.Topic(tp.Topic)
	return t == nil || t.Partition(tp.Partition) == nil || t.ID != log.TopicID()
}
