package core

import (
	"slices"
	"strings"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// strategy is how a leader is chosen (PartitionLeaderElectionAlgorithms).
type strategy int8

const (
	electOffline    strategy = iota // the first live replica in the ISR; unclean if the settings allow
	electUnclean                    // the same, unclean allowed by request
	electReassigned                 // of the replicas in memory, which are the target
	electPreferred                  // the first replica only
	electShutdown                   // not a broker that is shutting down; these leave the ISR
)

// setPartitionState sets the state and maintains the index of leaderless partitions.
func (m *Machine) setPartitionState(p *partition, s partitionState) {
	p.state = s
	if s == partitionNew || s == partitionOffline {
		m.leaderless[p] = struct{}{}
	} else {
		delete(m.leaderless, p)
	}
}

// partitionsOffline marks partitions whose leader is gone; nothing is written.
func (m *Machine) partitionsOffline(parts []*partition) {
	for _, p := range parts {
		if p.state != partitionAbsent {
			m.setPartitionState(p, partitionOffline)
		}
	}
}

// leaderlessPartitions returns the partitions that have no leader and may get one.
func (m *Machine) leaderlessPartitions() []*partition {
	return filter(inOrder(m.leaderless), func(p *partition) bool { return !m.doomed(p.topic) })
}

// electLeaderless tries to give leaders to partitions without one
// (triggerOnlinePartitionStateChange).
func (m *Machine) electLeaderless(parts []*partition) {
	m.partitionsOnline(parts, electOffline)
}

// partitionsOnline elects and announces leaders: New partitions get their initial state, the
// others a leader chosen by s. It returns those with a new leader. For the rest,
// electionFailure holds the reason.
func (m *Machine) partitionsOnline(parts []*partition, s strategy) []*partition {
	var fresh, led []*partition
	for _, p := range parts {
		switch {
		case p.state == partitionAbsent:
		case !p.led:
			fresh = append(fresh, p)
		default:
			led = append(led, p)
		}
	}
	initialized, found := m.initialize(fresh)
	led = append(led, found...)
	elected := m.elect(led, s)
	m.flush()
	return append(initialized, elected...)
}

// initialize writes the first state of New partitions: the first live replica
// leads, all live ones are in sync. One without a live replica stays New. found are
// those that turn out to have a state, and so need an election.
func (m *Machine) initialize(parts []*partition) (created, found []*partition) {
	wanted := map[*partition]znode.PartitionState{}
	for _, p := range parts {
		live := m.suspectsLast(m.onlineReplicas(p), p)
		if len(live) == 0 {
			p.offlineReason = "no replica is on a live broker"
			p.electionFailure = p.offlineReason
			m.info("new partition has no live replica", "partition", p.String(), "replicas", p.replicas)
			continue
		}
		wanted[p] = m.firstState(p.replicas, live)
	}
	created, found = m.createStates(inOrder(wanted), wanted)
	for _, p := range created {
		m.setPartitionState(p, partitionOnline)
		p.offlineReason = ""
		m.addLeaderAndISR(p.lead.ISR, p, true)
	}
	for _, p := range found {
		m.setPartitionState(p, partitionOffline)
	}
	return created, found
}

// elect chooses and writes leaders of partitions that have a state.
func (m *Machine) elect(parts []*partition, s strategy) (elected []*partition) {
	m.refreshCandidates(parts) // or memory may lack a candidate that exists
	m.readLineages(parts)
	uncleanTopics := m.uncleanAllowed(parts, s)
	newLeader := func(p *partition) (znode.PartitionState, string) {
		unclean := s == electUnclean || uncleanTopics[p.topic.name]
		state, why := m.choose(p, s, unclean)
		if state.Leader == znode.NoLeader {
			m.electionFailed(p, s, why)
			return state, ""
		}
		p.offlineReason = ""
		p.electionFailure = ""
		return state, why
	}
	elected = m.updateStates(parts, newLeader)
	for _, p := range elected {
		m.setPartitionState(p, partitionOnline)
		if s == electShutdown {
			// The broker that is shutting down must hear that it no longer leads.
			m.addLeaderAndISR(m.reachableReplicas(p), p, false)
		} else {
			m.addLeaderAndISRForOnline(p)
		}
	}
	return elected
}

// electionFailed records why an election found no leader.
func (m *Machine) electionFailed(p *partition, s strategy, why string) {
	// Many events repeat the election, so only a new reason is logged.
	if s == electOffline && why != p.offlineReason {
		m.warn("partition is offline", "partition", p.String(), "reason", why)
	}
	p.electionFailure = why
	// The other strategies only move a leadership, so they do not explain its absence.
	if s == electOffline || s == electUnclean {
		p.offlineReason = why
	}
}

// uncleanAllowed reads unclean.leader.election.enable of the topics that have no live
// ISR. Unreadable overrides count as false, since they may forbid it.
func (m *Machine) uncleanAllowed(parts []*partition, s strategy) map[string]bool {
	if s != electOffline {
		return nil
	}

	var topics []string
	var reads []Read
	seen := map[*topic]bool{}
	for _, p := range parts {
		if !seen[p.topic] && len(m.liveISR(p)) == 0 && len(m.onlineReplicas(p)) > 0 {
			seen[p.topic] = true
			topics = append(topics, p.topic.name)
			reads = append(reads, Read{Kind: ReadData, Path: znode.TopicConfig(p.topic.name).Path()})
		}
	}

	allowed := map[string]bool{}
	results := m.read(reads)
	for i, r := range results {
		var overrides map[string]string
		var err error
		if r.Err != jute.OK && r.Err != jute.ErrNoNode {
			err = r.Err
		} else if len(r.Data) > 0 {
			overrides, err = znode.DecodeConfig(r.Data)
		}
		if err != nil {
			m.warn("topic configuration is unreadable; unclean leader election is suspended", "topic", topics[i], "err", err)
			continue
		}

		allowed[topics[i]] = m.cfg.UncleanElection
		if v, ok := overrides["unclean.leader.election.enable"]; ok {
			allowed[topics[i]] = strings.EqualFold(strings.TrimSpace(v), "true")
		}
	}
	return allowed
}

// liveISR returns the replicas that can lead without losing records.
func (m *Machine) liveISR(p *partition) []int32 {
	return filter(p.completeISR(), func(id int32) bool { return m.online(id, p) })
}

const causeUnclean = "unclean leader election; acknowledged records may be lost"

// choose returns the next state of a partition and the cause of the election,
// or a state without a leader and the obstacle.
func (m *Machine) choose(p *partition, s strategy, unclean bool) (next znode.PartitionState, why string) {
	next = p.lead
	next.Leader = znode.NoLeader
	next.LeaderEpoch++

	candidates := p.replicas
	cause := ""
	switch s {
	case electOffline, electUnclean:
		return m.chooseOffline(p, next, s, unclean)
	case electPreferred:
		candidates = candidates[:1]
		cause = "preferred leader election"
		why = "the preferred replica is not live and in sync"
		if evidence := m.suspected(candidates[0], p); evidence != "" {
			return next, "the preferred replica is suspect: " + evidence
		}
	case electReassigned:
		cause = "reassignment"
		why = "none of the new replicas is live and in sync"
	case electShutdown:
		// online leaves out the brokers that are shutting down
		next.ISR = filter(p.lead.ISR, func(id int32) bool { b := m.brokers[id]; return b == nil || !b.shuttingDown })
		cause = "controlled shutdown"
		why = "no other replica is live and in sync"
	}

	for _, id := range m.suspectsLast(candidates, p) {
		if m.online(id, p) && slices.Contains(p.completeISR(), id) {
			next.Leader = id
			return next, cause
		}
	}
	return next, why
}

// chooseOffline is the election for a partition that has lost its leader. It tries the choices that
// keep every committed record before those that may not. It returns next with the leader and the
// cause, or without a leader and with the obstacle.
func (m *Machine) chooseOffline(p *partition, next znode.PartitionState, s strategy, unclean bool) (znode.PartitionState, string) {
	live := m.suspectsLast(m.onlineReplicas(p), p)
	if len(live) == 0 {
		return next, "no replica is on a live broker"
	}

	// An unverified member of the ISR does not count. It may have lost acknowledged records,
	// and the followers would truncate their logs to match it (invariant 8).
	if i := slices.IndexFunc(live, func(id int32) bool { return slices.Contains(p.completeISR(), id) }); i >= 0 {
		next.Leader = live[i]
		next.ISR = m.liveISR(p)
		if p.lead.Leader == znode.NoLeader || m.online(p.lead.Leader, p) {
			return next, "an in-sync replica is available"
		}
		return next, m.whyOffline(p.lead.Leader, p)
	}

	// An eligible replica has left the ISR, but still holds every committed record (invariant 11).
	next.Leader = m.firstEligible(p, live)
	if next.Leader != znode.NoLeader {
		next.ISR = []int32{next.Leader}
		return next, "an eligible leader replica is available"
	}

	// If the whole ISR is unverified, even a replica outside it may hold the best copy. So
	// chooseRecovered compares the logs, once every replica that may hold more has reported.
	why := "no replica that is in sync is on a live broker (unclean.leader.election.enable is false)"
	if len(p.completeISR()) == 0 {
		next.Leader, why = m.chooseRecovered(p)
		if next.Leader != znode.NoLeader {
			next.ISR = []int32{next.Leader}
			return next, why
		}
	}

	// A replica that never returns would keep the partition offline (invariant 12). A majority that
	// fsynced before it acknowledged has lost nothing, so it need not wait. Any other majority may lack
	// acknowledged records, so one of it is elected only after the wait that the operator has set.
	if m.fsyncedMajorityIsBack(p) {
		next.Leader = m.mostComplete(p)
		next.ISR = []int32{next.Leader}
		return next, "most complete log of a majority that fsynced every acknowledged record"
	}
	if m.majorityIsDue(p) {
		next.Leader = m.mostComplete(p)
		next.ISR = []int32{next.Leader}
		return next, causeMajority
	}

	// Only an unclean election is left. After a replica has returned unverified, an automatic one waits
	// for the reports of the live replicas, or it could pass over the most complete log. One that an
	// operator has requested does not wait.
	switch {
	case !unclean:
		return next, why
	case s == electOffline && p.recovering() && len(without(live, m.withStatus(p, reportPending))) < len(live):
		return next, "an unclean election is waiting for the live replicas to report"
	}

	next.Leader = m.mostComplete(p)
	next.ISR = []int32{next.Leader}
	if m.hasRecovery() {
		next.RecoveryState = znode.Recovering
	}
	return next, causeUnclean
}
