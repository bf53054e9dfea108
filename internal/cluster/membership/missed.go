package membership

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// missedDeletionRetention is how long a deletion is kept for a broker that stays away.
const missedDeletionRetention = 30 * 24 * time.Hour

// ApplyMissedDeletions deletes the logs of topics whose deletion completed without this broker,
// and of replicas that were removed from it (invariant 8), until ctx ends. It keeps watching, because
// a deletion that skipped the broker may complete after it has registered.
func (m *Member) ApplyMissedDeletions(ctx context.Context, replicas *replica.Manager) {
	dir := znode.DeletedReplicasPath(m.id)
	wake, cancel := m.zk.Subscribe(dir)
	defer cancel()

	for first, failing := true, false; ; first = false {
		_, exists, err := m.zk.ExistsW(ctx, dir)
		waiting := false
		if exists {
			if _, _, err = m.zk.ChildrenW(ctx, dir); err == nil {
				waiting, err = m.applyDeletionRecords(ctx, replicas)
			}
		}
		if first {
			m.expireMissedDeletions(ctx)
		}

		var retry <-chan time.Time
		if err != nil || waiting {
			retry = time.After(retryBackoff)
		}
		newFailure := err != nil && !failing
		if newFailure && ctx.Err() == nil && m.zk.Connected() {
			m.log.Warn("applying missed deletions failed; retrying", "err", err)
		}
		failing = err != nil

		select {
		case <-wake:
		case <-retry:
		case <-ctx.Done():
			return
		}
	}
}

func (m *Member) applyMissedDeletions(ctx context.Context, replicas *replica.Manager) error {
	_, err := m.applyDeletionRecords(ctx, replicas)
	return err
}

// applyDeletionRecords reports whether any record has to be examined again.
func (m *Member) applyDeletionRecords(ctx context.Context, replicas *replica.Manager) (waiting bool, err error) {
	dir := znode.DeletedReplicasPath(m.id)
	names, err := m.children(ctx, dir)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return false, err
	}
	for _, name := range names {
		id, err := wire.ParseUUID(name)
		if err != nil || id.IsZero() {
			continue
		}
		if err := m.applyMissedDeletion(ctx, dir+"/"+name, id, replicas); err != nil && !errors.Is(err, jute.ErrNoNode) {
			return false, err
		}
	}
	return m.applyRemovals(ctx, names, replicas)
}

func (m *Member) applyMissedDeletion(ctx context.Context, path string, id wire.UUID, replicas *replica.Manager) error {
	node, err := m.read(ctx, path)
	if err != nil {
		return err
	}
	name := string(node.Data)

	// In this order, because the controller deletes the request after the topic.
	reads, err := m.zk.GetMany(ctx, []string{znode.DeleteTopicPath(name), znode.TopicPath(name)}, false)
	if err != nil {
		return err
	}
	if err := reads[1].Err; err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}

	t, err := znode.DecodeTopic(reads[1].Data)
	same := err == nil && t.ID == id
	var reused time.Time // since when another topic has the name
	if reads[1].Err == nil && !same {
		reused = time.UnixMilli(reads[1].Stat.Ctime)
	}

	if same && reads[0].Err != nil {
		m.log.Warn("a deleted topic was rebuilt with its old id; keeping its logs", "topic", name)
	} else if err := replicas.DeleteTopic(name, id, reused); err != nil {
		m.log.Error("failed to delete the logs of a deleted topic", "topic", name, "err", err)
		return nil // the directory is offline until the next startup
	} else if slices.ContainsFunc(m.logs.Dirs(), func(d storage.DirInfo) bool { return d.Err != nil }) {
		return nil // it may hold further logs
	}
	return m.zk.Delete(ctx, path, zookeeper.AnyVersion)
}

// expireMissedDeletions removes the old entries of brokers that have not returned.
// After an error, they are left to the next startup of any broker.
func (m *Member) expireMissedDeletions(ctx context.Context) {
	brokers, _ := m.children(ctx, znode.DeletedReplicas)
	for _, broker := range brokers {
		dir := znode.DeletedReplicas + "/" + broker
		names, _ := m.children(ctx, dir)
		for _, name := range names {
			if stat, ok, _ := m.zk.Exists(ctx, dir+"/"+name); ok && m.o.Expired(time.UnixMilli(stat.Ctime), missedDeletionRetention) {
				_ = m.zk.Delete(ctx, dir+"/"+name, stat.Version)
			}
		}
	}
}
