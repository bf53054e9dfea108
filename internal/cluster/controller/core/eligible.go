package core

import (
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file maintains eligible leader replicas (KIP-966, invariant 11). A replica that leaves an
// ISR which is then below min.insync.replicas holds every committed record, because the leader
// learns of both together and holds its high watermark while any replica is eligible. So safety
// does not rest on this controller's idea of the setting: a leader with a lower one asks to end
// the eligibility with AlterPartition. A replica that may have lost records removes itself before
// it registers (package membership).

// eligible returns the replicas outside the ISR that can lead without losing committed records.
func (m *Machine) eligible(p *partition) []int32 {
	return m.qualified(p, m.eligibility.Eligible(p.lead, m.epoch))
}

// qualified omits the replicas that a reassignment is adding or has removed, whose logs may be new,
// and those that run Kafka, which would not report a loss.
func (m *Machine) qualified(p *partition, ids []int32) (kept []int32) {
	for _, id := range ids {
		foreign := m.brokers[id] != nil && m.brokers[id].info.MinISR == 0
		if !foreign && slices.Contains(p.origin(), id) {
			kept = append(kept, id)
		}
	}
	return kept
}

// minISR returns a partition's min.insync.replicas under a leader, or 0 if that leader would not
// hold its high watermark.
func (m *Machine) minISR(p *partition, leader int32) (value int32) {
	b := m.brokers[leader]
	switch {
	case b != nil && b.info.MinISR == 0:
		return 0
	case p.topic.minISR > 0:
		return p.topic.minISR
	case b != nil:
		return b.info.MinISR
	case len(m.eligible(p)) > 0:
		return p.lead.MinISR
	}
	for _, b := range m.brokers { // nothing is committed without a leader, so any value is safe
		value = max(value, b.info.MinISR)
	}
	return value
}

// withEligible completes the state that is to replace p.lead.
func (m *Machine) withEligible(p *partition, next znode.PartitionState, minISR int32) znode.PartitionState {
	next.Eligible, next.MinISR = nil, 0
	if !m.eligibility.Reaches(m.epoch) || len(next.ISR) >= int(minISR) {
		return next
	}
	complete := p.completeISR()
	eligible := m.eligible(p)
	mayLackRecords := !slices.Contains(complete, next.Leader) && !slices.Contains(eligible, next.Leader)
	if next.Leader != znode.NoLeader && mayLackRecords {
		return next // its log replaces theirs
	}
	if minISR == p.lead.MinISR {
		complete = slices.Concat(complete, eligible)
	}
	if next.Leader != znode.NoLeader { // see logsFailed
		complete = filter(complete, func(id int32) bool { return m.brokers[id] == nil || !m.brokers[id].offline[p] })
	}
	next.Eligible = m.qualified(p, without(without(complete, next.ISR), next.Unverified))
	if len(next.Eligible) > 0 {
		next.MinISR = minISR
	}
	return next
}

// firstEligible returns the first of the candidates that is eligible, or NoLeader.
func (m *Machine) firstEligible(p *partition, candidates []int32) int32 {
	eligible := m.eligible(p)
	if i := slices.IndexFunc(candidates, func(id int32) bool { return slices.Contains(eligible, id) }); i >= 0 {
		return candidates[i]
	}
	return znode.NoLeader
}

// readMinISRs reads the overrides of min.insync.replicas that are not known yet. One that is
// unreadable or invalid counts as absent.
func (m *Machine) readMinISRs(parts []*partition) {
	if !m.eligibility.Reaches(m.epoch) {
		return
	}
	unknown := filter(parts, func(p *partition) bool { return !p.topic.minISRKnown && len(p.replicas) > 1 })
	topics := topicsOf(unknown, func(p *partition) *topic { return p.topic })
	reads := make([]Read, len(topics))
	for i, t := range topics {
		reads[i] = Read{Kind: ReadData, Path: znode.TopicConfig(t.name).Path()}
	}
	results := m.read(reads)
	for i, r := range results {
		overrides, _ := znode.DecodeConfig(r.Data)
		value, err := strconv.ParseInt(strings.TrimSpace(overrides["min.insync.replicas"]), 10, 32)
		if err != nil {
			value = 0
		}
		topics[i].minISR = int32(value)
		topics[i].minISRKnown = true
	}
}

// reviewEligible ends the eligibility that a changed setting or registration has voided. It
// returns the partitions that were written.
func (m *Machine) reviewEligible(parts []*partition) (changed []*partition) {
	stored := func(p *partition) []int32 { return m.eligibility.Eligible(p.lead, m.epoch) }
	review := func(p *partition) (znode.PartitionState, string) {
		s := p.lead
		if sameSet(m.withEligible(p, s, m.minISR(p, s.Leader)).Eligible, stored(p)) {
			return s, ""
		}
		m.info("ending the eligibility of replicas to lead", "partition", p.String(), "eligible", s.Eligible,
			"reason", "min.insync.replicas has changed, or a replica runs Kafka")
		s.LeaderEpoch++
		return s, "eligibility has ended"
	}
	m.beginEligibility()
	parts = filter(parts, func(p *partition) bool { return len(stored(p)) > 0 && !m.doomed(p.topic) })
	return m.updateStates(parts, review)
}

// announceEligible is reviewEligible once the brokers are connected.
func (m *Machine) announceEligible(parts []*partition) {
	changed := m.reviewEligible(parts)
	m.addLeaderAndISRForOnline(changed...)
	if len(changed) > 0 {
		m.flush()
	}
}

// eligibleOn returns the partitions of brokers whose states list eligible replicas.
func (m *Machine) eligibleOn(ids ...int32) []*partition {
	parts := map[*partition]struct{}{}
	for _, id := range ids {
		for p := range m.onBroker[id] {
			if len(p.lead.Eligible) > 0 {
				parts[p] = struct{}{}
			}
		}
	}
	return inOrder(parts)
}

// beginEligibility starts a new znode.Eligibility if the election did not extend one, and a
// cluster of several brokers has a use for it.
func (m *Machine) beginEligibility() {
	if m.eligibility.Reaches(m.epoch) || m.lowISR() {
		return
	}
	used := slices.ContainsFunc(m.brokerIDs(), func(id int32) bool { return m.brokers[id].info.MinISR > 0 })
	if len(m.brokers) < 2 || !used {
		return
	}
	run := znode.Eligibility{FirstEpoch: m.epoch, LastEpoch: m.epoch}
	// The znode may exist already, so its creation is a unit of its own, which may fail.
	const create, set = 0, 1
	results := m.write([]Unit{
		create: {{Kind: OpCreate, Path: znode.EligibilityPath}},
		set:    {{Kind: OpSet, Path: znode.EligibilityPath, Data: run.Encode(), Version: -1}},
	})
	if err := results[set].Err; err != jute.OK {
		m.warn("znode write failed", "path", znode.EligibilityPath, "err", err)
		return
	}
	m.eligibility = run
}

// leaderMinISR returns the value that a leader sent with an ISR change, or 0.
func leaderMinISR(tags *kmsg.Tags) int32 {
	if list := wire.Int32sIn(tags, wire.MinISRTag); len(list) == 1 {
		return list[0]
	}
	return 0
}
