package core

import (
	"slices"

	"barnabas/internal/zk/znode"
)

// valid returns the replicas for which the state transition is valid, and logs the
// others.
func (m *Machine) valid(replicas []replica, to replicaState) []replica {
	return filter(replicas, func(r replica) bool {
		from := r.replicaStates.of(r.broker)
		if slices.Contains(replicaFrom[to], from) {
			return true
		}
		m.warn("invalid replica state transition", "partition", r.String(), "broker", r.broker, "from", from.String(), "to", to.String())
		return false
	})
}

// replicasOnline sends LeaderAndIsr for replicas on live brokers.
func (m *Machine) replicasOnline(replicas []replica) {
	m.markOnline(replicas)
	m.flush()
}

func (m *Machine) markOnline(replicas []replica) {
	for _, r := range m.valid(replicas, replicaOnline) {
		if r.led && r.replicaStates.of(r.broker) != replicaNew {
			m.addLeaderAndISR([]int32{r.broker}, r.partition, false)
		}
		r.replicaStates.set(r.broker, replicaOnline)
	}
}

// replicasOffline stops replicas and removes them from their ISRs. The last member of
// an ISR stays in it, and a removed leader leaves the partition leaderless. Replicas
// of topics being deleted are only stopped: their states are about to be deleted.
func (m *Machine) replicasOffline(replicas []replica) {
	replicas = m.valid(replicas, replicaOffline)
	gone := map[*partition][]int32{}
	told := map[*partition]bool{}
	for _, r := range replicas {
		m.addStopReplica(r.broker, r.partition, false)
		r.replicaStates.set(r.broker, replicaOffline)
		switch {
		case m.doomed(r.topic):
		case r.led:
			gone[r.partition] = append(gone[r.partition], r.broker)
		default:
			told[r.partition] = true
		}
	}
	for p := range told {
		m.broadcastMetadata(p)
	}

	shrink := func(p *partition) (znode.PartitionState, string) {
		if p.recovering() && len(m.liveISR(p)) == 0 && subset(gone[p], p.replicas) {
			return p.lead, "" // whichever member returns intact first can lead
		}
		if s, changed := withoutReplicas(p.lead, gone[p]); changed {
			return s, m.whyOffline(gone[p][0], p)
		}
		return p.lead, ""
	}
	parts := inOrder(gone)
	m.refreshStates(parts) // or a replica that has just joined an ISR would stay in it
	shrunk := m.updateStates(parts, shrink)

	for _, p := range shrunk {
		if p.lead.Leader == znode.NoLeader && p.state == partitionOnline {
			m.setPartitionState(p, partitionOffline)
		}
		m.addLeaderAndISR(without(p.replicas, gone[p]), p, false)
	}
	m.broadcastMetadata(parts...) // publishes the offline replicas even if nothing else changed
	m.flush()
}

// whyOffline returns the cause for which a replica stops serving.
func (m *Machine) whyOffline(id int32, p *partition) string {
	switch b := m.brokers[id]; {
	case !slices.Contains(p.replicas, id):
		return "reassignment"
	case b == nil && m.bouncing:
		return "broker restarted"
	case b == nil:
		return "broker is down"
	case b.offline[p]:
		return "log directory failure"
	}
	return "controlled shutdown"
}

// withoutReplicas removes replicas from a state, incrementing the leader epoch for
// each as Kafka does.
func withoutReplicas(s znode.PartitionState, replicas []int32) (znode.PartitionState, bool) {
	changed := false
	for _, id := range replicas {
		if !slices.Contains(s.ISR, id) {
			continue
		}
		if len(s.ISR) > 1 {
			s.ISR = without(s.ISR, []int32{id})
		} else if s.Leader != id {
			continue // the last one, and already without a leader
		}
		if s.Leader == id {
			s.Leader = znode.NoLeader
		}
		s.LeaderEpoch++
		changed = true
	}
	return s, changed
}

// replicasDeletionStarted asks brokers to delete replicas.
func (m *Machine) replicasDeletionStarted(replicas []replica) {
	for _, r := range m.valid(replicas, replicaDeletionStarted) {
		r.replicaStates.set(r.broker, replicaDeletionStarted)
		m.addStopReplica(r.broker, r.partition, true)
	}
	m.flush()
}

// replicasBecome makes a state transition that needs no request to brokers.
func (m *Machine) replicasBecome(replicas []replica, to replicaState) {
	for _, r := range m.valid(replicas, to) {
		r.replicaStates.set(r.broker, to)
	}
}

// removeReplicas asks brokers to delete the replicas that reassignments removed, and
// drops them without waiting for the responses.
func (m *Machine) removeReplicas(replicas []replica) {
	if len(replicas) == 0 {
		return
	}
	m.replicasOffline(replicas)
	// One that is still in the ISR is its last member, and may have the only copy.
	deletable := filter(replicas, func(r replica) bool { return m.doomed(r.topic) || !slices.Contains(r.lead.ISR, r.broker) })
	m.replicasDeletionStarted(deletable)
	for _, r := range replicas {
		r.replicaStates.remove(r.broker)
	}
}

// logsFailed takes the replicas of a failed log directory offline. Their broker may replace
// them with empty ones without a restart. So the state changes even for one outside the ISR,
// which ends its eligibility and fences an expansion that the leader has already proposed.
func (m *Machine) logsFailed(gone []replica) {
	var outside []*partition
	for _, r := range gone {
		serving := r.led && r.lead.Leader != znode.NoLeader && !m.doomed(r.topic)
		if serving && !slices.Contains(r.lead.ISR, r.broker) {
			outside = append(outside, r.partition)
		}
	}

	// The broker's response to StopReplica, which may be on its way, decides whether a deletion has failed.
	affected := filter(gone, func(r replica) bool { return !m.doomed(r.topic) || !m.online(r.broker, nil) })
	m.replicasFailed(affected)
	m.announceAssignments(outside)
}

// announceAssignments sends partitions to their replicas in a new leader epoch. A broker
// ignores a state of the epoch that it already has.
func (m *Machine) announceAssignments(parts []*partition) {
	if len(parts) == 0 {
		return
	}
	raised := m.raiseEpochs(parts)
	m.addLeaderAndISRForOnline(raised...)
	m.flush()
}
