package replica

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A reassignment that adds a replica ends with an intact copy, because the new replica
// checks every batch. One that only removes replicas could delete the last one. So the
// first remaining replica verifies its log, and repairs it from the departing ones, while
// wire.VerifyingTag makes the controller wait (invariant 15). It also compares its gaps in doubt
// with the replicas that respond. A new replica copies such gaps, so in a compacted log that
// comparison precedes every removal, once the remaining replicas are in sync.

// removalCheck is guarded by Manager.mu.
type removalCheck struct {
	adds     bool // the reassignment adds replicas too
	verified bool // the log's damage is known
	compared bool // so is what the other replicas have in its gaps
	held     bool // the last LeaderAndIsr response made the controller wait
}

func (c *removalCheck) passed(p *Partition) bool { return c.verified && c.compared && !p.log.Damaged() }

// holdRemovalLocked amends the response to a LeaderAndIsr request. The controller announces
// such a removal in the current leader epoch, so the partition's view does not show it.
func (m *Manager) holdRemovalLocked(tp wire.TopicPartition, s *kmsg.LeaderAndISRRequestTopicPartition, resp *kmsg.LeaderAndISRResponseTopicPartition) {
	p := m.Partition(tp)
	if p == nil || p.log == nil || m.cluster == nil || m.cluster.NotifyLogDirEvent == nil {
		return
	}
	target, adds := without(s.Replicas, s.RemovingReplicas), len(s.AddingReplicas) > 0
	checked := len(s.RemovingReplicas) > 0 && (!adds || p.log.Config().Compact)
	early := adds && len(without(target, s.ISR)) > 0
	if checked && early { // the controller asks again when they are in sync
		resp.UnknownTags.Set(wire.VerifyingTag, nil)
	}
	if !checked || early || slices.Index(target, m.o.BrokerID) != 0 {
		delete(m.mu.removals, p)
		return
	}
	c := m.mu.removals[p]
	if c == nil || c.adds != adds {
		empty := p.log.EndOffset() == 0
		c = &removalCheck{adds: adds, verified: empty || adds, compared: empty || adds && p.log.GapsSettled()}
		m.mu.removals[p] = c
	}
	if c.held = !c.passed(p); c.held {
		resp.UnknownTags.Set(wire.VerifyingTag, nil)
		select {
		case m.removalHeld <- struct{}{}:
		default:
		}
	}
}

// checkRemovals verifies one log at a time until ctx ends. It makes the controller ask
// again for as long as a replica that has passed is held.
func (m *Manager) checkRemovals(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-m.removalHeld:
		case <-retry:
		case <-ctx.Done():
			return
		}
		retry = nil
		passed, notifyAt := false, time.Now().Add(fullDiskInterval)
		brokers := map[int32]*repairPeer{}
		for p, c := range m.heldRemovals() {
			retry = time.After(fullDiskInterval)
			if passed = m.checkRemoval(ctx, p, c, brokers) || passed; passed && time.Now().After(notifyAt) {
				m.cluster.NotifyLogDirEvent(ctx)
				passed, notifyAt = false, time.Now().Add(fullDiskInterval)
			}
		}
		for _, peer := range brokers {
			peer.conn.Close()
		}
		if passed {
			m.cluster.NotifyLogDirEvent(ctx)
		}
	}
}

func (m *Manager) heldRemovals() map[*Partition]*removalCheck {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.mu.removals, func(p *Partition, _ *removalCheck) bool { return p.View().Role == Gone || p.View().Role == Offline })
	held := maps.Clone(m.mu.removals)
	maps.DeleteFunc(held, func(_ *Partition, c *removalCheck) bool { return !c.held })
	return held
}

// checkRemoval reports whether the replica has passed.
func (m *Manager) checkRemoval(ctx context.Context, p *Partition, c *removalCheck, brokers map[int32]*repairPeer) bool {
	m.mu.Lock()
	verified, compared := c.verified, c.compared
	m.mu.Unlock()
	verified = verified || m.o.Storage.VerifyLog(p.log, ctx.Done()) == nil // storage logs a failure
	if verified && !compared && !p.log.Damaged() {
		compared = len(p.log.DoubtedGaps(0, math.MaxInt64)) == 0 || m.compareLog(ctx, func(log *storage.Log, peers []storage.Peer, _ int32) bool {
			return m.o.Storage.CompareGaps(log, peers, ctx.Done()) == nil && !log.Damaged() // the repair may leave a gap
		}, p.log, brokers)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c.verified, c.compared = verified, compared
	return c.passed(p)
}
