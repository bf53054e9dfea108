package group

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// renewSession restarts a member's session timer.
func (m *Machine) renewSession(g *group, member *member, now time.Time, out *coordinator.Effects) {
	out.Set(sessionOf(g, member.id), now.Add(time.Duration(member.sessionTimeout)*time.Millisecond))
}

// rebalance begins a join phase (prepareRebalance). The group must not be in one.
func (m *Machine) rebalance(g *group, why cause, now time.Time, out *coordinator.Effects) {
	why.logRebalance(out, g, g.generation+1)
	if g.state == completing {
		for _, member := range g.order {
			member.assignment = nil
			if member.sync != nil {
				out.ReplyNow(member.sync, SyncError(wire.RebalanceInProgress))
				member.sync = nil
				m.renewSession(g, member, now, out)
			}
		}
	}
	out.Stop(syncOf(g))
	g.initial = g.state == empty
	g.newcomer = false
	g.setState(preparing, now)
	if g.initial {
		g.remaining = max(g.rebalanceTimeout()-m.c.InitialDelay, 0)
		if m.c.InitialDelay <= 0 {
			m.completeJoin(g, now, out)
			return
		}
		out.Set(joinOf(g), now.Add(m.c.InitialDelay))
		return
	}
	out.Set(joinOf(g), now.Add(g.rebalanceTimeout()))
	m.maybeCompleteJoin(g, now, out)
}

// maybeCompleteJoin ends the join phase once every member has joined.
func (m *Machine) maybeCompleteJoin(g *group, now time.Time, out *coordinator.Effects) {
	if g.state == preparing && !g.initial && g.allJoined() {
		m.completeJoin(g, now, out)
	}
}

// joinPhaseOver handles the join timeout. It extends the phase while new members keep
// joining a previously empty group.
func (m *Machine) joinPhaseOver(g *group, now time.Time, out *coordinator.Effects) {
	if g.state != preparing {
		return
	}
	if g.initial && g.newcomer && g.remaining > 0 {
		g.newcomer = false
		delay := min(m.c.InitialDelay, g.remaining)
		g.remaining -= delay
		out.Set(joinOf(g), now.Add(delay))
		return
	}
	m.completeJoin(g, now, out)
}

// completeJoin begins a generation (onCompleteJoin). Members that have not joined are
// removed, except static ones, which stay until their session expires.
func (m *Machine) completeJoin(g *group, now time.Time, out *coordinator.Effects) {
	out.Stop(joinOf(g))
	g.initial = false
	for _, member := range slices.Backward(g.order) {
		if member.join == nil && member.instance == nil {
			member.cause(reasonJoinTimeout, nil).logRemoval(out, g)
			out.Stop(sessionOf(g, member.id))
			g.remove(member.id)
		}
	}

	if !g.electJoined() && len(g.members) > 0 {
		out.Set(joinOf(g), now.Add(g.rebalanceTimeout())) // no joined member could be the leader
		return
	}

	g.generation++
	clear(g.toSync)
	if len(g.members) == 0 {
		g.protocol, g.leader = "", ""
		g.setState(empty, now)
		g.noteEmptied(slices.Sorted(maps.Keys(g.subscribed)), now)
		out.Log("group is empty", "group", g.id, "generation", g.generation)
		g.resubscribe()
		out.Append(groupKey(g.id), groupValue(g, g.stateTime, nil))
		return
	}

	g.protocol = g.choose()
	g.setState(completing, now)
	g.resubscribe()

	for _, member := range g.order {
		if member.join != nil {
			out.ReplyNow(member.join, g.joined(member, true))
			g.await(member, nil)
		}
		m.renewSession(g, member, now, out)
		member.isNew = false
		g.toSync[member.id] = struct{}{}
	}
	out.Set(syncOf(g), now.Add(g.rebalanceTimeout()))
}

// electJoined makes a member that has joined the leader, if the leader has not.
func (g *group) electJoined() bool {
	leader := g.members[g.leader]
	if leader == nil {
		return false
	}
	if leader.join != nil {
		return true
	}
	for _, member := range g.order {
		if member.join != nil {
			g.leader = member.id
			return true
		}
	}
	return false
}

// syncPhaseOver removes the members that joined but sent no SyncGroup within the
// rebalance timeout (KAFKA-12890).
func (m *Machine) syncPhaseOver(g *group, now time.Time, out *coordinator.Effects) {
	if g.state != completing && g.state != stable || len(g.toSync) == 0 {
		return
	}
	for _, member := range slices.Backward(g.order) {

		if _, ok := g.toSync[member.id]; ok {
			member.cause(reasonSyncTimeout, nil).logRemoval(out, g)
			out.Stop(sessionOf(g, member.id))
			g.remove(member.id)
		}
	}
	m.rebalance(g, cause{reason: reasonSyncTimeout}, now, out)
}

// removeMember removes a member that left or whose session expired.
func (m *Machine) removeMember(g *group, member *member, why cause, now time.Time, out *coordinator.Effects) {
	why.logRemoval(out, g)
	if member.join != nil {
		out.ReplyNow(member.join, JoinError("", wire.UnknownMemberID))
	}
	out.Stop(sessionOf(g, member.id))
	g.remove(member.id)
	if member.sync != nil {
		out.ReplyNow(member.sync, SyncError(wire.UnknownMemberID))
		member.sync = nil
	}
	switch g.state {
	case stable, completing:
		m.rebalance(g, why, now, out)
	case preparing:
		m.maybeCompleteJoin(g, now, out)
	}
}
