package core

import (
	"slices"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// loadTopics reads and watches topic znodes, reads their partition states, and adds
// the valid topics to the cluster, assigning missing topic ids.
func (m *Machine) loadTopics(names []string) (loaded []*topic) {
	names = filter(slices.Sorted(slices.Values(names)), m.legalTopic)
	nodes := make([]struct{ topic, partitions ReadResult }, len(names))
	reads := make([]namedRead, 0, 2*len(names))
	for i, name := range names {
		reads = append(reads,
			namedRead{&nodes[i].topic, Read{Kind: ReadData, Path: znode.TopicPath(name), Watch: true}},
			namedRead{&nodes[i].partitions, Read{Kind: ReadChildren, Path: znode.PartitionsPath(name)}})
	}
	m.readInto(reads)

	var toRewrite []*topic
	var withNode []*partition
	for i, name := range names {
		t, reverted := m.loadTopic(name, nodes[i].topic, nodes[i].partitions)
		if t == nil {
			continue
		}
		loaded = append(loaded, t)
		if reverted {
			toRewrite = append(toRewrite, t)
		}
		for _, p := range t.ordered() {
			if p.hasNode {
				withNode = append(withNode, p)
			}
		}
	}
	m.readStates(withNode)
	m.assignTopicIDs(loaded)
	m.writeTopics(toRewrite)
	return loaded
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
	t.skipped = skipped
	t.watched = true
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
	reason := wire.FixedPartitionsReason(name)
	count := len(partitions.Children)
	someLackZnodes := count > 0 && len(n.Partitions) > count
	assignmentIsNewer := stat.Mzxid > partitions.Stat.Pzxid
	if reason == "" || !someLackZnodes || !assignmentIsNewer {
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
	legal := topicname.IsLegal(name)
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
		if !validReplicas(a.Replicas) || !validReassignment(a) {
			skipped[id] = a
			delete(partitions, id)
		}
	}
	if len(skipped) > 0 {
		m.warn("ignoring partitions whose replica list is empty, repeats a broker or contradicts the reassignment", "topic", name, "partitions", sortedKeys(skipped))
	}
	return skipped
}

// validReassignment reports whether an assignment adds and removes only its own replicas, and
// keeps at least one.
func validReassignment(a znode.Assignment) bool {
	if !subset(a.Adding, a.Replicas) || !subset(a.Removing, a.Replicas) {
		return false
	}
	return len(without(a.Replicas, a.Removing)) > 0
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
func (m *Machine) assignTopicIDs(topics []*topic) {
	if !m.hasTopicIDs() {
		return
	}
	lacksID := func(t *topic) bool { return t.id.IsZero() && m.topics[t.name] == t }
	for round := 0; round < maxRounds && len(topics) > 0; round++ {
		conflicts := m.writeTopicIDs(filter(topics, lacksID))
		// The conflict may be with our own write, whose response was lost. Its id then stays.
		nodes := m.rereadTopics(conflicts)
		for i, t := range conflicts {
			if id := nodes[i].ID; !id.IsZero() {
				t.id = id
				m.byID[id] = t
			}
		}
		topics = conflicts
	}
}

// writeTopicIDs gives each topic a new id, and returns those whose znodes had another version.
func (m *Machine) writeTopicIDs(topics []*topic) (conflicts []*topic) {
	units := make([]Unit, len(topics))
	for i, t := range topics {
		t.id = m.cfg.NewTopicID()
		units[i] = Unit{t.setOp()}
	}
	results := m.write(units)
	for i, r := range results {
		t := topics[i]
		if r.Err == jute.OK {
			t.version = r.Version
			m.byID[t.id] = t
			continue
		}
		t.id = wire.UUID{}
		if r.Err == jute.ErrBadVersion {
			conflicts = append(conflicts, t)
		} else if r.Err != jute.ErrNoNode {
			m.warn("assigning a topic id failed", "topic", t.name, "err", r.Err)
		}
	}
	return conflicts
}
