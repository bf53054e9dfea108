package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// A reassignment that adds a replica ends with an intact copy, because the new replica
// checks every batch. One that only removes replicas could delete the last one. So the
// first remaining replica verifies its log, and repairs it from the departing ones, while
// wire.VerifyingTag makes the controller wait (invariant 15).

// removalCheck is guarded by Manager.mu.
type removalCheck struct {
	verified bool // the log's damage is known
	held     bool // the last LeaderAndIsr response made the controller wait
}

func (c *removalCheck) passed(p *Partition) bool { return c.verified && !p.log.Damaged() }

// holdRemovalLocked amends the response to a LeaderAndIsr request. The controller announces
// such a removal in the current leader epoch, so the partition's view does not show it.
func (m *Manager) holdRemovalLocked(tp wire.TopicPartition, s *kmsg.LeaderAndISRRequestTopicPartition, resp *kmsg.LeaderAndISRResponseTopicPartition) {
	p := m.Partition(tp)
	if p == nil || p.log == nil || m.cluster == nil || m.cluster.NotifyLogDirEvent == nil {
		return
	}
	onlyRemoves := len(s.RemovingReplicas) > 0 && len(s.AddingReplicas) == 0
	if !onlyRemoves || slices.Index(without(s.Replicas, s.RemovingReplicas), m.o.BrokerID) != 0 {
		delete(m.mu.removals, p)
		return
	}
	c := m.mu.removals[p]
	if c == nil {
		c = &removalCheck{verified: p.log.EndOffset() == 0}
		m.mu.removals[p] = c
	}
	if c.held = !c.passed(p); c.held {
		resp.UnknownTags.Set(wire.VerifyingTag, nil)
		m.removalHeld.Wake()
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
		for p, c := range m.heldRemovals() {
			retry = time.After(fullDiskInterval)
			if passed = m.checkRemoval(ctx, p, c) || passed; passed && time.Now().After(notifyAt) {
				m.cluster.NotifyLogDirEvent(ctx)
				passed, notifyAt = false, time.Now().Add(fullDiskInterval)
			}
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
func (m *Manager) checkRemoval(ctx context.Context, p *Partition, c *removalCheck) bool {
	m.mu.Lock()
	verified := c.verified
	m.mu.Unlock()
	verified = verified || m.o.Storage.VerifyLog(p.log, ctx.Done()) == nil // storage logs a failure
	if p.log.AskForSkipped(); p.log.NeedsRepair() && !p.log.Damaged() {
		_ = p.repairLog(ctx) // a departing replica may have the skipped segments; one that is down is not awaited
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c.verified = verified
	return c.passed(p)
}
