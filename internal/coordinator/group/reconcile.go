package group

import (
	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// reconcile moves a member one step towards its target (CurrentAssignmentBuilder). It
// returns the member itself if nothing changes. A member first revokes the partitions
// outside its target, then moves to the target's epoch and receives the partitions
// that others have revoked.
func (c *consumerGroup) reconcile(m *consumerMember, epoch int32, target, has assignment, listed bool, replaces string) *consumerMember {
	switch {
	case m.state == reconciled && m.epoch == epoch:
		return m
	case m.state == unrevoked && stillHas(m.revoking, has, listed):
		return m
	case m.state == unrevoked:
		return c.next(m, m.epoch+1, epoch, target, has, listed, replaces)
	}
	return c.next(m, m.epoch, epoch, target, has, listed, replaces)
}

// revokeUnsubscribed extends a member's pending revocation to the topics that it has unsubscribed
// from, and stores that. Otherwise it would stay assigned to them until the revocation ends.
func (g *group) revokeUnsubscribed(m *consumerMember, topics []topicShape, out *coordinator.Effects) *consumerMember {
	subscribed := map[wire.UUID]bool{}
	for _, t := range topics {
		subscribed[t.id] = true
	}
	dropped := m.partitions.where(func(p owned) bool { return !subscribed[p.topic] })
	if dropped.count() == 0 {
		return m
	}
	n := *m
	n.partitions = m.partitions.where(func(p owned) bool { return subscribed[p.topic] })
	n.revoking = m.revoking.with(dropped)
	g.putCurrent(&n, out)
	return &n
}

// stillHas reports whether a member may still own a partition that it must revoke. One
// that did not list its partitions may.
func stillHas(revoking, has assignment, listed bool) bool {
	if !listed {
		return true
	}
	still := false
	has.each(func(p owned) { still = still || revoking.has(p) })
	return still
}

func (c *consumerGroup) next(m *consumerMember, current, epoch int32, target, has assignment, listed bool, replaces string) *consumerMember {
	keeps := m.partitions.where(target.has)
	revoking := m.partitions.where(func(p owned) bool { return c.mustRevoke(p, target) })
	waits := false
	free := target.where(func(p owned) bool {
		if keeps.has(p) {
			return false
		}
		taken := c.isTaken(p, m, replaces)
		waits = waits || taken
		return !taken
	})

	n := *m
	n.previous = m.epoch
	n.partitions, n.revoking = keeps, nil
	n.since = m.since.without(m.revoking) // one that returns gets the new epoch
	switch {
	case revoking.count() > 0 && stillHas(revoking, has, listed):
		n.state, n.revoking = unrevoked, revoking
		n.partitions = c.withInterimStandbys(keeps, m.partitions, target)
		n.epoch = current
		if n.epoch == m.epoch {
			n.previous = m.previous
		}
		return n.orSame(m)
	case free.count() > 0:
		n.partitions = keeps.with(free)
	}

	n.partitions = c.withInterimStandbys(n.partitions, m.partitions, target)
	n.state, n.epoch = reconciled, epoch
	if waits {
		n.state = unreleased
	}
	if n.epoch == m.epoch {
		n.previous = m.previous
	}
	return n.orSame(m)
}

// isTaken reports whether a member must wait for the revocation of a partition or task. It does not
// wait for its own, which it has just confirmed.
func (c *consumerGroup) isTaken(p owned, by *consumerMember, replaces string) bool {
	owner, taken := c.owners[p]
	taken = taken && owner != replaces && owner != by.id
	if c.streams == nil {
		return taken
	}
	if roleOf(p.topic) == activeRole && taken {
		return true
	}
	return c.streams.isInProcess(p, by, replaces)
}

// orSame returns m if n is no different.
func (n *consumerMember) orSame(m *consumerMember) *consumerMember {
	if n.epoch == m.epoch && n.previous == m.previous && n.state == m.state && n.partitions.equal(m.partitions) && n.revoking.equal(m.revoking) {
		return m
	}
	return n
}
