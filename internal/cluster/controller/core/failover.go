package core

import (
	"slices"

	"barnabas/internal/config"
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
