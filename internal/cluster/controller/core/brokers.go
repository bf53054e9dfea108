package core

import (
	"slices"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// readBrokers reads registrations, with watches.
func (m *Machine) readBrokers(names []string, then func(map[int32]*broker)) {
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
	m.read(reads, func(results []ReadResult) {
		found := map[int32]*broker{}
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
		then(found)
	})
}

func (m *Machine) connect(b *broker) { m.emit(Connect{b.id, b.epoch, b.info.Endpoints}) }

// brokersChanged handles a change of the list of registrations.
func (m *Machine) brokersChanged() {
	m.read([]Read{{Kind: ReadChildren, Path: znode.BrokerIDs, Watch: true}}, func(r []ReadResult) {
		m.readBrokers(r[0].Children, m.compareBrokers)
	})
}

// compareBrokers finds new, bounced and dead brokers. A bounced broker (same id, later
// epoch) is handled as a failure followed by a startup.
func (m *Machine) compareBrokers(found map[int32]*broker) {
	var fresh, bounced, dead []int32
	changed := false
	for _, id := range sortedKeys(found) {
		switch known := m.brokers[id]; {
		case known == nil:
			fresh = append(fresh, id)
		case found[id].epoch > known.epoch:
			bounced = append(bounced, id)
		case found[id].data != known.data:
			known.info, known.data = found[id].info, found[id].data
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
	m.startBrokers(fresh, found, func() {
		gone := m.dropBrokers(bounced)
		m.bouncing = true
		m.brokersFailed(bounced, gone, func() {
			m.bouncing = false
			m.startBrokers(bounced, found, func() {
				gone := m.dropBrokers(dead)
				m.brokersFailed(dead, gone, func() {
					if len(dead) > 0 {
						m.forgetDead(func() {})
					}
				})
			})
		})
	})
}

// dropBrokers takes brokers out of the cluster and returns the replicas on them.
func (m *Machine) dropBrokers(ids []int32) []replica {
	for _, id := range ids {
		m.emit(Disconnect{id})
		delete(m.brokers, id)
	}
	return m.replicasOn(ids)
}

func (m *Machine) brokersFailed(ids []int32, gone []replica, then func()) {
	if len(ids) == 0 {
		then()
		return
	}
	m.replicasFailed(gone, then)
}

// replicasFailed handles replicas whose broker or log directory failed
// (KafkaController.onReplicasBecomeOffline).
func (m *Machine) replicasFailed(gone []replica, then func()) {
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
	m.partitionsOffline(inOrder(leaderless))
	m.partitionsOnline(m.leaderlessPartitions(), electOffline, func(elected []*partition) {
		m.replicasOffline(keep, func() {
			if len(keep) == 0 && len(elected) == 0 {
				m.addMetadata(m.brokerIDs())
				m.flush()
			}
			m.replicaDeletionFailed(deleting, "a replica is on a broker that is not live", then)
		})
	})
}

// startBrokers adds brokers to the cluster (KafkaController.onBrokerStartup).
func (m *Machine) startBrokers(ids []int32, found map[int32]*broker, then func()) {
	if len(ids) == 0 {
		then()
		return
	}
	for _, id := range ids {
		m.brokers[id] = found[id]
		m.connect(found[id])
	}
	m.endAbsence(ids, func(changed []*partition) { m.announceBrokers(ids, changed, then) })
}

// announceBrokers continues startBrokers. changed are the partitions whose states it has written.
func (m *Machine) announceBrokers(ids []int32, changed []*partition, then func()) {
	m.addMetadata(without(m.brokerIDs(), ids))
	m.flush()
	m.addMetadata(ids, filter(m.allPartitions(), func(p *partition) bool { return p.led })...)
	m.flush()
	for _, p := range changed {
		m.addLeaderAndISR(filter(p.replicas, func(id int32) bool { return m.reachable(id, p) }), p, false)
	}
	on := m.replicasOn(ids)
	m.markOnline(filter(on, func(r replica) bool { return r.state != partitionAbsent }))
	for _, id := range ids {
		delete(m.batch.metadataTo, id) // they were just sent the full metadata
	}
	m.flush()
	admitted := func() {
		mine := func(p *partition) bool {
			return slices.ContainsFunc(p.target(), func(id int32) bool { return slices.Contains(ids, id) })
		}
		m.resumeReassignments(mine, func() {
			for _, r := range on {
				if r.topic.deletion {
					r.topic.ineligible = ""
				}
			}
			m.resumeDeletions(then)
		})
	}
	m.announceEligible(m.eligibleOn(ids...), func() { m.admit(ids, admitted) })
}

// brokerChanged handles a change of one registration's endpoints or features. Created
// and deleted registrations are left to the child watch.
func (m *Machine) brokerChanged(id int32) {
	m.read([]Read{{Kind: ReadData, Path: znode.BrokerPath(id), Watch: true}}, func(r []ReadResult) {
		known := m.brokers[id]
		if r[0].Err != jute.OK {
			return
		}
		info, err := znode.DecodeBroker(r[0].Data)
		switch {
		case err != nil:
			m.warn("ignoring a malformed broker registration", "broker", id, "err", err)
		case known == nil || known.epoch != r[0].Stat.Czxid:
			m.brokersChanged()
		default:
			if known.data != string(r[0].Data) { // unless compareBrokers has seen it first
				known.info, known.data = info, string(r[0].Data)
				m.addMetadata(m.brokerIDs())
				m.flush()
			}
			m.announceEligible(m.eligibleOn(id), func() {})
		}
	})
}
