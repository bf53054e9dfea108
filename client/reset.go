package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// resetOffsets applies auto.offset.reset to partitions without an offset. It returns
// those for which that failed, and the error.
func (c *Consumer) resetOffsets(ctx context.Context, parts []*ownedPartition) (failed map[*ownedPartition]bool, err error) {
	if len(parts) == 0 {
		return nil, nil
	}
	if c.config.reset == FailReset {
		for _, o := range parts {
			o.stream.fail(fmt.Errorf("client: group %q has no offset of %s/%d, and auto.offset.reset is none", c.config.group, o.Topic, o.Partition))
		}
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	listed, err := c.listOffsets(ctx, c.config.reset, parts)
	failed = map[*ownedPartition]bool{}
	for _, o := range parts {
		l, ok := listed.Lookup(o.Topic, o.Partition)
		switch {
		case !ok && err == nil:
			err = fmt.Errorf("no leader of %s/%d responded to ListOffsets", o.Topic, o.Partition)
			fallthrough
		case !ok:
			failed[o] = true
		case l.Err != nil:
			failed[o] = true
			err = fmt.Errorf("%s/%d: %w", o.Topic, o.Partition, l.Err)
		default:
			o.begin(l.Offset)
		}
	}
	if len(failed) == 0 {
		err = nil // the errors concern other partitions
	}
	return failed, err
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
// the log. If a leader does not respond, the returned channel fires for another attempt.
func (c *Consumer) resetOutOfRange() (again <-chan time.Time) {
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
	var moved []*ownedPartition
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
		moved = append(moved, o)
	}
	c.fetcher.add(moved)
	return again
}
