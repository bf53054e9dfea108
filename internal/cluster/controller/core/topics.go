package core

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// changed handles a watch that fired.
func (m *Machine) changed(path string) {
	switch path {
	case znode.BrokerIDs:
		m.brokersChanged()
	case znode.Topics:
		m.checkTopics()
	case znode.DeleteTopics:
		m.deletionsChanged()
	case znode.KafkaBrokers:
		m.forgetDead()
	case znode.ISRChanges:
		m.isrNotified()
	case znode.LogDirEvents:
		m.logDirsFailed()
	case znode.PreferredElection, znode.PreferredElectionHyphenated:
		m.preferredElection(path)
	case znode.ReassignPartitions:
		m.reassignNode()
	default:
		if name, ok := strings.CutPrefix(path, znode.BrokerIDs+"/"); ok {
			if id, err := znode.ParseBrokerID(name); err == nil {
				m.brokerChanged(id)
			}
		} else if name, ok := strings.CutPrefix(path, znode.Topics+"/"); ok {
			if tp, ok := statePath(name); ok {
				m.stateChanged(tp)
			} else {
				m.topicChanged(name)
			}
		}
	}
}

// statePath parses topic/partitions/number/state.
func statePath(rest string) (tp wire.TopicPartition, ok bool) {
	parts := strings.Split(rest, "/")
	if len(parts) != 4 || parts[1] != "partitions" || parts[3] != "state" {
		return tp, false
	}
	id, err := znode.ParsePartition(parts[2])
	return wire.TopicPartition{Topic: parts[0], Partition: id}, err == nil
}

// startPartitions brings new partitions online
// (KafkaController.onNewPartitionCreation). Those whose state znode an earlier
// controller created go through an offline election.
func (m *Machine) startPartitions(parts []*partition) {
	var replicas []replica
	for _, p := range parts {
		if p.led {
			m.setPartitionState(p, partitionOffline)
		} else {
			m.setPartitionState(p, partitionNew)
		}
		for _, id := range p.replicas {
			p.replicaStates.set(id, replicaNew)
			replicas = append(replicas, replica{p, id})
		}
	}
	m.partitionsOnline(parts, electOffline)
	m.replicasOnline(replicas)
}

// topicChanged handles a change of a topic node's data: new partitions. Other
// changes of the replicas there are the controller's own.
func (m *Machine) topicChanged(name string) {
	if strings.Contains(name, "/") {
		return
	}
	node := m.readOne(Read{Kind: ReadData, Path: znode.TopicPath(name), Watch: true})
	if node.Err != jute.OK {
		return // the child watch will report the deletion
	}
	n, err := znode.DecodeTopic(node.Data)
	if err != nil {
		m.rejectTopic(name, err.Error())
		return
	}
	delete(m.unreadable, name)
	t := m.topics[name]
	switch {
	case t == nil:
		m.listTopics()
	case !t.is(node.Stat):
		m.warn("topic znode was recreated externally; brokers keep its old logs", "topic", name)
		m.forgetTopic(t)
		m.listTopics()
	default:
		t.version = node.Stat.Version
		t.watched = true
		m.compareTopic(t, n)
	}
}

// topicConfigChanged applies the two overrides that concern the controller.
func (m *Machine) topicConfigChanged(name string) {
	t := m.topics[name]
	if t == nil {
		return
	}
	// Another min.insync.replicas ends the eligibility of replicas.
	t.minISRKnown = false
	m.announceEligible(t.ordered())
	// unclean.leader.election.enable may allow an election that has failed so far.
	leaderless := filter(m.leaderlessPartitions(), func(p *partition) bool { return p.topic == t })
	m.electLeaderless(leaderless)
}

// compareTopic applies external changes to a topic znode, whose content is n. It starts the new
// partitions, or removes them from the znode if the topic may not grow. It restores a dropped topic
// id, and ignores a changed id or a change of a valid replica list. It modifies n.Partitions.
//
// t.skipped holds the partitions whose assignment is invalid. They start once it is repaired.
func (m *Machine) compareTopic(t *topic, n znode.Topic) {
	clear(t.pending) // n has those that still exist

	// From here on, n has only the partitions that are new to the controller. The skipped ones
	// follow the znode, or writeTopic would undo an operator's repair.
	for id := range t.partitions {
		delete(n.Partitions, id)
	}
	for id := range t.skipped {
		if a, exists := n.Partitions[id]; exists {
			t.skipped[id] = a
		} else {
			delete(t.skipped, id)
		}
		delete(n.Partitions, id)
	}

	if t.deletion {
		if len(n.Partitions) == 0 {
			return
		}
		m.warn("reverting new partitions in ZooKeeper", "topic", t.name, "partitions", sortedKeys(n.Partitions), "reason", "the topic is being deleted")
		m.writeTopic(t)
		return
	}

	// Coordinators find an id's state by its hash modulo the partition count of their topic.
	// With more partitions, they would lose that state.
	if reason := wire.FixedPartitionsReason(t.name); reason != "" && len(n.Partitions) > 0 && len(t.partitions) > 0 {
		m.warn("reverting new partitions in ZooKeeper", "topic", t.name, "partitions", sortedKeys(n.Partitions), "reason", reason)
		m.writeTopic(t)
		return
	}

	// A repaired partition starts like a new one, but does not count as growth above.
	for id, a := range t.skipped {
		if validReplicas(a.Replicas) && validReassignment(a) {
			n.Partitions[id] = a
			delete(t.skipped, id)
		}
	}

	// writeTopic writes the znode from memory, so it would drop any partition that is not recorded first.
	maps.Copy(t.skipped, m.splitPartitions(t.name, n.Partitions))
	var fresh []*partition
	for _, id := range slices.Sorted(maps.Keys(n.Partitions)) {
		a := n.Partitions[id]
		fresh = append(fresh, m.addPartition(t, id, znode.Assignment{Replicas: a.Replicas}))
	}

	switch {
	case m.hasTopicIDs() && n.ID.IsZero() && !t.id.IsZero():
		// Tools from before 2.8 write the znode without the id. Brokers have it in
		// partition.metadata, so the same id must be restored.
		m.writeTopic(t)
	case n.ID != t.id && !n.ID.IsZero() && !t.id.IsZero():
		m.warn("ignoring a changed topic id in ZooKeeper", "topic", t.name, "topic_id", t.id.String(), "znode_topic_id", n.ID.String())
	}

	if len(fresh) == 0 {
		return
	}
	m.info("partitions added", "topic", t.name, "partitions", sortedKeys(n.Partitions))
	m.startPartitions(fresh)
}

// writeTopic writes a topic znode from memory. After a version conflict it rereads the
// znode and overwrites it; the watch event handles the external change.
func (m *Machine) writeTopic(t *topic) { m.writeTopics([]*topic{t}) }

// errTooLarge is the result of a unit that exceeds jute.maxbuffer.
const errTooLarge = jute.ErrBadArguments

// tooLarge rejects a change whose write has failed with errTooLarge.
func tooLarge(code wire.Code, topic string) Rejection {
	return Rejection{code, "The assignment or the configs of topic '" + topic + "' would exceed ZooKeeper's limit for a znode (jute.maxbuffer)."}
}

// writeTopics is writeTopic for several topics. It returns the result of each topic's last write.
func (m *Machine) writeTopics(topics []*topic) (outcomes map[*topic]jute.Error) {
	outcomes = map[*topic]jute.Error{}
	for round := 0; len(topics) > 0; round++ {
		units := make([]Unit, len(topics))
		for i, t := range topics {
			units[i] = Unit{t.setOp()}
		}
		var conflicts []*topic
		results := m.write(units)
		for i, r := range results {
			t := topics[i]
			outcomes[t] = r.Err
			switch {
			case r.Err == jute.OK:
				t.version = r.Version
			case r.Err == jute.ErrBadVersion && round < maxRounds:
				conflicts = append(conflicts, t)
			default:
				m.warn("topic znode write failed", "topic", t.name, "err", r.Err)
			}
		}
		nodes := m.rereadTopics(conflicts)
		for i, t := range conflicts {
			t.keepAddedPartitions(nodes[i])
		}
		topics = conflicts
	}
	return outcomes
}

// setOp writes the topic znode from memory, unless it has changed since the last read or write.
func (t *topic) setOp() Op {
	return Op{Kind: OpSet, Path: znode.TopicPath(t.name), Data: t.node().Encode(), Version: t.version}
}

// keepAddedPartitions makes externally added partitions stay in the znode until their watch event.
func (t *topic) keepAddedPartitions(n znode.Topic) {
	for id, a := range n.Partitions {
		if !t.deletion && t.partitions[id] == nil {
			t.pending[id] = a
		}
	}
}

// rereadTopics refreshes the data versions of topic znodes after a version conflict, and returns
// their contents in order. That of a missing, recreated or malformed znode is empty.
func (m *Machine) rereadTopics(topics []*topic) []znode.Topic {
	reads := make([]Read, len(topics))
	for i, t := range topics {
		reads[i] = Read{Kind: ReadData, Path: znode.TopicPath(t.name)}
	}
	nodes := make([]znode.Topic, len(topics))
	results := m.read(reads)
	for i, r := range results {
		t := topics[i]
		if r.Err != jute.OK || !t.is(r.Stat) {
			continue
		}
		t.version = r.Stat.Version
		if n, err := znode.DecodeTopic(r.Data); err == nil {
			nodes[i] = n
		}
	}
	return nodes
}
