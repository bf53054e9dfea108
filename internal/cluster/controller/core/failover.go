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
	m.beginTerm(epoch)

	// Load the cluster. The reads set the watches, so any later change becomes an event.
	roots := m.readRoots()
	m.eligibility = znode.DecodeEligibility(roots.eligibility.Data)
	m.list.version = roots.topics.Stat.Cversion
	m.queueAdminRequests(roots)
	m.warnOfDeletionData(roots.deletionData)
	featureUpdate := m.featureUnits(roots.features)
	m.brokers = m.readBrokers(roots.brokers.Children)
	m.loadTopics(roots.topics.Children)

	// Correct ZooKeeper before any broker hears of this term. A broker that has restarted as
	// Kafka must not be told to lead while replicas are still eligible.
	results := m.write(slices.Concat(featureUpdate, roots.notificationDeletes()))
	m.checkFeature(results)
	m.reviewEligible(m.eligibleOn(m.brokerIDs()...))
	m.renewAbsent()

	// Send the brokers everything: the previous controller may have written more than it sent.
	online, offline, unassigned := m.initReplicaStates()
	m.connectBrokers(len(online) > 0)
	m.queueDeletions(roots.deletions.Children) // first, so that the metadata shows them as deleted
	// A broker that has just started takes its first partitions for all that exist, so these
	// include the ones without a live replica.
	m.broadcastMetadata(m.partitionsWithState()...)
	m.replicasOnline(online)

	// Replace the brokers that failed while no controller ran, such as the previous controller.
	m.removeFromISRs(offline, unassigned)
	m.initPartitionStates()
	m.addLeaderAndISRForOnline(m.fenceUnverified(m.brokerIDs())...)
	m.electLeaderless(m.leaderlessPartitions())

	// Continue the previous controller's work. A reassignment needs a leader, so this comes last.
	m.resumeReassignments(inOrder(m.reassigning))
	m.resumeDeletions()

	m.info("controller failover completed", "epoch", m.epoch, "brokers", m.brokerIDs(), "topics", len(m.topics), "offline_partitions", len(m.leaderless))
	if m.cfg.AutoRebalance {
		m.emit(Alarm{m.now.Add(firstRebalance)})
	}
}

// beginTerm empties the machine, except for the events that arrived after Elected.
func (m *Machine) beginTerm(epoch int32) {
	queue := m.queue
	m.reset()
	m.queue = queue
	m.active = true
	m.epoch = epoch
}

// rootZnodes are the znodes with fixed paths, from which a new controller finds all others.
type rootZnodes struct {
	features           ReadResult
	brokers            ReadResult
	topics             ReadResult
	deletions          ReadResult
	deletionData       ReadResult
	logDirEvents       ReadResult
	isrChanges         ReadResult
	preferredElection  ReadResult
	hyphenatedElection ReadResult
	reassignments      ReadResult
	eligibility        ReadResult
}

func (m *Machine) readRoots() *rootZnodes {
	var r rootZnodes
	m.readInto([]namedRead{
		{&r.features, Read{Kind: ReadData, Path: znode.FeaturePath}},
		{&r.brokers, Read{Kind: ReadChildren, Path: znode.BrokerIDs, Watch: true}},
		{&r.topics, Read{Kind: ReadChildren, Path: znode.Topics, Watch: true}},
		{&r.deletions, Read{Kind: ReadChildren, Path: znode.DeleteTopics, Watch: true}},
		{&r.deletionData, Read{Kind: ReadData, Path: znode.DeleteTopics, Watch: true}},
		{&r.logDirEvents, Read{Kind: ReadChildren, Path: znode.LogDirEvents, Watch: true}},
		{&r.isrChanges, Read{Kind: ReadChildren, Path: znode.ISRChanges, Watch: true}},
		{&r.preferredElection, Read{Kind: ReadExists, Path: znode.PreferredElection, Watch: true}},
		{&r.hyphenatedElection, Read{Kind: ReadExists, Path: znode.PreferredElectionHyphenated, Watch: true}},
		{&r.reassignments, Read{Kind: ReadExists, Path: znode.ReassignPartitions, Watch: true}},
		{&r.eligibility, Read{Kind: ReadData, Path: znode.EligibilityPath}},
	})
	return &r
}

// queueAdminRequests treats the requests that were made while no controller ran as new, because
// no watch will fire for them.
func (m *Machine) queueAdminRequests(roots *rootZnodes) {
	if roots.preferredElection.Err == jute.OK {
		m.queue = append(m.queue, Changed{znode.PreferredElection})
	}
	if roots.hyphenatedElection.Err == jute.OK {
		m.queue = append(m.queue, Changed{znode.PreferredElectionHyphenated})
	}
	if roots.reassignments.Err == jute.OK {
		m.queue = append(m.queue, Changed{znode.ReassignPartitions})
	}
}

// notificationDeletes returns the writes that discard the pending notifications unread. A failover
// reads every ISR anyway, and the responses to its LeaderAndIsr show every failed log directory.
func (r *rootZnodes) notificationDeletes() (units []Unit) {
	for _, name := range r.logDirEvents.Children {
		units = append(units, Unit{deleteOp(znode.LogDirEvents + "/" + name)})
	}
	for _, name := range r.isrChanges.Children {
		units = append(units, Unit{deleteOp(znode.ISRChanges + "/" + name)})
	}
	return units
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

// checkFeature logs a failure of the first write, which is that of /feature if there is one.
func (m *Machine) checkFeature(results []UnitResult) {
	if len(results) == 0 {
		return
	}
	if err := results[0].Err; err != jute.OK && err != jute.ErrNoNode {
		m.warn("znode write failed", "path", znode.FeaturePath, "err", err)
	}
}

// initReplicaStates sets the state of every assigned replica by whether its broker is live
// (ReplicaStateMachine.initializeReplicaState). unassigned are in an ISR but not in its assignment.
func (m *Machine) initReplicaStates() (online, offline, unassigned []replica) {
	for _, p := range m.allPartitions() {
		// The previous controller failed while it cancelled a reassignment. Nothing else
		// would remove these from the ISR, where they can outlast all real members.
		if ids := without(p.lead.ISR, p.replicas); len(ids) < len(p.lead.ISR) {
			unassigned = append(unassigned, replicasOf(p, ids)...)
		}
		for _, id := range p.replicas {
			if m.online(id, p) {
				p.replicaStates.set(id, replicaOnline)
				online = append(online, replica{p, id})
			} else {
				p.replicaStates.set(id, replicaDeletionIneligible)
				offline = append(offline, replica{p, id})
			}
		}
	}
	return online, offline, unassigned
}

// connectBrokers connects to the live brokers, and tells them of each other.
func (m *Machine) connectBrokers(haveReplicas bool) {
	for _, id := range m.brokerIDs() {
		m.connect(m.brokers[id])
	}
	// Followers find their leaders' addresses in the metadata, so the broker list goes
	// first. A single broker needs none, and serves clients as soon as it has metadata, so
	// it receives the list together with its topics.
	m.addMetadata(m.brokerIDs())
	if len(m.brokers) > 1 || !haveReplicas {
		m.flush()
	}
}

// removeFromISRs takes the replicas that initReplicaStates has found unusable offline.
func (m *Machine) removeFromISRs(offline, unassigned []replica) {
	// Only a replica that has a state can go offline, so the unassigned get one meanwhile.
	for _, r := range unassigned {
		r.replicaStates.set(r.broker, replicaOnline)
	}
	m.replicasOffline(slices.Concat(unassigned, offline))
	for _, r := range unassigned {
		r.replicaStates.remove(r.broker)
	}
}

// initPartitionStates finds the partitions that need a leader
// (PartitionStateMachine.initializePartitionState).
func (m *Machine) initPartitionStates() {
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
}
