package core

import (
	"slices"

	"barnabas/internal/zk/znode"
)

// This file maintains znode.PartitionState.Absent (invariant 13). A replica fetches only from a
// leader that a controller has named to it, so the mark leaves ZooKeeper before that request is sent.
//
// Kafka would send the request and might leave the mark. So each controller
// writes the marked states again when its term begins, and a mark that has skipped a term is void.

// firstState returns the state of a new partition, which the first of its live replicas leads.
func (m *Machine) firstState(replicas, live []int32) znode.PartitionState {
	s := znode.PartitionState{Leader: live[0], ControllerEpoch: m.epoch, ISR: live}
	// On an external ZooKeeper, states stay as Kafka's until the cluster uses keys of ours anyway.
	if m.cfg.Quorum || m.eligibility.Reaches(m.epoch) {
		s.Absent = filter(replicas, func(id int32) bool { return m.brokers[id] == nil })
	}
	return s
}

// absent returns the replicas that have never fetched.
func (m *Machine) absent(p *partition) []int32 {
	if p.lead.ControllerEpoch < m.epoch-1 {
		return nil
	}
	return p.lead.Absent
}

// withAbsent completes the state that is to replace p.lead.
func (m *Machine) withAbsent(p *partition, next znode.PartitionState) znode.PartitionState {
	next.Absent = nil
	for _, id := range m.absent(p) {
		mayFetch := m.brokers[id] != nil && next.Leader != znode.NoLeader
		if !mayFetch && slices.Contains(p.replicas, id) {
			next.Absent = append(next.Absent, id)
		}
	}
	return next
}

// mayAnnounce reports whether a replica may be sent its partition's state.
func (p *partition) mayAnnounce(id int32) bool {
	return p.lead.Leader == znode.NoLeader || !slices.Contains(p.lead.Absent, id)
}

// renewAbsent writes every marked state in this term.
func (m *Machine) renewAbsent() {
	marked := filter(m.allPartitions(), func(p *partition) bool { return len(p.lead.Absent) > 0 })
	m.raiseEpochs(marked)
}

// endAbsence removes the marks of brokers that have registered. It returns the partitions that
// were written, whose replicas must be told.
func (m *Machine) endAbsence(ids []int32) (changed []*partition) {
	parts := map[*partition]struct{}{}
	for _, id := range ids {
		for p := range m.onBroker[id] {
			if !p.mayAnnounce(id) && !m.doomed(p.topic) {
				parts[p] = struct{}{}
			}
		}
	}
	return m.raiseEpochs(inOrder(parts))
}
