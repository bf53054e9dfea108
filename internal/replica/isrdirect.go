package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Kafka's IsrChangePropagationConfig: the controller is notified after notifyQuiet
// without changes, or after notifyMaxDelay. Both are checked every notifyInterval.
const (
	notifyInterval = 2500 * time.Millisecond
	notifyQuiet    = 5 * time.Second
	notifyMaxDelay = 60 * time.Second
)

// directISR changes ISRs by writing state znodes, as leaders do below inter-broker
// protocol version 2.7-IV2, and notifies the controller through
// /isr_change_notification (Kafka's ZkIsrManager).
type directISR struct {
	m  *Manager
	mu struct {
		sync.Mutex
		changed     map[wire.TopicPartition]struct{} // not yet reported to the controller
		first, last time.Time                        // times of the first and the last change
	}
}

// write applies changes and returns those whose outcome is unknown.
func (d *directISR) write(ctx context.Context, list []*isrChange) (left []*isrChange, err error) {
	zk := d.m.cluster.ZooKeeper
	ops := make([]zookeeper.Op, len(list))
	for i, c := range list {
		ops[i] = zookeeper.SetOp(znode.StatePath(c.p.Topic, c.p.Index), d.state(c).Encode(), c.version)
	}

	for i, call := range zk.GoAll(ops) {
		c := list[i]
		result, callErr := call.Wait(ctx)
		switch {
		case callErr == nil:
			d.markChanged(c)
			c.done(c.leaderEpoch, result.Stat.Version, c.isr)
		case errors.Is(callErr, jute.ErrBadVersion):
			written, readErr := d.commitIfWritten(ctx, c)
			if readErr != nil { // the write may have succeeded, and no LeaderAndIsr request would follow
				left, err = append(left, c), readErr
			} else if !written {
				d.m.events.Count("ISR change was based on stale state; waiting for the controller", nil, "partition", c.p.TopicPartition.String(), "isr", c.isr)
			}
		case errors.Is(callErr, jute.ErrNoNode): // the topic is being deleted
		default:
			left, err = append(left, c), callErr
		}
	}

	if err != nil && errors.Is(err, jute.ErrConnectionLoss) {
		_ = zk.WaitConnected(ctx) // the next attempt reports any failure
	}
	return left, err
}

func (d *directISR) state(c *isrChange) znode.PartitionState {
	return znode.PartitionState{Leader: d.m.o.BrokerID, LeaderEpoch: c.leaderEpoch, ControllerEpoch: c.controller, ISR: c.isr}
}

// commitIfWritten commits c if the znode already holds its state, from a write whose
// response was lost. A missing znode is not an error: the topic is being deleted.
func (d *directISR) commitIfWritten(ctx context.Context, c *isrChange) (bool, error) {
	data, stat, err := d.m.cluster.ZooKeeper.Get(ctx, znode.StatePath(c.p.Topic, c.p.Index))
	if errors.Is(err, jute.ErrNoNode) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	s, err := znode.DecodePartitionState(data)
	want := d.state(c)
	if err != nil || s.Leader != want.Leader || s.LeaderEpoch != want.LeaderEpoch || s.ControllerEpoch != want.ControllerEpoch || !slices.Equal(s.ISR, want.ISR) {
		return false, nil
	}
	d.markChanged(c)
	c.done(c.leaderEpoch, stat.Version, c.isr)
	return true, nil
}

func (d *directISR) markChanged(c *isrChange) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.changed == nil {
		d.mu.changed, d.mu.first = map[wire.TopicPartition]struct{}{}, d.m.o.Now()
	}
	d.mu.changed[c.p.TopicPartition] = struct{}{}
	d.mu.last = d.m.o.Now()
}

// run notifies the controller of changes until ctx is canceled.
func (d *directISR) run(ctx context.Context) {
	tick := time.NewTicker(notifyInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			d.notifyController(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// notifyController lists all changed partitions in one znode. About 18,000 of them exceed ZooKeeper's
// default limit, and the controller then does not learn of them.
func (d *directISR) notifyController(ctx context.Context) {
	d.mu.Lock()
	now, changed := d.m.o.Now(), d.mu.changed
	due := changed != nil && (now.Sub(d.mu.last) > notifyQuiet || now.Sub(d.mu.first) > notifyMaxDelay)
	if due {
		d.mu.changed = nil
	}
	d.mu.Unlock()
	if !due {
		return
	}

	var list []wire.TopicPartition
	for tp := range changed {
		list = append(list, tp)
	}
	zk := d.m.cluster.ZooKeeper
	err := zk.Retry(ctx, func() error {
		_, _, err := zk.Create(ctx, znode.ISRChanges+"/"+znode.ISRChangePrefix, znode.EncodeISRChange(list), zookeeper.PersistentSequential)
		return err
	})
	if err == nil || ctx.Err() != nil {
		return
	}

	d.m.o.Logger.Warn("ISR change notification failed; retrying", "err", err)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.changed == nil {
		d.mu.changed, d.mu.first, d.mu.last = map[wire.TopicPartition]struct{}{}, now, now
	}
	for tp := range changed {
		d.mu.changed[tp] = struct{}{}
	}
}
