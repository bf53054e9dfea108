package core

import (
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// failover begins a term: it loads and watches the cluster, and initializes the state
// of every replica and partition (KafkaController.onControllerFailover).
func (m *Machine) failover(epoch int32) {
	queue := m.queue
	m.reset()
	m.queue = queue
	m.active, m.epoch = true, epoch
	reads := []Read{
		{Kind: ReadData, Path: znode.FeaturePath},
		{Kind: ReadChildren, Path: znode.BrokerIDs, Watch: true},
		{Kind: ReadChildren, Path: znode.Topics, Watch: true},
		{Kind: ReadChildren, Path: znode.DeleteTopics, Watch: true},
		{Kind: ReadChildren, Path: znode.LogDirEvents, Watch: true},
		{Kind: ReadChildren, Path: znode.ISRChanges, Watch: true},
		{Kind: ReadExists, Path: znode.PreferredElection, Watch: true},
		{Kind: ReadExists, Path: znode.ReassignPartitions, Watch: true},
		{Kind: ReadData, Path: znode.EligibilityPath},
	}
	m.read(reads, func(r []ReadResult) {
		m.eligibility = znode.DecodeEligibility(r[8].Data)
		// Admin requests made while no controller ran are handled as new.
		if r[6].Err == jute.OK {
			m.queue = append(m.queue, Changed{znode.PreferredElection})
		}
		if r[7].Err == jute.OK {
			m.queue = append(m.queue, Changed{znode.ReassignPartitions})
		}
		m.list.version = r[2].Stat.Cversion
		units := m.featureUnits(r[0])
		for _, name := range r[4].Children {
			units = append(units, Unit{{Kind: OpDelete, Path: znode.LogDirEvents + "/" + name, Version: -1}})
		}
		for _, name := range r[5].Children {
			units = append(units, Unit{{Kind: OpDelete, Path: znode.ISRChanges + "/" + name, Version: -1}})
		}
		m.readBrokers(r[1].Children, func(found map[int32]*broker) {
			m.brokers = found
			m.loadTopics(r[2].Children, func([]*topic) {
				m.write(units, func(results []UnitResult) {
					m.checkFeature(results)
					// Before a leader that has restarted as Kafka or an older release is told to lead.
					m.reviewEligible(m.eligibleOn(m.brokerIDs()...), func([]*partition) {
						m.renewAbsent(func() { m.begin(r[3].Children) })
					})
				})
			})
		})
	})
}

// featureUnits returns the write, if any, that makes /feature match the inter-broker
// protocol version and keeps its features (KafkaController.enableFeatureVersioning).
func (m *Machine) featureUnits(r ReadResult) []Unit {
	want := znode.Features{Version: 1, Features: map[string]znode.FeatureLevels{}}
	if m.cfg.IBP >= config.V3_3IV0 {
		want.Version = 2
	}
	if m.cfg.IBP >= config.V2_7IV0 {
		want.Status = znode.FeaturesEnabled
	}
	if r.Err == jute.ErrNoNode {
		return []Unit{{{Kind: OpCreate, Path: znode.FeaturePath, Data: want.Encode()}}}
	}
	have, err := znode.DecodeFeatures(r.Data)
	if err != nil {
		m.warn("replacing a malformed znode", "path", znode.FeaturePath, "err", err)
	} else if want.Status == znode.FeaturesEnabled {
		want.Features = have.Features
	}
	if err == nil && have.Version == want.Version && have.Status == want.Status {
		return nil
	}
	return []Unit{{{Kind: OpSet, Path: znode.FeaturePath, Data: want.Encode(), Version: r.Stat.Version}}}
}

func (m *Machine) checkFeature(results []UnitResult) {
	if len(results) > 0 && results[0].Err != jute.OK && results[0].Err != jute.ErrNoNode {
		m.warn("znode write failed", "path", znode.FeaturePath, "err", results[0].Err)
	}
}

// begin initializes replica and partition states and resumes pending work. deletions
// are the children of /admin/delete_topics.
func (m *Machine) begin(deletions []string) {
	for _, id := range m.brokerIDs() {
		m.connect(m.brokers[id])
	}
	var online, offline, unassigned []replica
	for _, p := range m.allPartitions() {
		// The previous controller failed while it cancelled a reassignment. Nothing else
		// would remove these from the ISR, where they can outlast all real members.
		if ids := without(p.lead.ISR, p.replicas); len(ids) < len(p.lead.ISR) {
			unassigned = append(unassigned, replicasOf(p, ids)...)
		}
		for _, id := range p.replicas {
			if m.online(id, p) {
				p.replicaStates[id] = replicaOnline
				online = append(online, replica{p, id})
			} else {
				p.replicaStates[id] = replicaDeletionIneligible
				offline = append(offline, replica{p, id})
			}
		}
	}
	// Followers find their leaders' addresses in the metadata, so the broker list goes
	// first. A single broker needs none, and serves clients as soon as it has metadata, so
	// it receives the list together with its topics.
	m.addMetadata(m.brokerIDs())
	if len(m.brokers) > 1 || len(online) == 0 {
		m.flush()
	}
	m.queueDeletions(deletions, func() {
		// A broker that has just started takes its first partitions for all that exist, so these
		// include the ones without a live replica.
		m.broadcastMetadata(filter(m.allPartitions(), func(p *partition) bool { return p.led })...)
		m.replicasOnline(online)
		for _, r := range unassigned {
			r.replicaStates[r.broker] = replicaOnline
		}
		m.replicasOffline(slices.Concat(unassigned, offline), func() {
			for _, r := range unassigned {
				delete(r.replicaStates, r.broker)
			}
			for _, p := range m.allPartitions() {
				switch {
				case !p.led:
					m.setPartitionState(p, partitionNew)
				case m.online(p.lead.Leader, p):
					m.setPartitionState(p, partitionOnline)
				default:
					m.setPartitionState(p, partitionOffline)
				}
			}
			m.admit(m.brokerIDs(), func() {
				m.resumeReassignments(func(*partition) bool { return true }, func() {
					m.resumeDeletions(m.ready)
				})
			})
		})
	})
}

// ready ends the failover.
func (m *Machine) ready() {
	m.info("controller failover completed", "epoch", m.epoch, "brokers", m.brokerIDs(), "topics", len(m.topics), "offline_partitions", len(m.leaderless))
	if m.cfg.AutoRebalance {
		m.emit(Alarm{m.now.Add(firstRebalance)})
	}
}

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
