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
		if at := o.position(); at >= 0 && at != o.committed && !o.deleted {
			moved[o.TopicPartition] = at
		}
	}
	return moved
}

// offsetsToCommit returns what a commit of parts writes.
func (c *Consumer) offsetsToCommit(parts []*ownedPartition) offsetCommit {
	offsets := offsetCommit{moved: uncommitted(parts), unchanged: map[wire.TopicPartition]int64{}}
	for _, o := range parts {
		switch {
		case o.deleted:
			if c.config.reset == FailReset {
				continue
			}
			if c.config.storage != InKafka {
				offsets.deleted = append(offsets.deleted, o.TopicPartition)
			}
			if _, stale := c.history[o.Topic].staleOffsets[o.Partition]; stale && c.config.storage != InZooKeeper {
				offsets.unchanged[o.TopicPartition] = 0
			}
		case c.config.storage == InBoth && !o.written && o.committed >= 0:
			offsets.moved[o.TopicPartition] = o.position() // only one of the two may have it
		}
	}

	// Kafka sees no member in this group, so it expires each offset that is not renewed.
	if c.config.storage != InZooKeeper {
		for tp, o := range c.owned {
			if _, moved := offsets.moved[tp]; !moved && o.committed >= 0 && !o.deleted {
				offsets.unchanged[tp] = o.committed
			}
		}
	}
	return offsets
}

// commit stores the positions of parts.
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

	offsets := c.offsetsToCommit(parts)
	err := c.store.store(ctx, offsets)
	for _, o := range parts {
		at, ok := offsets.moved[o.TopicPartition]
		switch {
		case ok && err == nil:
			o.committed = at
			o.written = true
			delete(c.history[o.Topic].staleOffsets, o.Partition)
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

// startHeld starts fetching the partitions that were reset. With auto-commit it stores their positions
// first: after a crash, another reset would skip what the program has received but not processed.
func (c *Consumer) startHeld() error {
	held := slices.DeleteFunc(c.all(), func(o *ownedPartition) bool { return !o.held })
	if len(held) == 0 {
		return nil
	}

	if c.config.autoCommit {
		ctx, cancel := context.WithTimeout(c.ctx, c.zk.SessionTimeout())
		defer cancel()
		if err := c.commit(ctx, held); err != nil {
			return fmt.Errorf("store the start offsets: %w", err)
		}
	}

	for _, o := range held {
		o.held = false
	}
	c.fetcher.add(held)
	return nil
}

// serveCommit responds to a call of Commit.
func (c *Consumer) serveCommit(r commitRequest) {
	c.finishLastRecords()
	err := c.commitWithTimeout(r.ctx, c.all())
	if err == nil && len(c.lostOffsets) > 0 {
		err = c.checkLostOffsets(r.ctx)
	}
	clear(c.lostOffsets)
	r.done <- err
}

// finishLastRecords makes every record that Next has returned count as consumed.
func (c *Consumer) finishLastRecords() {
	for _, list := range c.streams {
		for _, s := range list {
			s.finishLast()
		}
	}
}

// checkLostOffsets returns ErrNotOwner unless the group has since committed every lost position.
func (c *Consumer) checkLostOffsets(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.zk.SessionTimeout()/3)
	defer cancel()
	stored, err := c.store.load(ctx, slices.Collect(maps.Keys(c.lostOffsets)), nil)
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

	for try := 0; !c.offsetsToCommit(parts).isEmpty(); try++ {
		err := c.commit(ctx, parts)
		if err == nil {
			return
		}
		c.config.logger.Warn("offsets of released partitions were not committed", "group", c.config.group, "err", err)
		onlyRenews := len(uncommitted(parts)) == 0
		if onlyRenews || try == retries || errors.Is(err, ErrNotOwner) || ctx.Err() != nil {
			return
		}
		pacing.Sleep(ctx, time.Second) // offsets.channel.backoff.ms
	}
}
