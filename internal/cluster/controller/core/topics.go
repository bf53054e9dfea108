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
		m.checkTopics(func() {})
	case znode.DeleteTopics:
		m.withCurrentTopics(m.deletionsChanged)
	case znode.ISRChanges:
		m.isrNotified()
	case znode.LogDirEvents:
		m.logDirsFailed()
	case znode.PreferredElection:
		m.withCurrentTopics(m.preferredElection)
	case znode.ReassignPartitions:
		m.withCurrentTopics(m.reassignNode)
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
func (m *Machine) startPartitions(parts []*partition, then func()) {
	var replicas []replica
	for _, p := range parts {
		if p.led {
			m.setPartitionState(p, partitionOffline)
		} else {
			m.setPartitionState(p, partitionNew)
		}
		for _, id := range p.replicas {
			p.replicaStates[id] = replicaNew
			replicas = append(replicas, replica{p, id})
		}
	}
	m.partitionsOnline(parts, electOffline, func([]*partition) {
		m.replicasOnline(replicas)
		then()
	})
}

// topicChanged handles a change of a topic node's data: new partitions. Other
// changes of the replicas there are the controller's own.
func (m *Machine) topicChanged(name string) {
	if strings.Contains(name, "/") {
		return
	}
	m.read([]Read{{Kind: ReadData, Path: znode.TopicPath(name), Watch: true}}, func(r []ReadResult) {
		if r[0].Err != jute.OK {
			return // the child watch will report the deletion
		}
		n, err := znode.DecodeTopic(r[0].Data)
		if err != nil {
			m.rejectTopic(name, err.Error())
			return
		}
		delete(m.unreadable, name)
		t := m.topics[name]
		switch {
		case t == nil:
			m.listTopics(func() {})
		case !t.is(r[0].Stat):
			m.warn("topic znode was recreated externally; brokers keep its old logs", "topic", name)
			m.forgetTopic(t)
			m.listTopics(func() {})
		default:
			t.version, t.watched = r[0].Stat.Version, true
			m.compareTopic(t, n)
		}
	})
}

// compareTopic applies external changes to a topic znode.
func (m *Machine) compareTopic(t *topic, n znode.Topic) {
	clear(t.pending) // n has those that still exist
	for id := range t.partitions {
		delete(n.Partitions, id)
	}
	for id := range t.skipped {
		delete(n.Partitions, id)
	}
	if t.deletion {
		if len(n.Partitions) == 0 {
			return
		}
		m.warn("reverting new partitions in ZooKeeper", "topic", t.name, "partitions", sortedKeys(n.Partitions), "reason", "the topic is being deleted")
		m.writeTopic(t, func(bool) {})
		return
	}
	if reason := wire.FixedPartitionsReason(t.name); reason != "" && len(n.Partitions) > 0 && len(t.partitions) > 0 {
		m.warn("reverting new partitions in ZooKeeper", "topic", t.name, "partitions", sortedKeys(n.Partitions), "reason", reason)
		m.writeTopic(t, func(bool) {})
		return
	}
	maps.Copy(t.skipped, m.splitPartitions(t.name, n.Partitions))
	var fresh []*partition
	for _, id := range slices.Sorted(maps.Keys(n.Partitions)) {
		a := n.Partitions[id]
		fresh = append(fresh, m.addPartition(t, id, znode.Assignment{Replicas: a.Replicas}))
	}
	restore := func(then func()) { then() }
	switch {
	case m.hasTopicIDs() && n.ID.IsZero() && !t.id.IsZero():
		// Tools from before 2.8 write the znode without the id. Brokers have it in
		// partition.metadata, so the same id must be restored.
		restore = func(then func()) { m.writeTopic(t, func(bool) { then() }) }
	case n.ID != t.id && !n.ID.IsZero() && !t.id.IsZero():
		m.warn("ignoring a changed topic id in ZooKeeper", "topic", t.name, "topic_id", t.id.String(), "znode_topic_id", n.ID.String())
	}
	restore(func() {
		if len(fresh) == 0 {
			return
		}
		m.info("partitions added", "topic", t.name, "partitions", sortedKeys(n.Partitions))
		m.startPartitions(fresh, func() {})
	})
}

// writeTopic writes a topic znode from memory. After a version conflict it rereads the
// znode and overwrites it; the watch event handles the external change.
func (m *Machine) writeTopic(t *topic, then func(ok bool)) {
	m.writeTopics([]*topic{t}, func(ok map[*topic]bool) { then(ok[t]) })
}

// writeTopics is writeTopic for several topics; ok holds those that were written.
func (m *Machine) writeTopics(topics []*topic, then func(ok map[*topic]bool)) {
	m.writeTopicsRound(topics, 0, map[*topic]bool{}, then)
}

func (m *Machine) writeTopicsRound(topics []*topic, round int, ok map[*topic]bool, then func(map[*topic]bool)) {
	units := make([]Unit, len(topics))
	for i, t := range topics {
		units[i] = Unit{{Kind: OpSet, Path: znode.TopicPath(t.name), Data: t.node().Encode(), Version: t.version}}
	}
	m.write(units, func(results []UnitResult) {
		var stale []*topic
		for i, r := range results {
			t := topics[i]
			switch {
			case r.Err == jute.OK:
				t.version, ok[t] = r.Version, true
			case r.Err == jute.ErrBadVersion && round < maxRounds:
				stale = append(stale, t)
			default:
				m.warn("topic znode write failed", "topic", t.name, "err", r.Err)
			}
		}
		if len(stale) == 0 {
			then(ok)
			return
		}
		// Externally added partitions stay in the znode until their watch event.
		keep := func(t *topic, n znode.Topic) {
			for id := range n.Partitions {
				if !t.deletion && t.partitions[id] == nil {
					t.pending[id] = n.Partitions[id]
				}
			}
		}
		m.rereadTopics(stale, keep, func() { m.writeTopicsRound(stale, round+1, ok, then) })
	})
}

// rereadTopics refreshes the data versions of topic znodes after a version conflict,
// and passes their content to each.
func (m *Machine) rereadTopics(topics []*topic, each func(*topic, znode.Topic), then func()) {
	reads := make([]Read, len(topics))
	for i, t := range topics {
		reads[i] = Read{Kind: ReadData, Path: znode.TopicPath(t.name)}
	}
	m.read(reads, func(results []ReadResult) {
		for i, r := range results {
			t := topics[i]
			if r.Err != jute.OK || !t.is(r.Stat) {
				continue
			}
			t.version = r.Stat.Version
			if n, err := znode.DecodeTopic(r.Data); err == nil {
				each(t, n)
			}
		}
		then()
	})
}
