package api

import (
	"context"
	"time"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// epochCheckTimeout bounds how much later a deposed leader is fenced while ZooKeeper is unavailable.
const epochCheckTimeout = time.Second

// readAfterRestore repeats a fenced read if its leader epoch is the one in ZooKeeper. The stored
// epoch is then from before a restore of ZooKeeper, which raises epochs only past those of records.
func (b *Broker) readAfterRestore(ctx context.Context, read share.Op) share.Result {
	// In this order: an epoch that was stored after the check could be a real successor's.
	stored := b.runShareOp(ctx, &share.Op{Kind: share.Summarize, Key: read.Key})
	if stored.Code != wire.None || !b.hasCurrentLeaderEpoch(ctx, &read) {
		return share.Result{Code: wire.FencedLeaderEpoch}
	}
	read.Replaces = stored.LeaderEpoch
	result := b.runShareOp(ctx, &read)
	if result.Code == wire.None {
		b.Log.Warn("ZooKeeper is older than a share group's state; lowered the state's leader epoch",
			"group", read.Key.Group, "topic_id", read.Key.Topic.String(), "partition", read.Key.Partition,
			"stored_epoch", stored.LeaderEpoch, "leader_epoch", read.LeaderEpoch)
	}
	return result
}

func (b *Broker) hasCurrentLeaderEpoch(ctx context.Context, op *share.Op) bool {
	topic := b.Metadata.TopicByID(op.Key.Topic)
	if topic == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, epochCheckTimeout)
	defer cancel()
	data, _, err := b.ZooKeeper.Get(ctx, znode.StatePath(topic.Name, op.Key.Partition)) // syncs first
	if err != nil {
		return false
	}
	state, err := znode.DecodePartitionState(data)
	return err == nil && state.LeaderEpoch == op.LeaderEpoch
}
