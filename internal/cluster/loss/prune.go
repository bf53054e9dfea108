package loss

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// prune deletes the znodes that invariant 3 no longer needs. After an error, the next round does.
func (l *Ledger) prune(ctx context.Context, now time.Time, settled func(znode.Loss) bool) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	needed := func(entry znode.Loss) bool { return !expired(entry, now) || !settled(entry) }
	var due []string
	for path, entries := range l.syncing.nodes {
		if !slices.ContainsFunc(entries, needed) {
			due = append(due, path)
		}
	}
	if len(due) == 0 {
		return
	}

	// Removing an absent replica also settles a partition. The controller records the removal
	// before it changes the assignment, so a read after the check above cannot miss it.
	removals, err := l.readPendingRemovals(ctx)
	if err != nil {
		return
	}
	awaitsRemovedReplica := func(entry znode.Loss) bool { return removals[partitionID{entry.TopicID, entry.Partition}] }
	for _, path := range due {
		if !slices.ContainsFunc(l.syncing.nodes[path], awaitsRemovedReplica) {
			_ = l.zk.Delete(ctx, path, zookeeper.AnyVersion) // another broker may have been faster
		}
	}
}

type partitionID struct {
	topicID   string
	partition int32
}

// readPendingRemovals returns the partitions with a removed replica whose broker has yet to
// decide whether to delete the log.
func (l *Ledger) readPendingRemovals(ctx context.Context) (map[partitionID]bool, error) {
	if err := l.zk.Barrier(ctx); err != nil {
		return nil, err
	}
	brokers, _, err := l.zk.Children(ctx, znode.DeletedReplicas)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}
	pending := map[partitionID]bool{}
	for _, broker := range brokers {
		names, _, err := l.zk.Children(ctx, znode.DeletedReplicas+"/"+broker)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			id, partition, err := znode.ParseRemovedReplica(name)
			if err == nil { // otherwise it is the record of a deleted topic
				pending[partitionID{id.String(), partition}] = true
			}
		}
	}
	return pending, nil
}
