package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// resetOffsets gives a position to partitions without an offset, unless auto.offset.reset is none.
// It adds those to failed whose leaders do not tell one.
func (c *Consumer) resetOffsets(parts []*ownedPartition, to Reset, failed map[*ownedPartition]bool) (err error) {
	if len(parts) == 0 {
		return nil
	}
	if c.config.reset == FailReset {
		for _, o := range parts {
			o.stream.fail(fmt.Errorf("client: group %q has no offset of %s/%d, and auto.offset.reset is none", c.config.group, o.Topic, o.Partition))
		}
		return nil
	}

	ctx, cancel := context.WithTimeout(c.ctx, 30*time.Second)
	defer cancel()
	listed, listErr := c.listOffsets(ctx, to, parts) // the error may concern other partitions

	for _, o := range parts {
		switch l, ok := listed.Lookup(o.Topic, o.Partition); {
		case !ok:
			failed[o] = true
			err = cmp.Or(listErr, fmt.Errorf("no leader of %s/%d responded to ListOffsets", o.Topic, o.Partition))
		case l.Err != nil:
			failed[o] = true
			err = fmt.Errorf("%s/%d: %w", o.Topic, o.Partition, l.Err)
		default:
			o.begin(l.Offset)
			o.held = true
		}
	}
	return err
}

// listOffsets returns the offsets that reset stands for, in the topics of parts.
func (c *Consumer) listOffsets(ctx context.Context, reset Reset, parts []*ownedPartition) (kadm.ListedOffsets, error) {
	topics := slices.Collect(maps.Keys(byTopic(parts)))
	switch {
	case reset == Smallest:
		return c.store.admin.ListStartOffsets(ctx, topics...)
	case c.config.readCommitted:
		return c.store.admin.ListCommittedOffsets(ctx, topics...) // an open transaction may yet commit
	}
	return c.store.admin.ListEndOffsets(ctx, topics...)
}

// resetOutOfRange applies auto.offset.reset to the partitions whose fetch offset is not in
// the log. If that fails, the returned channel fires for another attempt.
func (c *Consumer) resetOutOfRange() (again <-chan time.Time) {
	again = c.moveOutOfRange()
	if err := c.startHeld(); err != nil && c.ctx.Err() == nil {
		c.config.logger.Warn("cannot resume after an offset reset; retrying", "group", c.config.group, "err", err)
		return time.After(max(c.config.backoff, c.config.leaderPause))
	}
	return again
}

func (c *Consumer) moveOutOfRange() (again <-chan time.Time) {
	parts := slices.DeleteFunc(c.all(), func(o *ownedPartition) bool { return !o.outOfRange.Load() })
	if len(parts) == 0 {
		return nil
	}

	c.fetcher.remove(parts)
	ctx, cancel := context.WithTimeout(c.ctx, c.zk.SessionTimeout())
	defer cancel()
	// An error may concern other partitions, so each one is judged by its own result.
	starts, _ := c.listOffsets(ctx, Smallest, parts)
	targets := starts
	if c.config.reset != Smallest {
		targets, _ = c.listOffsets(ctx, c.config.reset, parts)
	}

	for _, o := range parts {
		start, hasStart := starts.Lookup(o.Topic, o.Partition)
		target, hasTarget := targets.Lookup(o.Topic, o.Partition)
		if !hasStart || !hasTarget || start.Err != nil || target.Err != nil {
			again = time.After(c.config.leaderPause)
			continue
		}

		from, reading := o.fetchOffset()
		switch {
		case reading && from < start.Offset:
			target = start // retention overtook the consumer, which has seen none of the remaining records
		case reading:
			o.stream.fail(&kgo.ErrDataLoss{Topic: o.Topic, Partition: o.Partition, ConsumedTo: from, ResetTo: target.Offset})
		}
		o.stream.move(o, target.Offset)
		c.config.logger.Warn("reset an offset that is out of range",
			"group", c.config.group, "topic", o.Topic, "partition", o.Partition, "from", from, "to", target.Offset)
		o.outOfRange.Store(false)
		o.held = true
	}
	return again
}
