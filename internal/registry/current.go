package registry

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A leader that is cut off or paused goes on leading until the controller reaches it, and lacks
// what its successor has committed. This file finds out whether there is a successor (invariant 3).

// followerTimeout leaves most of freshTimeout for asking ZooKeeper instead.
const followerTimeout = freshTimeout / 4

var errFormerLeader = errors.New("the topic has a new leader, which this broker has not heard of yet")

// checkCurrent fails unless l was still the topic's leader when it was called. It changes no log and no znode.
func (c *Cluster) checkCurrent(ctx context.Context, l leader, end int64) error {
	ctx, cancel := context.WithTimeout(ctx, freshTimeout)
	defer cancel()

	// The followers come first, because they also respond while ZooKeeper is down.
	if c.allFollow(ctx, l, end) {
		return nil
	}

	err := c.ZooKeeper.Barrier(ctx)
	if err == nil {
		err = c.checkEpochCurrent(ctx, l.epoch)
	}
	if err != nil {
		return fmt.Errorf("this broker cannot confirm that it has the latest schemas: %w", err)
	}
	return nil
}

// allFollow reports whether every other replica is in l's epoch. A successor would be one of them.
func (c *Cluster) allFollow(ctx context.Context, l leader, end int64) bool {
	ctx, cancel := context.WithTimeout(ctx, followerTimeout)
	defer cancel()

	t := c.Metadata.Topic(wire.SchemasTopic)
	if t == nil || t.Partition(0) == nil {
		return false
	}
	p := t.Partition(0)
	if p.LeaderEpoch != l.epoch || len(p.ISR) < len(p.Replicas) {
		return false
	}

	for _, broker := range p.Replicas {
		if broker != l.broker && !c.follows(ctx, broker, l, end) {
			return false
		}
	}
	return true
}

// follows fetches from a follower, which checks the epoch before the offset.
func (c *Cluster) follows(ctx context.Context, broker int32, l leader, end int64) bool {
	response, err := c.Send(ctx, broker, fetchRequest(l, end, -1, 0))
	if err != nil {
		return false
	}
	topics := response.(*kmsg.FetchResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return false
	}
	code := wire.Code(topics[0].Partitions[0].ErrorCode)
	return code == wire.None || code == wire.OffsetNotAvailable
}

// checkEpochCurrent compares a leader epoch with ZooKeeper's. It must follow a barrier.
func (c *Cluster) checkEpochCurrent(ctx context.Context, epoch int32) error {
	data, _, err := c.ZooKeeper.Get(ctx, znode.StatePath(wire.SchemasTopic, 0))
	if err != nil {
		return err
	}
	state, err := znode.DecodePartitionState(data)
	if err == nil && state.LeaderEpoch > epoch {
		return errFormerLeader
	}
	return err
}
