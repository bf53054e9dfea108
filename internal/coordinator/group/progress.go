package group

import (
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
)

// Progress describes a group of any type for the forecasts. They sample all groups every few seconds,
// so unlike Stats it has no maps. It shares no mutable memory with the machine.
type Progress struct {
	ID      string
	IsShare bool
	// SelfAssigned marks a group that has never had a member. Its consumers, such as Flink's, only commit.
	SelfAssigned bool
	Clients      []string   // the client id of each member
	Subscribed   []string   // the members' topics, sorted
	Positions    []Position // in no order

	Rebalances                     int64 // since the group was loaded
	LastRebalance, LastRebalanceBy string
}

// Position is where a group stands in a partition.
type Position struct {
	wire.TopicPartition
	TopicID wire.UUID
	// Offset is -1 for a share group, whose start offset is with the share coordinator.
	Offset int64
	// CommittedAt is the time of the group's last commit in any partition of the topic, in ms.
	// Many clients commit only the partitions in which they have moved.
	CommittedAt int64
	// Finished counts a share group's finished records beyond Offset.
	Finished int32
	// InTransaction means that an open transaction has a newer offset.
	InTransaction bool
}

// Progress describes all groups, in no order.
func (m *Machine) Progress(now time.Time) []Progress {
	all := make([]Progress, 0, len(m.groups)+len(m.shares))
	for _, g := range m.groups {
		all = append(all, Progress{
			ID: g.id, SelfAssigned: g.protocolType == "" && g.consumer == nil,
			Clients: g.clientIDs(), Subscribed: g.subscribedTopics(), Positions: m.positionsOf(g, now.UnixMilli()),
			Rebalances: g.rebalances, LastRebalance: g.lastRebalance, LastRebalanceBy: g.lastRebalanceBy,
		})
	}
	for _, g := range m.shares {
		all = append(all, g.progress())
	}
	return all
}

func (g *group) clientIDs() (ids []string) {
	for _, member := range g.order {
		ids = append(ids, member.clientID)
	}
	if g.consumer != nil {
		for _, member := range g.consumer.members {
			ids = append(ids, member.clientID)
		}
	}
	return ids
}

// positionsOf leaves out the offsets that are only kept past their retention, as Stats does.
func (m *Machine) positionsOf(g *group, now int64) (all []Position) {
	for topic, partitions := range g.offsets {
		first := len(all)
		all = slices.Grow(all, len(partitions))
		id, count := m.topic(topic)
		var committedAt int64
		for index, o := range g.positions(topic, id, count) {
			if m.isOnlyKept(g, &o, now) {
				continue
			}
			committedAt = max(committedAt, o.commitTime)
			all = append(all, Position{
				Topic: topic, Partition: index, TopicID: id,
				Offset: o.offset, InTransaction: g.hasTxnOffset(topic, index),
			})
		}

		for i := first; i < len(all); i++ {
			all[i].CommittedAt = committedAt
		}
	}
	return all
}

func (g *shareGroup) progress() Progress {
	p := Progress{ID: g.id, IsShare: true}
	for _, member := range g.members {
		p.Clients = append(p.Clients, member.clientID)
		p.Subscribed = append(p.Subscribed, member.topics...)
	}
	slices.Sort(p.Subscribed)
	p.Subscribed = slices.Compact(p.Subscribed)

	for _, t := range g.topics.initialized {
		for _, index := range t.Partitions {
			tp := wire.TopicPartition{Topic: t.Name, Partition: index}
			p.Positions = append(p.Positions, Position{TopicPartition: tp, TopicID: t.ID, Offset: -1})
		}
	}
	return p
}
