package core

import (
	"slices"

	"barnabas/internal/zk/znode"
)

// leadershipYielded replaces a leader with a full disk or a damaged log, if another in-sync replica
// is live and not suspect. The replica leaves the ISR but stays online, so its topic can be deleted.
func (m *Machine) leadershipYielded(id int32, parts []*partition, then func()) {
	handOver := func(p *partition) (znode.PartitionState, string) {
		s, live := p.lead, m.liveISR(p)
		next := slices.IndexFunc(p.replicas, func(other int32) bool {
			return other != id && slices.Contains(live, other) && m.suspected(other, p) == ""
		})
		if s.Leader != id || next < 0 || m.doomed(p.topic) {
			return s, ""
		}
		s, _ = withoutReplicas(s, []int32{id})
		s.Leader = p.replicas[next]
		return s, "the leader's disk is full or its log is damaged"
	}
	m.updateStates(parts, handOver, func(moved []*partition) {
		for _, p := range moved {
			m.addLeaderAndISR(m.onlineReplicas(p), p, false)
		}
		m.flush()
		then()
	})
}
