package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// apply moves to a new assignment. Revoked partitions are committed and released
// before new ones are claimed. Retained partitions are consumed without interruption,
// whereas 0.8 releases and reclaims them.
func (c *Consumer) apply(ctx context.Context, want map[wire.TopicPartition]int) error {
	var release []*ownedPartition
	for tp, o := range c.owned {
		if thread, keep := want[tp]; !keep || o.deleted || c.streamOf(tp.Topic, thread) != o.stream {
			release = append(release, o)
		}
	}
	if err := c.release(ctx, release, 0); err != nil {
		return err
	}

	var claim []*ownedPartition
	for tp, t := range want {
		if c.owned[tp] == nil {
			claim = append(claim, &ownedPartition{TopicPartition: tp, stream: c.streamOf(tp.Topic, t), owner: thread{c.id, t}.String(), next: -1, committed: -1})
		}
	}
	slices.SortFunc(claim, func(a, b *ownedPartition) int { return comparePartitions(a.TopicPartition, b.TopicPartition) })
	got, taken, err := c.claim(ctx, claim)
	if err != nil {
		return err
	}

	if err := errors.Join(c.begin(ctx, got), c.startHeld()); err != nil {
		return err
	}
	if taken > 0 {
		return fmt.Errorf("%w: %d of %d", errTaken, taken, len(want))
	}
	return nil
}

func comparePartitions(a, b wire.TopicPartition) int {
	if c := compareUTF16(a.Topic, b.Topic); c != 0 {
		return c
	}
	return int(a.Partition) - int(b.Partition)
}

// stop stops fetching and delivering the records of partitions.
func (c *Consumer) stop(parts []*ownedPartition) {
	for _, o := range parts {
		o.stream.revoke(o)
	}
	c.fetcher.remove(parts)
}

// release gives partitions up. A commit that fails is tried again so many times.
func (c *Consumer) release(ctx context.Context, parts []*ownedPartition, retries int) error {
	if len(parts) > 0 {
		c.stop(parts)
		c.awaitHandlers(ctx, parts)
		c.beforeRelease(parts)
		if c.config.autoCommit {
			c.commitReleased(parts, retries)
		}
		for _, o := range parts {
			delete(c.owned, o.TopicPartition)
			c.stale[o.TopicPartition] = o.owner
		}
	}
	return c.deleteStale(ctx)
}

// awaitHandlers gives the handlers of Process time to finish the records of stopped partitions.
// Other members are waiting, and Kafka's give up after rebalance.max.retries.
func (c *Consumer) awaitHandlers(ctx context.Context, parts []*ownedPartition) {
	ctx, cancel := context.WithTimeout(ctx, min(c.zk.SessionTimeout(), closeTimeout)/2)
	defer cancel()
	for _, o := range parts {
		returned := o.stream.handlerOf(o)
		for returned != nil && !isClosed(returned) {
			select {
			case <-returned:
			case r := <-c.commits: // it may be the handler's
				c.serveCommit(r)
			case <-ctx.Done():
				c.config.logger.Warn("releasing a partition whose handler is still running", "topic", o.Topic, "partition", o.Partition)
				returned = nil
			}
		}
	}
}

// deleteStale deletes the owner znodes of released partitions, if this session still
// owns them.
func (c *Consumer) deleteStale(ctx context.Context) error {
	if len(c.stale) == 0 {
		return nil
	}

	var parts []wire.TopicPartition
	var ops []zookeeper.Op
	for tp := range c.stale {
		parts = append(parts, tp)
		ops = append(ops, zookeeper.GetOp(c.ownerPath(tp), false))
	}

	// Another member may have claimed a partition since it was released, so only this session's znodes are deleted.
	var deletes []zookeeper.Op
	for i, call := range c.zk.GoAll(ops) {
		r, err := call.Wait(ctx)
		switch {
		case errors.Is(err, jute.ErrNoNode), err == nil && r.Stat.EphemeralOwner != c.zk.SessionID():
			delete(c.stale, parts[i])
		case err != nil:
			return err
		default:
			deletes = append(deletes, zookeeper.DeleteOp(c.ownerPath(parts[i]), r.Stat.Version))
		}
	}

	for _, call := range c.zk.GoAll(deletes) {
		if _, err := call.Wait(ctx); err != nil && !errors.Is(err, jute.ErrNoNode) {
			return err
		}
	}
	clear(c.stale)
	return nil
}

// claim creates owner znodes. It returns the claimed partitions and the number that
// have another owner, whose znodes it watches.
func (c *Consumer) claim(ctx context.Context, parts []*ownedPartition) (got []*ownedPartition, taken int, err error) {
	if len(parts) == 0 {
		return nil, 0, nil
	}

	var parents []string
	var ops []zookeeper.Op
	for _, o := range parts {
		if parent := znode.ConsumerOwnersPath(c.config.group, o.Topic); len(parents) == 0 || parents[len(parents)-1] != parent {
			parents = append(parents, parent)
		}
		ops = append(ops, zookeeper.CreateOp(c.ownerPath(o.TopicPartition), []byte(o.owner), zookeeper.Ephemeral))
		c.stale[o.TopicPartition] = o.owner // until it is claimed and started
	}
	if err := c.zk.EnsurePaths(ctx, parents...); err != nil {
		return nil, 0, err
	}

	for i, call := range c.zk.GoAll(ops) {
		o := parts[i]
		_, err := call.Wait(ctx)
		if errors.Is(err, jute.ErrNodeExists) {
			mine, err := c.ownedAlready(ctx, o)
			if err != nil {
				return nil, 0, err
			}
			if !mine {
				delete(c.stale, o.TopicPartition)
				taken++
				continue
			}
		} else if err != nil {
			return nil, 0, err
		}
		got = append(got, o)
	}
	return got, taken, nil
}

// ownedAlready reports whether an existing owner znode is from an earlier attempt of
// this session. Otherwise it watches for its deletion.
func (c *Consumer) ownedAlready(ctx context.Context, o *ownedPartition) (bool, error) {
	data, stat, err := c.zk.GetW(ctx, c.ownerPath(o.TopicPartition))
	switch {
	case errors.Is(err, jute.ErrNoNode):
		return false, fmt.Errorf("%w, which has just released them", errTaken)
	case err != nil:
		return false, err
	}
	return stat.EphemeralOwner == c.zk.SessionID() && string(data) == o.owner, nil
}

// begin loads the offsets of newly claimed partitions and starts fetching those that have one.
func (c *Consumer) begin(ctx context.Context, parts []*ownedPartition) error {
	if len(parts) == 0 {
		return nil
	}
	names := make([]wire.TopicPartition, len(parts))
	for i, o := range parts {
		names[i] = o.TopicPartition
	}
	offsets, err := c.store.load(ctx, names, c.history)
	if err != nil {
		return err
	}

	var without, recreated []*ownedPartition
	for _, o := range parts {
		stale, hasStale := c.history[o.Topic].staleOffsets[o.Partition]
		switch offset, ok := offsets[o.TopicPartition]; {
		case ok && offset >= 0 && (!hasStale || offset != stale):
			o.begin(offset)
			o.committed = offset
		case offset == outdatedOffset || c.history[o.Topic].recreated:
			recreated = append(recreated, o) // the group has read none of this topic's records
		default:
			without = append(without, o)
		}
	}

	failed := map[*ownedPartition]bool{}
	reset := errors.Join(c.resetOffsets(without, c.config.reset, failed), c.resetOffsets(recreated, Smallest, failed))
	parts = slices.DeleteFunc(parts, func(o *ownedPartition) bool { return failed[o] })
	if f := c.config.listener.BeforeStart; f != nil && len(parts) > 0 {
		f(byTopic(parts))
	}

	var start []*ownedPartition
	for _, o := range parts {
		c.owned[o.TopicPartition] = o
		delete(c.stale, o.TopicPartition)
		if o.committed >= 0 {
			start = append(start, o)
		}
	}
	c.fetcher.add(start)
	return reset
}

// lose drops all ownership without a commit. The session has probably expired, so
// other members may own the partitions.
func (c *Consumer) lose() {
	parts := c.all()
	clear(c.owned)
	if len(parts) == 0 {
		return
	}
	c.stop(parts)
	c.finishLastRecords() // the next Commit is meant for them too, and must not report success
	if lost := uncommitted(parts); len(lost) > 0 {
		for tp, at := range lost {
			c.lostOffsets[tp] = max(c.lostOffsets[tp], at)
		}
		c.config.logger.Warn("offsets were not committed before the ZooKeeper session was lost", "group", c.config.group)
	}
	for _, o := range parts {
		c.stale[o.TopicPartition] = o.owner
	}
	if f := c.config.listener.Lost; f != nil {
		f(byTopic(parts))
	}
}

// closeTimeout bounds Close if ZooKeeper or the brokers are unreachable.
const closeTimeout = 10 * time.Second

// leave closes the streams and releases all partitions when run exits.
func (c *Consumer) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for _, list := range c.streams {
		for _, s := range list {
			s.close()
		}
	}
	parts := c.all()
	if len(parts) == 0 || !c.zk.Connected() {
		if c.config.autoCommit && len(uncommitted(parts)) > 0 {
			c.config.logger.Warn("offsets were not committed because ZooKeeper is unreachable", "group", c.config.group)
		}
		return
	}
	if err := c.release(ctx, parts, c.config.commitRetries); err != nil {
		c.config.logger.Warn("leaving the group failed; the registration ends with the session", "err", err)
	}
}
