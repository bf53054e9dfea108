package core

import (
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// yieldReason describes the wire.YieldTag of a response, for the log.
func yieldReason(resp *kmsg.LeaderAndISRResponseTopicPartition) string {
	reason := "the leader asked to be replaced; see its log"
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		switch {
		case tag != wire.YieldTag:
		case string(value) == wire.YieldDiskFull:
			reason = "the leader's disk is full"
		case string(value) == wire.YieldDamaged:
			reason = "the leader has missing or corrupt records"
		}
	})
	return reason
}

// leadershipYielded replaces a leader with a full disk or a damaged log, if another in-sync replica
// is live and not suspect. The replica leaves the ISR but stays online, so its topic can be deleted.
func (m *Machine) leadershipYielded(id int32, reasons map[*partition]string) {
	handOver := func(p *partition) (znode.PartitionState, string) {
		s := p.lead
		live := m.liveISR(p)
		next := slices.IndexFunc(p.replicas, func(other int32) bool {
			return other != id && slices.Contains(live, other) && m.suspected(other, p) == ""
		})
		if s.Leader != id || next < 0 || m.doomed(p.topic) {
			return s, ""
		}
		s, _ = withoutReplicas(s, []int32{id})
		s.Leader = p.replicas[next]
		return s, reasons[p]
	}
	moved := m.updateStates(inOrder(reasons), handOver)
	m.addLeaderAndISRForOnline(moved...)
	m.flush()
}
