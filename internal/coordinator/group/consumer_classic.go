package group

import (
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Members of a consumer group may use the classic protocol. JoinGroup and SyncGroup
// then do the work of ConsumerGroupHeartbeat, and the coordinator acts as the leader.
// This lets a group migrate between the protocols one member at a time
// (group.consumer.migration.policy).

// subscription decodes a classic consumer's metadata.
func subscription(protocols []protocol) (s kmsg.ConsumerMemberMetadata, ok bool) {
	if len(protocols) == 0 {
		return s, false
	}
	return s, s.ReadFrom(protocols[0].metadata) == nil
}

// joinConsumers handles a JoinGroup request to a consumer group that has members
// (classicGroupJoinToConsumerGroup).
func (m *Machine) joinConsumers(g *group, j *joining) {
	c := g.consumer
	if c.streams == nil && !m.c.Upgrade && !m.c.Downgrade { // the group could stay mixed for good (KAFKA-20640)
		cause{reason: reasonNoMigration}.log(j.out, "classic member rejected", g, "client_id", j.clientID, "client_host", j.host)
		j.reject(wire.InconsistentGroupProtocol)
		return
	}

	s, ok := subscription(j.protocols)
	if !ok || c.streams != nil || !c.supportsClassic(j.ProtocolType, j.protocols) {
		j.reject(wire.InconsistentGroupProtocol)
		return
	}
	known := j.MemberID != ""
	predecessor := c.staticMember(j.InstanceID)
	needsRoom := c.members[j.MemberID] == nil && predecessor == nil
	if needsRoom && len(c.members) >= m.c.ConsumerMaxSize {
		j.reject(wire.GroupMaxSizeReached)
		return
	}
	if !known && j.InstanceID == nil && j.Version >= 4 {
		j.rejectAs(m.c.NewID(), wire.MemberIDRequired)
		return
	}
	if !known && predecessor != nil {
		downgraded := m.downgradeByReplacing(g, predecessor, j)
		if downgraded {
			return
		}
	}
	h := &heartbeat{
		group: g.id, member: j.MemberID, epoch: leaveEpoch, instance: j.InstanceID, rack: s.Rack, rebalanceTimeout: int32(j.rebalanceTimeout),
		topics: sortedNames(s.Topics), listed: true, has: m.named(s.OwnedPartitions), clientID: j.clientID, host: j.host,
		classic: &classicMember{j.SessionTimeoutMillis, j.protocols}, now: j.now, out: j.out, create: !known || j.InstanceID == nil,
	}
	before, after, rejected := m.consumerMember(g, c, h)
	if rejected != nil {
		j.rejectAs(j.MemberID, rejected.code)
		return
	}
	after = m.assignMember(g, c, before, after, h)
	if m.tooLarge(j.out) {
		j.out.Reset() // nothing has changed yet
		m.invalidatePatterns(g.id)
		j.reject(wire.UnknownServerError)
		return
	}
	delete(g.rejoining, after.id)
	j.out.Stop(coordinator.Timer{Kind: consumerJoinTimer, A: g.id, B: after.id})
	m.renewClassicSession(g, after, j.now, j.out)
	j.out.Set(coordinator.Timer{Kind: consumerSyncTimer, A: g.id, B: after.id}, j.now.Add(time.Duration(j.rebalanceTimeout)*time.Millisecond))
	r := kmsg.NewPtrJoinGroupResponse()
	protocolType, name := consumerType, after.classic.protocols[0].name
	r.Generation, r.MemberID, r.ProtocolType, r.Protocol = after.epoch, after.id, &protocolType, &name
	j.out.Reply(j.from, r)
}

// named turns partitions of topics by name into partitions by id.
func (m *Machine) named(topics []kmsg.ConsumerMemberMetadataOwnedPartition) assignment {
	var b assignmentBuilder
	for _, t := range topics {
		id, partitions := m.c.Topic(t.Topic)
		for _, p := range sortedIndexes(t.Partitions) {
			if p >= 0 && p < partitions {
				b.add(owned{id, p})
			}
		}
	}
	return b.done()
}

func sortedIndexes(parts []int32) []int32 {
	parts = slices.Clone(parts)
	slices.Sort(parts)
	return slices.Compact(parts)
}

// supportsClassic reports whether a classic member with these protocols can join.
func (c *consumerGroup) supportsClassic(protocolType string, protocols []protocol) bool {
	supported, members := c.classicProtocols()
	return protocolType == consumerType && slices.ContainsFunc(protocols, func(p protocol) bool { return supported[p.name] == members })
}

func (m *Machine) renewClassicSession(g *group, member *consumerMember, now time.Time, out *coordinator.Effects) {
	out.Set(consumerSessionOf(g.id, member.id), now.Add(time.Duration(member.classic.sessionTimeout)*time.Millisecond))
}

// checkClassic validates the sender of a classic protocol request.
func (c *consumerGroup) checkClassic(id string, instance *string, generation int32) (*consumerMember, wire.Code) {
	if instance != nil {
		switch known := c.staticMember(instance); {
		case known == nil:
			return nil, wire.UnknownMemberID
		case known.id != id:
			return nil, wire.FencedInstanceID
		}
	}
	member := c.members[id]
	switch {
	case member == nil || member.classic == nil:
		return nil, wire.UnknownMemberID
	case member.epoch != generation:
		return nil, wire.IllegalGeneration
	}
	return member, wire.None
}

// rejoin sets the timer that removes a classic member unless it rejoins.
func (m *Machine) rejoin(g *group, member *consumerMember, now time.Time, out *coordinator.Effects) {
	if _, waits := g.rejoining[member.id]; waits {
		return
	}
	if g.rejoining == nil {
		g.rejoining = map[string]struct{}{}
	}
	g.rejoining[member.id] = struct{}{}
	out.Set(coordinator.Timer{Kind: consumerJoinTimer, A: g.id, B: member.id}, now.Add(time.Duration(member.rebalanceTimeout)*time.Millisecond))
}

// syncConsumers handles a SyncGroup request to a consumer group
// (classicGroupSyncToConsumerGroup).
func (m *Machine) syncConsumers(g *group, r *kmsg.SyncGroupRequest, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	member, code := g.consumer.checkClassic(r.MemberID, r.InstanceID, r.Generation)
	switch {
	case code != wire.None:
	case r.ProtocolType != nil && *r.ProtocolType != consumerType, r.Protocol != nil && *r.Protocol != member.classic.protocols[0].name:
		code = wire.InconsistentGroupProtocol
	case g.consumer.epoch > member.epoch && member.state != unrevoked:
		m.rejoin(g, member, now, out)
		code = wire.RebalanceInProgress
	}
	if code != wire.None {
		out.ReplyNow(from, SyncError(code))
		return
	}
	out.Stop(coordinator.Timer{Kind: consumerSyncTimer, A: g.id, B: member.id})
	m.renewClassicSession(g, member, now, out)
	response := kmsg.NewPtrSyncGroupResponse()
	response.ProtocolType, response.Protocol, response.MemberAssignment = r.ProtocolType, r.Protocol, m.classicAssignment(member)
	out.Reply(from, response)
}

// classicAssignment encodes a member's assignment for the classic protocol.
func (m *Machine) classicAssignment(member *consumerMember) []byte {
	a := kmsg.NewConsumerMemberAssignment()
	if s, ok := subscription(member.classic.protocols); ok {
		a.Version = min(s.Version, 3)
	}
	for _, id := range member.partitions.topics() {
		if name, ok := m.c.TopicName(id); ok {
			a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: name, Partitions: member.partitions[id]})
		}
	}
	return a.AppendTo(nil)
}

// heartbeatConsumers handles a Heartbeat request to a consumer group
// (classicGroupHeartbeatToConsumerGroup).
func (m *Machine) heartbeatConsumers(g *group, r *kmsg.HeartbeatRequest, now time.Time, out *coordinator.Effects) wire.Code {
	c := g.consumer
	member, code := c.checkClassic(r.MemberID, r.InstanceID, r.Generation)
	if code != wire.None {
		return code
	}
	m.renewClassicSession(g, member, now, out)
	if member.epoch < c.epoch || member.state == unrevoked || member.state == unreleased && !c.waits(member) {
		m.rejoin(g, member, now, out)
		return wire.RebalanceInProgress
	}
	return wire.None
}

// waits reports whether others still have partitions of a member's target.
func (c *consumerGroup) waits(member *consumerMember) bool {
	taken := false
	c.target[member.id].each(func(p owned) {
		if _, has := c.owners[p]; has && !member.partitions.has(p) {
			taken = true
		}
	})
	return taken
}

// leaveConsumers handles a LeaveGroup request to a consumer group
// (classicGroupLeaveToConsumerGroup). As in Kafka 4, it also removes members of the
// consumer protocol, because Admin.removeMembersFromConsumerGroup sends it.
func (m *Machine) leaveConsumers(g *group, members []kmsg.LeaveGroupRequestMember, now time.Time, out *coordinator.Effects) (codes []wire.Code) {
	c := g.consumer
	var gone []*consumerMember
	for _, l := range members {
		member, code := c.members[l.MemberID], wire.None
		if l.InstanceID != nil {
			member = c.staticMember(l.InstanceID)
			if member != nil && l.MemberID != "" && member.id != l.MemberID {
				code = wire.FencedInstanceID
			}
		}
		switch {
		case code != wire.None:
		case member == nil || slices.Contains(gone, member):
			code = wire.UnknownMemberID
		default:
			gone = append(gone, member)
		}
		codes = append(codes, code)
	}
	if len(gone) > 0 {
		m.fenceConsumers(g, gone, reasonLeft, now, out)
	}
	return codes
}
