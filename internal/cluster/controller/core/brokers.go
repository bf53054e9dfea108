package core

import (
	"slices"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// readBrokers reads registrations, with watches.
func (m *Machine) readBrokers(names []string) map[int32]*broker {
	var ids []int32
	for _, name := range names {
		if id, err := znode.ParseBrokerID(name); err == nil {
			ids = append(ids, id)
		} else {
			m.warn("ignoring a registration whose name is not a broker id", "name", name)
		}
	}
	slices.Sort(ids)

	reads := make([]Read, len(ids))
	for i, id := range ids {
		reads[i] = Read{Kind: ReadData, Path: znode.BrokerPath(id), Watch: true}
	}

	found := map[int32]*broker{}
	results := m.read(reads)
	for i, r := range results {
		if r.Err != jute.OK {
			continue // deleted since it was listed; the child watch will fire
		}
		info, err := znode.DecodeBroker(r.Data)
		if err != nil {
			// A broker creates and fills its registration in one transaction, so another client
			// wrote this one.
			m.warn("ignoring a malformed broker registration", "broker", ids[i], "err", err)
			continue
		}
		found[ids[i]] = &broker{id: ids[i], epoch: r.Stat.Czxid, info: info, data: string(r.Data), offline: map[*partition]bool{}}
	}
	return found
}

// featuresRegistration is the version of the registrations from inter-broker protocol 2.7-IV0 on.
const featuresRegistration = 5

// connect begins the controller's dealings with a registration.
func (m *Machine) connect(b *broker) {
	m.writesISRs[b.id] = b.info.Version < featuresRegistration
	m.emit(Connect{b.id, b.epoch, b.info.Endpoints})
}

// brokersChanged handles a change of the list of registrations.
func (m *Machine) brokersChanged() {
	list := m.readOne(Read{Kind: ReadChildren, Path: znode.BrokerIDs, Watch: true})
	found := m.readBrokers(list.Children)
	fresh, bounced, dead := m.compareBrokers(found)

	// New brokers go first, so that they can take over from the others.
	m.startBrokers(fresh, found)

	// A restart is a failure followed by a startup.
	m.bouncing = true
	m.brokersFailed(bounced)
	m.bouncing = false
	m.startBrokers(bounced, found)

	if len(dead) > 0 {
		m.brokersFailed(dead)
		m.forgetDead()
	}
}

// compareBrokers finds new, bounced (same id, later epoch) and dead brokers. It also applies and
// announces changes within the other registrations.
func (m *Machine) compareBrokers(found map[int32]*broker) (fresh, bounced, dead []int32) {
	changed := false
	for _, id := range sortedKeys(found) {
		switch known := m.brokers[id]; {
		case known == nil:
			fresh = append(fresh, id)
		case found[id].epoch > known.epoch:
			bounced = append(bounced, id)
		case found[id].data != known.data:
			known.info = found[id].info
			known.data = found[id].data
			changed = true
		}
	}
	for _, id := range m.brokerIDs() {
		if found[id] == nil {
			dead = append(dead, id)
		}
	}
	if len(fresh)+len(bounced)+len(dead) > 0 {
		m.info("live brokers changed", "new", fresh, "restarted", bounced, "dead", dead)
	}
	if changed {
		m.addMetadata(m.brokerIDs())
		m.flush()
	}
	return fresh, bounced, dead
}

// brokersFailed takes brokers out of the cluster (KafkaController.onBrokerFailure).
func (m *Machine) brokersFailed(ids []int32) {
	if len(ids) == 0 {
		return
	}
	for _, id := range ids {
		m.emit(Disconnect{id})
		delete(m.brokers, id)
	}
	m.replicasFailed(m.replicasOn(ids))
}

// replicasFailed handles replicas whose broker or log directory failed
// (KafkaController.onReplicasBecomeOffline).
func (m *Machine) replicasFailed(gone []replica) {
	var keep, deleting []replica
	leaderless := map[*partition]struct{}{}
	for _, r := range gone {
		if m.doomed(r.topic) {
			deleting = append(deleting, r)
			continue
		}
		keep = append(keep, r)
		if r.led && r.lead.Leader == r.broker {
			leaderless[r.partition] = struct{}{}
		}
	}
	// The elections go first, because those partitions serve nobody until then.
	m.partitionsOffline(inOrder(leaderless))
	elected := m.partitionsOnline(m.leaderlessPartitions(), electOffline)
	m.replicasOffline(keep)
	if len(keep) == 0 && len(elected) == 0 {
		// No request has carried the new list of brokers.
		m.addMetadata(m.brokerIDs())
		m.flush()
	}
	m.replicaDeletionFailed(deleting, "a replica is on a broker that is not live")
}

// startBrokers adds brokers to the cluster (KafkaController.onBrokerStartup).
func (m *Machine) startBrokers(ids []int32, found map[int32]*broker) {
	if len(ids) == 0 {
		return
	}
	for _, id := range ids {
		m.brokers[id] = found[id]
		m.connect(found[id])
	}
	changed := m.endAbsence(ids) // before they are told of a leader (invariant 13)

	// Told of the old epoch, a follower would make its leader propose it just before the epoch changes.
	// Kafka 2.8 can then drop the next proposal, and leaves the follower out of the ISR (KAFKA-12686).
	fenced := m.fenceUnverified(ids)
	replicas := m.replicasOn(ids)
	m.announceBrokers(ids, replicas, changed, fenced)

	m.announceEligible(m.eligibleOn(ids...))
	m.electLeaderless(m.leaderlessPartitions())

	// Reassignments and deletions may have waited for these brokers.
	started := func(id int32) bool { return slices.Contains(ids, id) }
	movesToStarted := func(p *partition) bool { return slices.ContainsFunc(p.target(), started) }
	m.resumeReassignments(filter(inOrder(m.reassigning), movesToStarted))
	for _, r := range replicas {
		if r.topic.deletion {
			r.topic.ineligible = ""
		}
	}
	m.resumeDeletions()
}

// announceBrokers tells the cluster of new brokers, and those of the cluster and of their
// replicas. changed and fenced are partitions whose new states the other replicas need too.
func (m *Machine) announceBrokers(ids []int32, replicas []replica, changed, fenced []*partition) {
	m.addMetadata(without(m.brokerIDs(), ids))
	m.flush()
	m.addMetadata(ids, m.partitionsWithState()...)
	m.flush()
	for _, p := range changed {
		m.addLeaderAndISR(m.reachableReplicas(p), p, false)
	}
	m.addLeaderAndISRForOnline(fenced...)
	m.markOnline(filter(replicas, func(r replica) bool { return r.state != partitionAbsent }))
	for _, id := range ids {
		delete(m.batch.metadataTo, id) // they were just sent the full metadata
	}
	m.flush()
}

// brokerChanged handles a change of one registration's endpoints or features. Created
// and deleted registrations are left to the child watch.
func (m *Machine) brokerChanged(id int32) {
	registration := m.readOne(Read{Kind: ReadData, Path: znode.BrokerPath(id), Watch: true})
	if registration.Err != jute.OK {
		return
	}
	info, err := znode.DecodeBroker(registration.Data)
	if err != nil {
		m.warn("ignoring a malformed broker registration", "broker", id, "err", err)
		return
	}
	known := m.brokers[id]
	if known == nil || known.epoch != registration.Stat.Czxid {
		m.brokersChanged()
		return
	}
	if known.data != string(registration.Data) { // unless compareBrokers has seen it first
		known.info = info
		known.data = string(registration.Data)
		m.addMetadata(m.brokerIDs())
		m.flush()
	}
	m.announceEligible(m.eligibleOn(id))
}
