package core

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/cluster/health"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/prose"
	"barnabas/internal/zk/znode"
)

// This file acts on the failure detector's verdict (invariant 10). A suspect stays
// registered and online: it only ranks last in elections, and hands over where
// another replica can take its place.

// From its second suspicion on, automatic rebalancing passes over a broker for a
// time that doubles. A broker that stays healthy for flapMemory starts afresh.
const (
	firstHold  = 30 * time.Second
	maxHold    = 16 * time.Minute
	flapMemory = 30 * time.Minute
)

// HealthChanged carries the brokers' current reports. It applies with or without a
// term, so a new controller knows the suspects and their history.
type HealthChanged struct{ View health.View }

func (HealthChanged) event() {}

// suspicion is the machine's state that outlasts terms.
type suspicion struct {
	verdict  health.Verdict
	suspects []int32
	changed  bool // the suspects' partitions have not been examined under this verdict
	history  map[int32]flaps
}

type flaps struct {
	count   int
	suspect bool
	cleared time.Time
}

func (m *Machine) healthChanged(view health.View) {
	h := &m.health
	h.verdict = view.Judge(m.cfg.BrokerID)
	h.suspects = h.verdict.Suspects()
	h.changed = len(h.suspects) > 0
	if h.history == nil {
		h.history = map[int32]flaps{}
	}
	for id := range view {
		f := h.history[id]
		suspect := slices.Contains(h.suspects, id) && !view[id].Stopping
		switch {
		case suspect == f.suspect:
			continue
		case !suspect:
			f.cleared = m.now
		case m.now.Sub(f.cleared) > flapMemory:
			f.count = 1
		default:
			f.count++
		}
		f.suspect = suspect
		h.history[id] = f
	}
}

// hold returns for how much longer a flapping broker does not get leadership back.
func (m *Machine) hold(id int32) time.Duration {
	f := m.health.history[id]
	if f.count < 2 {
		return 0
	}
	hold := pacing.Backoff(firstHold, maxHold, f.count-2)
	return max(0, f.cleared.Add(hold).Sub(m.now))
}

// judged reports whether the verdict is about a broker's current registration.
func (m *Machine) judged(id int32) bool {
	report, ok := m.health.verdict.View[id]
	return ok && m.brokers[id] != nil && m.brokers[id].epoch == report.Epoch
}

// diskFault returns why a replica's disk cannot serve it, or "". p is nil for a
// partition that does not exist yet.
func (m *Machine) diskFault(id int32, p *partition) string {
	switch {
	case len(m.health.suspects) == 0 || !m.judged(id):
		return ""
	case p == nil:
		return m.health.verdict.View[id].DiskFault
	case m.health.verdict.Full(id, p) && id != p.lead.Leader: // for a leader, see yield.go
		return health.DiskFull
	}
	return m.health.verdict.DiskFault(id, p)
}

// suspected returns the evidence against a replica, or "".
func (m *Machine) suspected(id int32, p *partition) string {
	if evidence := m.health.verdict.Unreachable[id]; evidence != "" && m.judged(id) {
		return evidence
	}
	return m.diskFault(id, p)
}

// suspectsLast returns replicas in the order in which elections consider them.
func (m *Machine) suspectsLast(ids []int32, p *partition) []int32 {
	if len(m.health.suspects) == 0 {
		return ids
	}
	suspects := filter(ids, func(id int32) bool { return m.suspected(id, p) != "" })
	return slices.Concat(without(ids, suspects), suspects)
}

// dependable reports whether a partition may be made to rely on a replica as its
// leader. The replica must also be able to hear of that from this controller.
func (m *Machine) dependable(id int32, p *partition) bool {
	v := m.health.verdict
	if !m.online(id, p) || !m.judged(id) || m.suspected(id, p) != "" {
		return false
	}
	healthyDisk := !v.View[id].DiskSlow && !v.Full(id, p)
	return healthyDisk && v.Connected(id, m.cfg.BrokerID)
}

// excluded reports whether a follower cannot keep up with a leader, and so must be out
// of the ISR.
func (m *Machine) excluded(id int32, p *partition, leader int32) bool {
	return m.diskFault(id, p) != "" || m.suspected(id, p) != "" && m.health.verdict.Accuses(leader, id)
}

// demotionDue reports whether demoteSuspects has work.
func (m *Machine) demotionDue() bool {
	return m.active && (m.health.changed || len(m.unexamined) > 0)
}

// demoteSuspects examines the partitions whose state or verdict has changed.
func (m *Machine) demoteSuspects() {
	if m.health.changed {
		m.health.changed = false
		for _, id := range m.health.suspects {
			for p := range m.onBroker[id] {
				m.unexamined[p] = struct{}{}
			}
		}
	}
	parts := filter(inOrder(m.unexamined), func(p *partition) bool {
		serving := p.state == partitionOnline && m.topics[p.topic.name] == p.topic && !m.doomed(p.topic)
		return serving && slices.ContainsFunc(p.replicas, func(id int32) bool { return m.suspected(id, p) != "" })
	})
	m.refreshStates(parts) // or a suspect that has just joined an ISR would stay in it
	changed := m.updateStates(parts, m.withoutSuspects)
	clear(m.unexamined) // only now, because the writes have added their partitions again
	m.addLeaderAndISRForOnline(changed...)
	m.flush()
	if len(changed) > 0 {
		m.warn("demoted suspect brokers", "brokers", m.health.suspects, "partitions", len(changed))
	}
}

// withoutSuspects returns the state in which a partition no longer waits for suspects.
func (m *Machine) withoutSuspects(p *partition) (next znode.PartitionState, cause string) {
	next = p.lead
	var out []int32
	if m.suspected(next.Leader, p) != "" {
		healthy := filter(p.replicas, func(id int32) bool { return m.dependable(id, p) })
		successor := m.firstEligible(p, healthy)
		if i := slices.IndexFunc(healthy, func(id int32) bool { return slices.Contains(p.completeISR(), id) }); i >= 0 {
			successor = healthy[i]
		}
		if successor == znode.NoLeader || m.health.verdict.SharedStall(next.Leader) {
			return next, ""
		}

		// It leaves the ISR too, since it may never hear that it has to follow.
		out = append(out, next.Leader)
		next.Leader = successor
		if !slices.Contains(next.ISR, successor) {
			out = slices.Concat(out, next.ISR)
			next.ISR = []int32{successor}
		}
	}

	if !m.dependable(next.Leader, p) {
		return next, ""
	}
	for _, id := range without(next.ISR, out) {
		if m.excluded(id, p, next.Leader) {
			out = append(out, id)
		}
	}
	if len(out) == 0 {
		return next, ""
	}

	next.ISR = without(next.ISR, out)
	next.LeaderEpoch++
	return next, fmt.Sprintf("broker %d is suspect: %s", out[0], m.suspected(out[0], p))
}

// whySuspects explains how suspicion affects a topic.
func (m *Machine) whySuspects(t *topic) (reasons []string) {
	for _, id := range m.brokerIDs() {
		var evidence string
		var affected, led []int32
		displaced := false
		for _, p := range t.ordered() {
			displaced = displaced || len(p.replicas) > 0 && p.replicas[0] == id && p.lead.Leader != id
			if e := m.suspected(id, p); e != "" && slices.Contains(p.replicas, id) {
				evidence = e
				affected = append(affected, p.id)
				if p.lead.Leader == id {
					led = append(led, p.id)
				}
			}
		}
		switch hold := m.hold(id); {
		case len(led) > 0:
			reasons = append(reasons, fmt.Sprintf("Broker %d is suspect: %s. It still leads partitions %s, which have no healthy in-sync replica to take over.", id, evidence, short(led)))
		case len(affected) > 0:
			reasons = append(reasons, fmt.Sprintf("Broker %d is suspect: %s. Partitions %s avoid it as their leader.", id, evidence, short(affected)))
		case hold > 0 && displaced && m.cfg.AutoRebalance:
			reasons = append(reasons, fmt.Sprintf("Broker %d was suspect %d times in a row; automatic rebalancing passes over it for another %s.",
				id, m.health.history[id].count, prose.Duration(hold.Round(time.Second))))
		}
	}
	return reasons
}
