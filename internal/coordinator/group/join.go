package group

import (
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// joining is a JoinGroup request in progress.
type joining struct {
	*kmsg.JoinGroupRequest
	from             coordinator.Caller
	clientID, host   string
	protocols        []protocol
	rebalanceTimeout int64
	now              time.Time
	out              *coordinator.Effects
}

// Join handles a JoinGroup request (GroupCoordinator.handleJoinGroup). The
// response is a *kmsg.JoinGroupResponse. If the member takes part in a join phase, the
// response is sent when that phase ends.
func (m *Machine) Join(r *kmsg.JoinGroupRequest, clientID, host string, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	j := &joining{JoinGroupRequest: r, from: from, clientID: clientID, host: host, now: now, out: out, rebalanceTimeout: int64(r.RebalanceTimeoutMillis)}
	if r.Version == 0 { // that version has no rebalance timeout
		j.rebalanceTimeout = int64(r.SessionTimeoutMillis)
	}

	// The group counts the members that support each protocol. A repeated name would count
	// one member twice.
	for _, p := range r.Protocols {
		if !hasProtocol(j.protocols, p.Name) {
			j.protocols = append(j.protocols, protocol{p.Name, append([]byte{}, p.Metadata...)})
		}
	}

	session := time.Duration(r.SessionTimeoutMillis) * time.Millisecond
	if r.Group == "" {
		j.reject(wire.InvalidGroupID)
		return
	}
	if j.hasLongIDPrefix() {
		j.rejectAs("", wire.InvalidRequest)
		return
	}
	if session < m.c.MinSession || session > m.c.MaxSession {
		j.reject(wire.InvalidSessionTimeout)
		return
	}
	if m.HasShareGroup(r.Group) {
		j.reject(wire.InconsistentGroupProtocol)
		return
	}

	// Only the coordinator generates member ids (invariant 4), so a sender that has one
	// cannot be the first member of a new group.
	g := m.groups[r.Group]
	if g == nil {
		if r.MemberID != "" {
			j.reject(wire.UnknownMemberID)
			return
		}
		g = m.groupOrNew(r.Group, now)
	}

	if c := g.consumer; c != nil {
		if len(c.members) > 0 {
			m.joinConsumers(g, j)
			return
		}
		g.dropConsumers(out) // it is empty: a classic one takes its place
		g.consumer = nil
	}

	// The group may have been created just for this request. Here and at the end, dropBare
	// removes such a group if it stays unused, or rejected requests would fill the memory.
	if code := m.checkMemory(g, j); code != wire.None {
		j.reject(code)
		m.dropBare(g)
		return
	}

	switch {
	case !m.hasRoom(g, r.MemberID):
		// If the rejected member or its pending id stayed, the join phase would wait for it.
		g.remove(r.MemberID)
		out.Stop(pendingOf(g, r.MemberID))
		j.reject(wire.GroupMaxSizeReached)
	case r.MemberID == "":
		m.joinNew(g, j)
	default:
		m.joinKnown(g, j)
	}

	m.maybeCompleteJoin(g, now, out)
	m.dropBare(g)
}

func hasProtocol(all []protocol, name string) bool {
	for _, p := range all {
		if p.name == name {
			return true
		}
	}
	return false
}

// hasRoom checks group.max.size (acceptJoiningMember). During a join phase, the first
// members to join are accepted.
func (m *Machine) hasRoom(g *group, id string) bool {
	known := g.members[id]
	switch g.state {
	case empty:
		return true
	case preparing:
		return known != nil && known.join != nil || g.awaiting < m.c.MaxSize
	default:
		return known != nil || len(g.members) < m.c.MaxSize
	}
}

func (j *joining) reject(code wire.Code) { j.rejectAs(j.MemberID, code) }

func (j *joining) rejectAs(id string, code wire.Code) {
	j.out.ReplyNow(j.from, JoinError(id, code))
}

// JoinError is the response to a JoinGroup request that failed.
func JoinError(memberID string, code wire.Code) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.ErrorCode, r.Generation, r.MemberID = int16(code), -1, memberID
	return r
}

func (m *Machine) joinNew(g *group, j *joining) {
	if !g.supports(j.ProtocolType, j.protocols) {
		j.reject(wire.InconsistentGroupProtocol)
		return
	}
	if j.InstanceID != nil {
		id := *j.InstanceID + "-" + m.c.NewID()
		if old, ok := g.static[*j.InstanceID]; ok {
			m.replaceStatic(g, g.members[old], id, j)
			return
		}
		m.addMember(g, id, j)
		return
	}
	id := j.clientID + "-" + m.c.NewID()
	if j.Version < 4 {
		m.addMember(g, id, j)
		return
	}
	// KIP-394: a client that retries without reading the response leaves no member behind.
	g.pending[id] = struct{}{}
	j.out.Set(pendingOf(g, id), j.now.Add(time.Duration(j.SessionTimeoutMillis)*time.Millisecond))
	j.rejectAs(id, wire.MemberIDRequired)
}

func (m *Machine) joinKnown(g *group, j *joining) {
	if !g.supports(j.ProtocolType, j.protocols) {
		j.reject(wire.InconsistentGroupProtocol)
		return
	}

	if _, ok := g.pending[j.MemberID]; ok {
		j.out.Stop(pendingOf(g, j.MemberID))
		m.addMember(g, j.MemberID, j)
		return
	}

	if code := g.checkMember(j.MemberID, j.InstanceID); code != wire.None {
		j.reject(code)
		return
	}

	member := g.members[j.MemberID]
	same := member.matches(j.protocols)
	switch {
	case g.state == completing && same, g.state == stable && same && g.leader != member.id:
		// It may have missed the response; nothing has changed.
		j.out.ReplyNow(j.from, g.joined(member, g.state == completing))
	default:
		m.updateMember(g, member, j)
		if g.state != preparing {
			reason := reasonMetadata
			if same {
				reason = reasonLeaderRejoined
			}
			m.rebalance(g, member.cause(reason, j.Reason), j.now, j.out)
		}
	}
}

// checkMember validates the sender of a request (validateCurrentMember).
func (g *group) checkMember(id string, instance *string) wire.Code {
	if instance != nil {
		current, ok := g.static[*instance]
		if !ok {
			return wire.UnknownMemberID
		}
		if current != id {
			return wire.FencedInstanceID
		}
	}
	if g.members[id] == nil {
		return wire.UnknownMemberID
	}
	return wire.None
}

// addMember adds a new member and starts a rebalance.
func (m *Machine) addMember(g *group, id string, j *joining) {
	member := &member{
		id: id, clientID: j.clientID, host: j.host, instance: j.InstanceID, rebalanceTimeout: j.rebalanceTimeout,
		sessionTimeout: int64(j.SessionTimeoutMillis), protocols: j.protocols, isNew: true, join: j.from, joinVersion: j.Version,
	}
	if g.state == preparing && g.generation == 0 {
		g.newcomer = true
	}
	if len(g.members) == 0 {
		g.protocolType = j.ProtocolType
	}
	g.add(member)
	j.out.Set(sessionOf(g, id), j.now.Add(newMemberTimeout))
	if g.state != preparing {
		m.rebalance(g, member.cause(reasonJoined, j.Reason), j.now, j.out)
	}
}

// updateMember replaces a member's JoinGroup request with a newer one.
func (m *Machine) updateMember(g *group, member *member, j *joining) {
	g.setProtocols(member, j.protocols)
	member.rebalanceTimeout, member.sessionTimeout = j.rebalanceTimeout, int64(j.SessionTimeoutMillis)
	if member.join != nil && member.join != j.from { // a retry; Kafka never responds to the first attempt
		j.out.ReplyNow(member.join, JoinError(member.id, wire.RebalanceInProgress))
	}
	member.joinVersion = j.Version
	g.await(member, j.from)
}

// replaceStatic gives a restarted static member a new member id
// (updateStaticMemberAndRebalance). A stable group whose protocol stays the same does
// not rebalance, which is the purpose of static membership (KIP-345).
func (m *Machine) replaceStatic(g *group, member *member, id string, j *joining) {
	old, oldLeader := member.id, g.leader

	// A failed append would reload the partition, and fail the requests of all its groups.
	if g.state == stable && !m.canStoreReplacement(g, member, id, j) {
		cause{reason: reasonMetadataTooLarge}.log(j.out, "static member rejected", g, "client_id", j.clientID, "client_host", j.host)
		j.reject(wire.UnknownServerError)
		return
	}

	// The old id is fenced from now on (invariant 4), and so are its requests that still wait.
	if member.join != nil {
		j.out.ReplyNow(member.join, JoinError(old, wire.FencedInstanceID))
		g.await(member, nil)
	}
	if member.sync != nil {
		j.out.ReplyNow(member.sync, SyncError(wire.FencedInstanceID))
		member.sync = nil
	}

	// The member is renamed in place, so it keeps its assignment and its position in the group.
	delete(g.members, old)
	member.id = id
	g.members[id] = member
	g.static[*j.InstanceID] = id
	if g.leader == old {
		g.leader = id
	}
	if _, ok := g.toSync[old]; ok {
		delete(g.toSync, old)
		g.toSync[id] = struct{}{}
	}

	j.out.Stop(sessionOf(g, old))
	m.updateMember(g, member, j)
	member.clientID, member.host = j.clientID, j.host
	m.renewSession(g, member, j.now, j.out)

	// If a join phase is in progress, neither case applies: the member waits for its end.
	switch {
	case g.state == stable && g.choose() == g.protocol:
		// No rebalance will store the new id, so the group is written now, and the response waits for
		// that record. Otherwise the next coordinator would load the old id and fence the new one.
		g.await(member, nil)
		g.resubscribe()
		j.out.Append(groupKey(g.id), groupValue(g, g.stateTime, nil))

		r := g.joined(member, false)
		if j.Version >= 9 {
			// KIP-814: a leader learns that it is one, and that it has nothing to assign.
			r.SkipAssignment = g.leader == id
			if r.SkipAssignment {
				r.Members = g.memberMetadata()
			}
		} else {
			// An older client would assign again if it saw its own id as the leader's.
			r.LeaderID = oldLeader
		}
		j.out.Reply(j.from, r)
	case g.state != preparing:
		// Either the group's protocol changes, or the leader is assigning. The leader may have seen
		// the old member id already, and would then assign nothing to the new one.
		m.rebalance(g, member.cause(reasonReplaced, j.Reason), j.now, j.out)
	}
}

// canStoreReplacement reports whether the record that replaceStatic writes for a stable group fits
// into the log. It tries the change and undoes it.
func (m *Machine) canStoreReplacement(g *group, member *member, id string, j *joining) bool {
	before, leader := *member, g.leader
	defer func() {
		g.setProtocols(member, before.protocols)
		*member, g.leader = before, leader
	}()

	g.setProtocols(member, j.protocols)
	if g.choose() != g.protocol {
		return true // the group rebalances, and SyncGroup checks its record
	}

	if g.leader == member.id {
		g.leader = id
	}
	member.id, member.clientID, member.host = id, j.clientID, j.host
	return m.fitsLog(groupKey(g.id), groupValue(g, g.stateTime, nil))
}

// joined is the response to a JoinGroup request that succeeded.
func (g *group) joined(member *member, completing bool) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.Generation, r.LeaderID, r.MemberID = g.generation, g.leader, member.id
	protocolType, protocol := g.protocolType, g.protocol
	r.ProtocolType, r.Protocol = &protocolType, &protocol
	if completing && g.leader == member.id {
		r.Members = g.memberMetadata()
	}
	return r
}

// memberMetadata returns the input of the leader's assignor.
func (g *group) memberMetadata() []kmsg.JoinGroupResponseMember {
	all := make([]kmsg.JoinGroupResponseMember, 0, len(g.order))
	for _, m := range g.order {
		all = append(all, kmsg.JoinGroupResponseMember{MemberID: m.id, InstanceID: m.instance, ProtocolMetadata: notNil(m.metadata(g.protocol))})
	}
	return all
}

func notNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}
