package core

import (
	"slices"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// This file records the replicas that reassignments remove. StopReplica is sent only once, so a
// broker that misses it deletes its log by the record (package membership).

// recordRemovals precedes the write of the assignments, so that a controller's failure loses no
// record. A record has no effect while the assignment still has its broker.
func (m *Machine) recordRemovals(replicas []replica) {
	replicas = filter(replicas, m.needsRemovalRecord)
	if len(replicas) > 0 && !m.cfg.Quorum && len(m.others()) > 0 {
		// A Kafka broker saves no possible loss when it is elected uncleanly. A replica that is out of
		// sync may then have the only complete log, and nothing would tell its broker to keep it.
		replicas = filter(replicas, func(r replica) bool { return slices.Contains(r.lead.ISR, r.broker) })
	}
	var units []Unit
	// The parents may exist already, so each is a unit of its own.
	if len(replicas) > 0 {
		units = append(units, Unit{{Kind: OpCreate, Path: znode.DeletedReplicas}})
	}
	for _, id := range brokersOf(replicas) {
		units = append(units, Unit{{Kind: OpCreate, Path: znode.DeletedReplicasPath(id)}})
	}
	for _, r := range replicas {
		units = append(units, Unit{{Kind: OpCreate, Path: r.removalPath(), Data: []byte(r.topic.name)}})
	}
	results := m.write(units)
	failed := slices.IndexFunc(results, createFailed)
	if failed >= 0 {
		m.warn("znode write failed", "path", units[failed][0].Path, "err", results[failed].Err)
	}
}

// needsRemovalRecord includes registered brokers, because a dead one stays registered until its
// session expires. It omits those that may run Kafka, which would never remove the record.
func (m *Machine) needsRemovalRecord(r replica) bool {
	if r.topic.id.IsZero() {
		return false // the broker could not tell the log from that of another topic
	}
	b := m.brokers[r.broker]
	return b == nil || b.ours || m.cfg.Quorum
}

// cancelRemovals deletes the records of replicas that are assigned again. It reads first, because
// there are seldom any, and a failed write makes its whole transaction repeat.
func (m *Machine) cancelRemovals(replicas []replica) {
	replicas = filter(replicas, func(r replica) bool { return !r.topic.id.IsZero() })
	reads := make([]Read, len(replicas))
	for i, r := range replicas {
		reads[i] = Read{Kind: ReadExists, Path: r.removalPath()}
	}
	results := m.read(reads)
	var units []Unit
	for i, r := range results {
		if r.Err == jute.OK {
			units = append(units, Unit{deleteOp(reads[i].Path)})
		}
	}
	// After a failure the broker removes the record, when it finds itself assigned.
	m.write(units)
}

// updateRemovals records and cancels removals for assignments that are about to be written.
func (m *Machine) updateRemovals(moves []*move) {
	var removed, added []replica
	for _, v := range moves {
		removed = append(removed, replicasOf(v.p, without(v.p.replicas, v.to.replicas))...)
		added = append(added, replicasOf(v.p, without(v.to.replicas, v.p.replicas))...)
	}
	m.recordRemovals(removed)
	m.cancelRemovals(added)
}

func (r replica) removalPath() string { return znode.RemovedReplicaPath(r.broker, r.topic.id, r.id) }
