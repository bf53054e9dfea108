package core

import (
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// loadTopics reads and watches topic znodes, reads their partition states, and adds
// the valid topics to the cluster, assigning missing topic ids.
func (m *Machine) loadTopics(names []string, then func(loaded []*topic)) {
	names = filter(slices.Sorted(slices.Values(names)), m.legalTopic)
	reads := make([]Read, 0, 2*len(names))
	for _, name := range names {
		reads = append(reads,
			Read{Kind: ReadData, Path: znode.TopicPath(name), Watch: true},
			Read{Kind: ReadChildren, Path: znode.PartitionsPath(name)})
	}
	m.read(reads, func(r []ReadResult) {
		var loaded, grown []*topic
		var states []*partition
		for i, name := range names {
			t, reverted := m.loadTopic(name, r[2*i], r[2*i+1])
			if t == nil {
				continue
			}
			loaded = append(loaded, t)
			if reverted {
				grown = append(grown, t)
			}
			for _, p := range t.ordered() {
				if p.hasNode {
					states = append(states, p)
				}
			}
		}
		m.readStates(states, func([]bool) {
			m.assignTopicIDs(loaded, 0, func() {
				m.writeTopics(grown, func(map[*topic]bool) { then(loaded) })
			})
		})
	})
}

// loadTopic adds one topic from its znode, or returns nil if that is unreadable. If
// reverted is set, partitions were left out and the znode must be written.
func (m *Machine) loadTopic(name string, node, partitions ReadResult) (t *topic, reverted bool) {
	if node.Err != jute.OK {
		return nil, false // deleted since it was listed
	}
	n, err := znode.DecodeTopic(node.Data)
	if err != nil {
		m.rejectTopic(name, err.Error())
		return nil, false
	}
	delete(m.unreadable, name)
	reverted = m.dropUnseenGrowth(name, n, node.Stat, partitions)
	skipped := m.splitPartitions(name, n.Partitions)
	t = m.addTopic(name, n, node.Stat)
	t.skipped, t.watched = skipped, true
	t.hasParts = partitions.Err == jute.OK
	for _, child := range partitions.Children {
		if id, err := znode.ParsePartition(child); err == nil && t.partitions[id] != nil {
			t.partitions[id].hasNode = true
		}
	}
	return t, reverted
}

// dropUnseenGrowth removes from n the partitions that were added to a coordinator
// topic while no controller ran. They follow those that have znodes. So do the
// partitions of an interrupted creation, but there the assignment is the older write.
func (m *Machine) dropUnseenGrowth(name string, n znode.Topic, stat jute.Stat, partitions ReadResult) bool {
	reason, count := wire.FixedPartitionsReason(name), len(partitions.Children)
	if reason == "" || count == 0 || len(n.Partitions) <= count || stat.Mzxid <= partitions.Stat.Pzxid {
		return false
	}
	for _, child := range partitions.Children {
		if id, err := znode.ParsePartition(child); err != nil || int(id) >= count {
			return false
		}
	}
	added := sortedKeys(n.Partitions)[count:]
	for _, id := range added {
		delete(n.Partitions, id)
	}
	m.warn("reverting new partitions in ZooKeeper", "topic", name, "partitions", added, "reason", reason)
	return true
}

// rejectTopic marks a topic znode as invalid and logs it once.
func (m *Machine) rejectTopic(name, why string) {
	if !m.unreadable[name] {
		m.warn("ignoring an invalid topic znode until it changes", "topic", name, "err", why)
	}
	m.unreadable[name] = true
}

// legalTopic reports whether a topic name is valid, and rejects the topic if not
// (org.apache.kafka.common.internals.Topic).
func (m *Machine) legalTopic(name string) bool {
	legal := name != "" && name != "." && name != ".." && len(name) <= 249 &&
		!strings.ContainsFunc(name, func(r rune) bool {
			return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
		})
	if !legal {
		m.rejectTopic(name, "invalid topic name")
	}
	return legal
}

// splitPartitions removes and logs the partitions with invalid replica lists. They
// stay in the znode.
func (m *Machine) splitPartitions(name string, partitions map[int32]znode.Assignment) (skipped map[int32]znode.Assignment) {
	skipped = map[int32]znode.Assignment{}
	for id, a := range partitions {
		if !validReplicas(a.Replicas) || !subset(a.Adding, a.Replicas) || !subset(a.Removing, a.Replicas) ||
			len(without(a.Replicas, a.Removing)) == 0 {
			skipped[id] = a
			delete(partitions, id)
		}
	}
	if len(skipped) > 0 {
		m.warn("ignoring partitions whose replica list is empty, repeats a broker or contradicts the reassignment", "topic", name, "partitions", sortedKeys(skipped))
	}
	return skipped
}

// validReplicas reports whether a list is non-empty and holds distinct, valid broker
// ids.
func validReplicas(list []int32) bool {
	if len(list) == 0 || len(list) > maxReplicas {
		return false
	}
	seen := make(map[int32]bool, len(list))
	for _, id := range list {
		if id < 0 || seen[id] {
			return false
		}
		seen[id] = true
	}
	return true
}

// maxReplicas bounds a replica list read from a znode.
const maxReplicas = 32767

// assignTopicIDs writes ids into the znodes of topics that have none, if the
// inter-broker protocol has ids (KIP-516).
func (m *Machine) assignTopicIDs(topics []*topic, round int, then func()) {
	var bare []*topic
	var units []Unit
	if m.hasTopicIDs() && round < maxRounds {
		bare = filter(topics, func(t *topic) bool { return t.id.IsZero() && m.topics[t.name] == t })
	}
	for _, t := range bare {
		n := t.node()
		n.ID = m.cfg.NewTopicID()
		t.id = n.ID
		units = append(units, Unit{{Kind: OpSet, Path: znode.TopicPath(t.name), Data: n.Encode(), Version: t.version}})
	}
	m.write(units, func(results []UnitResult) {
		var again []*topic
		for i, t := range bare {
			if results[i].Err == jute.OK {
				t.version = results[i].Version
				m.byID[t.id] = t
				continue
			}
			t.id = [16]byte{}
			if results[i].Err == jute.ErrBadVersion {
				again = append(again, t)
			} else if results[i].Err != jute.ErrNoNode {
				m.warn("assigning a topic id failed", "topic", t.name, "err", results[i].Err)
			}
		}
		takeID := func(t *topic, n znode.Topic) {
			if t.id.IsZero() && !n.ID.IsZero() {
				t.id = n.ID
				m.byID[t.id] = t
			}
		}
		m.rereadTopics(again, takeID, func() {
			if len(again) > 0 {
				m.assignTopicIDs(again, round+1, then)
				return
			}
			then()
		})
	})
}
