package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
)

// uncommitted returns the positions that differ from the committed offsets.
func uncommitted(parts []*ownedPartition) map[wire.TopicPartition]int64 {
	moved := map[wire.TopicPartition]int64{}
	for _, o := range parts {
		if at := o.position(); at >= 0 && at != o.committed {
			moved[o.TopicPartition] = at
		}
	}
	return moved
}

// commit commits the offsets that have changed.
func (c *Consumer) commit(ctx context.Context, parts []*ownedPartition) error {
	if err := c.lease.confirm(ctx); err != nil {
		return err
	}
	if c.config.storage != InZooKeeper {
		// A broker would accept a retry even after the session has expired.
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, c.lease.earliestExpiry())
		defer cancel()
	}
	moved := uncommitted(parts)
	err := c.store.store(ctx, moved)
	for _, o := range parts {
		at, ok := moved[o.TopicPartition]
		switch {
		case ok && err == nil:
			o.committed = at
		case ok:
			o.committed = -1 // it may have been stored, and Abandon may yet return to the old offset
		}
	}
	return err
}

// commitWithTimeout bounds a commit, so that the loop cannot miss a session expiry.
func (c *Consumer) commitWithTimeout(ctx context.Context, parts []*ownedPartition) error {
	ctx, cancel := context.WithTimeout(ctx, c.zk.SessionTimeout()/3)
	defer cancel()
	return c.commit(ctx, parts)
}

// serveCommit responds to a call of Commit.
func (c *Consumer) serveCommit(r commitRequest) {
	err := c.commitWithTimeout(r.ctx, c.all())
	if err == nil && len(c.lostOffsets) > 0 {
		err = c.checkLostOffsets(r.ctx)
	}
	clear(c.lostOffsets)
	r.done <- err
}

// checkLostOffsets returns ErrNotOwner unless the group has since committed every lost position.
func (c *Consumer) checkLostOffsets(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.zk.SessionTimeout()/3)
	defer cancel()
	stored, err := c.store.load(ctx, slices.Collect(maps.Keys(c.lostOffsets)))
	for tp, lost := range c.lostOffsets {
		if err != nil || stored[tp] < lost {
			return fmt.Errorf("%w: the ZooKeeper session was lost before their offsets were committed", ErrNotOwner)
		}
	}
	return nil
}

// beforeRelease calls the listener, which can commit only until it returns.
func (c *Consumer) beforeRelease(parts []*ownedPartition) {
	if c.config.listener.BeforeRelease == nil {
		return
	}
	var returned atomic.Bool
	defer returned.Store(true)
	c.config.listener.BeforeRelease(byTopic(parts), func(ctx context.Context) error {
		if returned.Load() {
			return fmt.Errorf("%w: BeforeRelease has returned", ErrNotOwner)
		}
		return c.commit(ctx, parts)
	})
}

// commitReleased makes the last commit of partitions, and logs each attempt that fails.
func (c *Consumer) commitReleased(parts []*ownedPartition, retries int) {
	// The commit has its own deadline: neither a slow listener nor Close must cancel it.
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for try := 0; len(uncommitted(parts)) > 0; try++ {
		err := c.commit(ctx, parts)
		if err == nil {
			return
		}
		c.config.logger.Warn("offsets of released partitions were not committed", "group", c.config.group, "err", err)
		if try == retries || errors.Is(err, ErrNotOwner) || ctx.Err() != nil {
			return
		}
		pacing.Sleep(ctx, time.Second) // offsets.channel.backoff.ms
	}
}
