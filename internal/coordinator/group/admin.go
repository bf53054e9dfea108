package group

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Describe handles one group of a DescribeGroups request. The response is a
// *kmsg.DescribeGroupsResponseGroup; an unknown group is Dead, with GROUP_ID_NOT_FOUND.
func (m *Machine) Describe(id string, from coordinator.Caller, out *coordinator.Effects) {
	r := kmsg.NewDescribeGroupsResponseGroup()
	r.Group = id
	g := m.groups[id]
	if g == nil || g.consumer != nil { // those are for ConsumerGroupDescribe
		text := "Group " + id + " not found."
		if g != nil {
			text = "Group " + id + " is not a classic group."
		}
		r.State, r.ErrorCode, r.ErrorMessage = "Dead", int16(wire.GroupIDNotFound), &text
		out.Reply(from, &r)
		return
	}

	r.State, r.ProtocolType = g.state.String(), g.protocolType
	if g.state == stable {
		r.Protocol = g.protocol
	}

	for _, member := range g.order {
		d := kmsg.DescribeGroupsResponseGroupMember{
			MemberID: member.id, InstanceID: member.instance, ClientID: member.clientID, ClientHost: member.host,
			ProtocolMetadata: []byte{}, MemberAssignment: []byte{},
		}
		if g.state == stable {
			d.ProtocolMetadata = notNil(member.metadata(g.protocol))
		}
		if g.state == stable || m.c.Kafka4 { // which shows the last assignment during a rebalance
			d.MemberAssignment = notNil(member.assignment)
		}
		r.Members = append(r.Members, d)
	}

	out.Reply(from, &r)
}

// listed returns the group's entry in ListGroups.
func (g *group) listed() kmsg.ListGroupsResponseGroup {
	if g.consumer != nil {
		kind := g.consumer.kind()
		return kmsg.ListGroupsResponseGroup{Group: g.id, ProtocolType: kind, GroupState: g.consumer.state(), GroupType: kind}
	}
	return kmsg.ListGroupsResponseGroup{Group: g.id, ProtocolType: g.protocolType, GroupState: g.state.String(), GroupType: "classic"}
}

// List handles a ListGroups request for the groups of this machine. The response is a
// []kmsg.ListGroupsResponseGroup.
func (m *Machine) List(states, types []string, from coordinator.Caller, out *coordinator.Effects) {
	var all []kmsg.ListGroupsResponseGroup
	match := func(filter []string, s string) bool {
		return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, s) })
	}
	for _, id := range slices.Sorted(maps.Keys(m.groups)) {
		if l := m.groups[id].listed(); match(types, l.GroupType) && match(states, l.GroupState) {
			all = append(all, l)
		}
	}
	for _, id := range m.shareIDs() {
		if state := m.shares[id].state(); match(types, shareType) && match(states, state) {
			all = append(all, kmsg.ListGroupsResponseGroup{Group: id, ProtocolType: shareType, GroupState: state, GroupType: shareType})
		}
	}
	out.Reply(from, all)
}

// Delete handles one group of a DeleteGroups request. The response is a wire.Code.
func (m *Machine) Delete(id string, from coordinator.Caller, out *coordinator.Effects) {
	g := m.groups[id]
	switch {
	case g == nil:
		out.ReplyNow(from, wire.GroupIDNotFound)
		return
	case g.hasMembers():
		out.ReplyNow(from, wire.NonEmptyGroup)
		return
	}
	for _, p := range g.offsetPartitions() {
		out.Append(offsetKey(id, p.topic, p.index), nil)
	}
	m.deleteGroup(g, out)
	out.Reply(from, wire.None)
}

// CommittedOffsets returns a copy of a group's offsets, without those of deleted topics and of open transactions.
func (m *Machine) CommittedOffsets(id string) map[wire.TopicPartition]int64 {
	g := m.groups[id]
	if g == nil {
		return nil
	}

	offsets := map[wire.TopicPartition]int64{}
	for topic := range g.offsets {
		for index, o := range g.validOffsets(topic, m.currentID(topic)) {
			offsets[wire.TopicPartition{Topic: topic, Partition: index}] = o.offset
		}
	}
	return offsets
}

// deleteGroup removes an empty group and, if it was ever stored, writes its tombstone.
// The caller has written those of its offsets.
func (m *Machine) deleteGroup(g *group, out *coordinator.Effects) {
	for member := range g.pending {
		out.Stop(pendingOf(g, member))
	}
	if g.consumer != nil {
		g.dropConsumers(out)
		g.consumer = nil
	}
	delete(m.groups, g.id)
	if g.generation > 0 {
		out.Append(groupKey(g.id), nil)
	}
}

// ConsumerDescribe handles one group of a ConsumerGroupDescribe request. The response
// is a *kmsg.ConsumerGroupDescribeResponseGroup.
func (m *Machine) ConsumerDescribe(id string, from coordinator.Caller, out *coordinator.Effects) {
	r := kmsg.NewConsumerGroupDescribeResponseGroup()
	r.Group = id
	g := m.groups[id]
	if g == nil || g.consumer == nil || g.isStreams() {
		text := "Group " + id + " not found."
		if g != nil || m.HasShareGroup(id) {
			text = "Group " + id + " is not a consumer group."
		}
		r.ErrorCode, r.ErrorMessage = int16(wire.GroupIDNotFound), &text
		out.Reply(from, &r)
		return
	}

	c := g.consumer
	r.State, r.Epoch, r.AssignmentEpoch, r.AssignorName = c.state(), c.epoch, c.assigned, c.assignor(nil, "")
	for _, id := range c.order {
		member := c.members[id]
		owns := member.partitions.with(member.revoking)
		d := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: id, InstanceID: member.instance, RackID: member.rack, MemberEpoch: member.epoch, ClientID: member.clientID, ClientHost: member.host,
			SubscribedTopics: member.topics, SubscribedTopicRegex: member.regex,
			Assignment: m.described(owns), TargetAssignment: m.described(c.target[id]),
		}
		if member.classic == nil {
			d.MemberType = 1
		}
		r.Members = append(r.Members, d)
	}

	out.Reply(from, &r)
}

// described converts an assignment for ConsumerGroupDescribe, omitting deleted topics.
func (m *Machine) described(a assignment) (d kmsg.Assignment) {
	for _, topic := range a.topics() {
		if name, ok := m.c.TopicName(topic); ok {
			d.TopicPartitions = append(d.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: topic, Topic: name, Partitions: a[topic]})
		}
	}
	return d
}
