package core

import (
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// preferredElection handles /admin/preferred_replica_election in either spelling. Deleting the
// znode after its elections fires the watch, which is then set again.
func (m *Machine) preferredElection(path string) {
	m.refreshTopics() // the request may name a new topic
	node := m.readAdminRequest(path)
	if node.Err != jute.OK {
		return
	}
	list, err := znode.DecodePreferredElection(node.Data)
	if err != nil {
		m.warn("deleting a malformed znode", "path", path, "err", err)
	}
	outcomes := m.electRequested(list, electPreferred)
	failed := filter(outcomes, func(a PartitionResult) bool {
		return a.Code != wire.None && a.Code != wire.ElectionNotNeeded
	})
	if len(failed) > 0 {
		m.warn("preferred leader elections failed", "path", path, "failed", len(failed), "requested", len(list),
			"example", failed[0].TopicPartition.String(), "reason", failed[0].Message)
	}
	m.writeOne(deleteOp(path))
}

// electLeaders handles ElectLeaders.
func (m *Machine) electLeaders(r ElectLeaders) []PartitionResult {
	parts := r.Partitions
	s := electPreferred
	if r.Unclean {
		s = electUnclean
	}
	if parts == nil {
		for _, p := range m.allPartitions() {
			parts = append(parts, p.tp())
		}
	}
	return m.electRequested(parts, s)
}

// electRequested runs the elections that are possible and needed, and returns one
// result per distinct partition, in order.
func (m *Machine) electRequested(wanted []wire.TopicPartition, s strategy) []PartitionResult {
	var outcomes []PartitionResult
	index := map[*partition]int{}
	seen := map[wire.TopicPartition]bool{}
	for _, tp := range wanted {
		if seen[tp] {
			continue
		}
		seen[tp] = true
		p := m.partition(tp)
		if rejection := m.validateElection(p, s); rejection.Code != wire.None {
			outcomes = append(outcomes, PartitionResult{tp, rejection})
			continue
		}
		index[p] = len(outcomes)
		outcomes = append(outcomes, PartitionResult{TopicPartition: tp})
	}
	elected := m.partitionsOnline(inOrder(index), s)
	code := wire.PreferredLeaderNotAvailable
	if s == electUnclean {
		code = wire.EligibleLeadersNotAvailable
	}
	for p, i := range index {
		if !slices.Contains(elected, p) {
			outcomes[i].Rejection = Rejection{code, "No leader could be elected: " + p.electionFailure}
		}
	}
	return outcomes
}

func (m *Machine) validateElection(p *partition, s strategy) Rejection {
	switch {
	case p == nil:
		return Rejection{wire.UnknownTopicOrPartition, "The partition does not exist."}
	case p.topic.deletion:
		return Rejection{wire.InvalidTopicException, "The topic is being deleted"}
	case !p.led && s == electPreferred:
		return Rejection{wire.PreferredLeaderNotAvailable, "The partition never had a leader."}
	case s == electPreferred && p.lead.Leader == p.replicas[0],
		s == electUnclean && p.led && m.reachable(p.lead.Leader, p):
		return Rejection{wire.ElectionNotNeeded, "Leader election not needed for topic partition."}
	}
	return Rejection{}
}

// rebalance returns leadership to the preferred replicas of each broker whose
// imbalance exceeds the limit, and schedules the next check
// (KafkaController.checkAndTriggerAutoLeaderRebalance).
func (m *Machine) rebalance() {
	if !m.cfg.AutoRebalance {
		return
	}
	m.emit(Alarm{m.now.Add(m.cfg.ImbalanceInterval)})
	if len(m.reassigning) > 0 {
		return
	}

	total := map[int32]int{}
	misplaced := map[int32][]*partition{}
	for _, p := range m.allPartitions() {
		if p.topic.deletion || !p.led {
			continue
		}
		preferred := p.replicas[0]
		total[preferred]++
		if p.lead.Leader != preferred {
			misplaced[preferred] = append(misplaced[preferred], p)
		}
	}

	var parts []*partition
	for _, id := range sortedKeys(misplaced) {
		if len(misplaced[id])*100 <= m.cfg.ImbalancePercentage*total[id] {
			continue
		}
		parts = append(parts, filter(misplaced[id], func(p *partition) bool {
			inSync := m.online(id, p) && slices.Contains(p.lead.ISR, id)
			healthy := m.suspected(id, p) == "" && m.hold(id) == 0
			return inSync && healthy
		})...)
	}

	if len(parts) > 0 {
		m.info("rebalancing leaders to preferred replicas", "partitions", len(parts))
	}
	m.partitionsOnline(parts, electPreferred)
}
