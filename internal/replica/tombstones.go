package replica

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// stateReadTimeout bounds how long the cleaner waits for ZooKeeper.
const stateReadTimeout = 5 * time.Second

// MayExpireTombstones reports whether every online replica has all records that were
// committed when the call began ([storage.Options.MayExpireTombstones]). That holds if
// all are in the ISR. A replica that is catching up would have to start over after each
// expiry, so it is awaited for a time; an offline one is not. In doubt the result is
// false. It may wait for ZooKeeper.
func (m *Manager) MayExpireTombstones(tp wire.TopicPartition) bool {
	p := m.Partition(tp)
	if p == nil {
		return false
	}
	v := p.view.Load()
	switch {
	case v.Role == Leader:
		// The high watermark passes no member of the ISR in this view (invariant 1).
		return !p.holdsTombstones(m.catchingUp(tp, v.Replicas, v.ISR))
	case v.Role != Follower || m.cluster == nil || m.cluster.ZooKeeper == nil || !m.cluster.ZooKeeper.Connected():
		return false
	}
	// A follower is not notified when its leader shrinks the ISR.
	full, err := m.storedISRAllowsExpiry(p, v)
	if err != nil {
		if m.ctx.Err() == nil {
			m.events.Warn("failed to read partition state; retaining tombstones", "partition", tp.String(), "err", err)
		}
		return false
	}
	return full
}

// The first wait for replicas that are catching up lasts delete.retention.ms, within these
// limits. Tombstones then expire for as long, and each further wait is twice as long, so
// that a slow replica finishes its copy and a stuck one costs bounded space.
const (
	minTombstoneHold = time.Minute
	maxTombstoneHold = 24 * time.Hour
)

// holdsTombstones reports whether expired tombstones wait for these replicas now.
func (p *Partition) holdsTombstones(catchingUp []int32) bool {
	if len(catchingUp) == 0 {
		p.repair.tombstonesHeld.Store(nil)
		return false
	}
	now := p.m.o.Now()
	since := p.repair.tombstonesHeld.Load()
	if since == nil {
		since = &now
		p.repair.tombstonesHeld.Store(since)
	}
	hold := max(time.Duration(min(p.log.Config().DeleteRetentionMs, maxTombstoneHold.Milliseconds()))*time.Millisecond, minTombstoneHold)
	elapsed := now.Sub(*since)
	for ; elapsed >= 2*hold; hold = min(2*hold, maxTombstoneHold) {
		elapsed -= 2 * hold
	}
	return elapsed < hold
}

// storedISRAllowsExpiry is MayExpireTombstones for the ISR in the state znode.
func (m *Manager) storedISRAllowsExpiry(p *Partition, v *View) (bool, error) {
	tp := p.TopicPartition
	ctx, cancel := context.WithTimeout(m.ctx, stateReadTimeout)
	defer cancel()
	read := func() (bool, error) {
		data, _, err := m.cluster.ZooKeeper.Get(ctx, znode.StatePath(tp.Topic, tp.Partition))
		if err != nil {
			return false, err
		}
		state, err := znode.DecodePartitionState(data)
		// A reassignment starts a new leader epoch, so v.Replicas is current.
		return err == nil && state.LeaderEpoch == v.LeaderEpoch && !p.holdsTombstones(m.catchingUp(tp, v.Replicas, state.ISR)), err
	}
	if full, err := read(); !full { // a stale no is harmless, and needs no quorum write
		return false, err
	}
	if err := m.cluster.ZooKeeper.Barrier(ctx); err != nil {
		return false, err
	}
	return read()
}

// catchingUp returns the online replicas that are not in the ISR.
func (m *Manager) catchingUp(tp wire.TopicPartition, replicas, isr []int32) []int32 {
	return slices.DeleteFunc(without(replicas, isr), func(id int32) bool {
		return m.cluster != nil && m.cluster.Offline != nil && m.cluster.Offline(tp, id)
	})
}

// CatchingUp returns the online replicas that are not in the ISR, or nil if the
// partition is not led here.
func (p *Partition) CatchingUp() []int32 {
	if v := p.view.Load(); v.Role == Leader {
		return p.m.catchingUp(p.TopicPartition, v.Replicas, v.ISR)
	}
	return nil
}

// without returns the ids in a that are not in b.
func without(a, b []int32) (rest []int32) {
	for _, id := range a {
		if !slices.Contains(b, id) {
			rest = append(rest, id)
		}
	}
	return rest
}
