package group

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// upgrade converts a classic group that a KIP-848 consumer joins into a consumer
// group, if the policy allows (convertToConsumerGroup). Waiting members must rejoin.
// g changes only when the records are replayed, so the caller can still reject the heartbeat
// by discarding out.
func (m *Machine) upgrade(g *group, out *coordinator.Effects, now time.Time) (*consumerGroup, *rejection) {
	cannot := func(reason string) *rejection {
		return reject(wire.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", g.id, reason)
	}
	switch {
	case !m.c.Upgrade:
		return nil, cannot("group.consumer.migration.policy disables online upgrades")
	case g.protocolType != consumerType:
		return nil, cannot("its members are not consumers")
	case len(g.members) > m.c.ConsumerMaxSize:
		return nil, cannot("it has more members than group.consumer.max.size")
	}

	// The classic members go on using their generation and their partitions. So the generation
	// becomes their epoch, and each one's partitions become both its assignment and its target.
	c := newConsumerGroup()
	c.epoch = max(g.generation, initialEpoch) // the generation is 0 until the first join phase ends
	c.assigned = g.generation
	for _, old := range g.order {
		protocols := slices.Clone(old.protocols)
		s, ok := subscription(protocols)
		if !ok {
			return nil, cannot("the subscription of a member is malformed")
		}

		var a kmsg.ConsumerMemberAssignment
		var has []kmsg.ConsumerMemberMetadataOwnedPartition
		if len(old.assignment) > 0 && a.ReadFrom(old.assignment) == nil {
			if len(a.UserData) > 0 {
				// The coordinator's assignments have no user data, which Kafka Streams, for one, depends on.
				return nil, cannot("an unsupported custom assignor is in use")
			}
			for _, t := range a.Topics {
				has = append(has, kmsg.ConsumerMemberMetadataOwnedPartition(t))
			}
		}

		member := &consumerMember{
			id: old.id, clientID: old.clientID, host: old.host, instance: old.instance, rack: s.Rack, topics: sortedNames(s.Topics),
			rebalanceTimeout: int32(old.rebalanceTimeout), classic: &classicMember{int32(old.sessionTimeout), protocols},
			epoch: g.generation, previous: g.generation, partitions: m.named(has),
		}
		c.put(member)
		c.target[member.id] = member.partitions
	}

	// The classic group's join and sync phases will never end, so the requests that wait for
	// them would get no response. REBALANCE_IN_PROGRESS makes their senders rejoin.
	for _, old := range g.order {
		if old.join != nil {
			out.ReplyNow(old.join, JoinError(old.id, wire.RebalanceInProgress))
		}
		if old.sync != nil {
			out.ReplyNow(old.sync, SyncError(wire.RebalanceInProgress))
		}
		out.Stop(sessionOf(g, old.id))
	}
	for id := range g.pending {
		out.Stop(pendingOf(g, id))
	}
	out.Stop(joinOf(g))
	out.Stop(syncOf(g))

	out.Append(groupKey(g.id), nil)
	for _, id := range c.order {
		g.putMember(c.members[id], out)
	}

	// Without its topics, the group begins a new epoch at once. A static member that only changes its
	// protocol needs none, unless the classic group had yet to assign something.
	topics := m.shapes(slices.Sorted(maps.Keys(c.subscribers)))
	if g.state == stable && c.isFullyAssigned(topics) {
		c.topics = topics
		out.Append(consumerKey(subscriptionKey, g.id, ""), subscriptionValue(topics))
	}

	g.putEpoch(c.epoch, out)
	for _, id := range c.order {
		g.putTarget(id, c.target[id], out)
	}
	out.Append(consumerKey(targetEpochKey, g.id, ""), epochValue(c.assigned))
	for _, id := range c.order {
		g.putCurrent(c.members[id], out)
		m.renewClassicSession(g, c.members[id], now, out)
	}
	return c, nil
}

// isFullyAssigned reports whether a subscriber owns each partition of the topics, and nothing else is owned.
func (c *consumerGroup) isFullyAssigned(topics []topicShape) bool {
	surplus := 0
	for _, member := range c.members {
		surplus += member.partitions.count()
	}
	for _, t := range topics {
		for p := range t.partitions {
			owner := c.members[c.owners[owned{t.id, p}]]
			if owner == nil || !slices.Contains(owner.topics, t.name) {
				return false
			}
			surplus--
		}
	}
	return surplus == 0
}

// downgradeByReplacing handles the JoinGroup request of a static member that restarted with the
// classic protocol, if that leaves no KIP-848 member. It returns false if the group stays a consumer group.
func (m *Machine) downgradeByReplacing(g *group, old *consumerMember, j *joining) bool {
	staying, allClassic := g.consumer.classicMembersWithout([]*consumerMember{old})
	if !allClassic {
		return false
	}
	successor := &consumerMember{
		id: m.c.NewID(), clientID: j.clientID, host: j.host, instance: j.InstanceID, partitions: old.partitions,
		rebalanceTimeout: int32(j.rebalanceTimeout), classic: &classicMember{j.SessionTimeoutMillis, j.protocols},
	}
	classic := m.downgrade(g, append(staying, successor), j.now, j.out)
	if classic == nil {
		return false
	}
	r := classic.joined(classic.members[successor.id], false)
	r.LeaderID = "" // the coordinator has assigned this generation
	j.out.Reply(j.from, r)
	return true
}

// classicMembersWithout returns the members that stay if some go, provided that all of them use
// the classic protocol.
func (c *consumerGroup) classicMembersWithout(gone []*consumerMember) (staying []*consumerMember, ok bool) {
	for _, id := range c.order {
		member := c.members[id]
		if slices.Contains(gone, member) {
			continue
		}
		if member.classic == nil {
			return nil, false
		}
		staying = append(staying, member)
	}
	return staying, true
}

// downgrade converts a consumer group into a classic group of these members (convertToClassicGroup),
// and returns that. It returns nil and changes nothing if the policy or a limit does not allow it.
func (m *Machine) downgrade(g *group, members []*consumerMember, now time.Time, out *coordinator.Effects) *group {
	if !m.c.Downgrade || len(members) == 0 || len(members) > m.c.MaxSize {
		return nil
	}

	classic := newGroup(g.id, now.UnixMilli())
	classic.protocolType = consumerType
	classic.generation = g.consumer.epoch
	for _, stays := range members {
		classic.add(&member{
			id: stays.id, clientID: stays.clientID, host: stays.host, instance: stays.instance, protocols: stays.classic.protocols,
			rebalanceTimeout: int64(stays.rebalanceTimeout), sessionTimeout: int64(stays.classic.sessionTimeout),
			assignment: m.classicAssignment(stays),
		})
	}
	classic.protocol = classic.choose()

	key := groupKey(g.id)
	value := groupValue(classic, classic.stateTime, nil)
	if !m.fitsLog(key, value) {
		return nil // a consumer group has a record for each member, so it still fits
	}

	g.dropConsumers(out)
	out.Append(key, value)
	for _, id := range g.consumer.order {
		m.stopConsumer(g.id, id, out)
	}
	for _, member := range classic.order {
		m.renewSession(classic, member, now, out)
	}

	// Only a rebalance brings the members' own assignor into effect.
	classic.state = stable
	m.rebalance(classic, cause{reason: reasonDowngraded}, now, out)
	m.downgraded = classic
	return classic
}
