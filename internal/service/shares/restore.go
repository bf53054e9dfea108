package shares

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
func (s *Service) readAfterRestore(ctx context.Context, read share.Op) share.Result {
	// In this order: an epoch that was stored after the check could be a real successor's.
	stored := s.runHere(ctx, &share.Op{Kind: share.Summarize, Key: read.Key})
	if stored.Code != wire.None || !s.hasCurrentLeaderEpoch(ctx, &read) {
		return share.Result{Code: wire.FencedLeaderEpoch}
	}
	read.Replaces = stored.LeaderEpoch
	result := s.runHere(ctx, &read)
	if result.Code == wire.None {
		s.o.Logger.Warn("ZooKeeper is older than a share group's state; lowered the state's leader epoch",
			"group", read.Key.Group, "topic_id", read.Key.Topic.String(), "partition", read.Key.Partition,
			"stored_epoch", stored.LeaderEpoch, "leader_epoch", read.LeaderEpoch)
	}
	return result
}

func (s *Service) hasCurrentLeaderEpoch(ctx context.Context, op *share.Op) bool {
	topic := s.o.Metadata.TopicByID(op.Key.Topic)
	if topic == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, epochCheckTimeout)
	defer cancel()
	data, _, err := s.o.ZooKeeper.Get(ctx, znode.StatePath(topic.Name, op.Key.Partition)) // syncs first
	if err != nil {
		return false
	}
	state, err := znode.DecodePartitionState(data)
	return err == nil && state.LeaderEpoch == op.LeaderEpoch
}
