package replica

import (
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// LostLogs is the set of partitions whose log is known to be missing or shorter
// than it was, although this broker is the last member of their ISR.
type LostLogs interface {
	Has(wire.TopicPartition) bool
	Remove(wire.TopicPartition)
}

// Lost reports whether this broker declines to lead a partition because it has
// lost the log.
func (m *Manager) Lost(tp wire.TopicPartition) bool { return m.o.Lost != nil && m.o.Lost.Has(tp) }

// declinesLocked reports whether to reject leadership of a lost log, to which
// the followers would truncate theirs. A controller that has received this
// replica's report elects it knowingly, and is obeyed.
func (m *Manager) declinesLocked(tp wire.TopicPartition, s *kmsg.LeaderAndISRRequestTopicPartition) bool {
	leads := s.Leader == m.o.BrokerID
	reportedTo, reported := m.mu.reportedLost[tp]
	informed := reported && reportedTo == m.ControllerEpoch()
	if !m.Lost(tp) {
		return leads && m.declinesShortenedLocked(tp, s, informed)
	}
	if !slices.Contains(s.ISR, m.o.BrokerID) || leads && (informed || s.IsNew || len(s.Replicas) == 1) {
		m.forgetLostLocked(tp)
		if log, ok := m.o.Storage.Log(tp); ok && leads {
			log.ForgetShortened()
		}
		return false
	}
	if leads {
		m.o.Logger.Error("declining leadership of a partition whose log was lost; see barnabas why", "partition", tp.String(), "replicas", s.Replicas)
	}
	return leads
}

// declinesShortenedLocked covers a loss that was found only when the log was loaded, after
// the broker had registered as intact. The replica was in no ISR then, but an expansion that
// the leader proposed before the restart can still admit it.
func (m *Manager) declinesShortenedLocked(tp wire.TopicPartition, s *kmsg.LeaderAndISRRequestTopicPartition, informed bool) bool {
	log, ok := m.o.Storage.Log(tp)
	if !ok || m.o.Lost == nil {
		return false
	}
	if len(s.Replicas) == 1 || s.IsNew || informed || s.LeaderRecoveryState != 0 || log.Config().UncleanLeaderElectionEnable || !log.Shortened() {
		log.ForgetShortened()
		delete(m.mu.reportedLost, tp)
		return false
	}
	m.o.Logger.Error("declining leadership of a partition whose log has lost records since the last shutdown; see barnabas why", "partition", tp.String(), "replicas", s.Replicas)
	if p := m.Partition(tp); p != nil {
		m.mu.yielded[p] = true // a Kafka controller must be made to ask again
	}
	return true
}

func (m *Manager) forgetLostLocked(tp wire.TopicPartition) {
	if m.Lost(tp) {
		m.o.Lost.Remove(tp)
	}
	delete(m.mu.reportedLost, tp)
}

// reportLocked adds the log end to the response if the controller requested it.
// The partition has no leader in this epoch, so the log does not change.
func (m *Manager) reportLocked(tp wire.TopicPartition, s *kmsg.LeaderAndISRRequestTopicPartition, resp *kmsg.LeaderAndISRResponseTopicPartition) {
	requested := false
	s.UnknownTags.Each(func(tag uint32, _ []byte) { requested = requested || tag == wire.ExtensionTag })
	if code := wire.Code(resp.ErrorCode); !requested || code != wire.None && code != wire.StaleControllerEpoch {
		return
	}

	p := m.Partition(tp)
	if p == nil {
		return
	}
	end, err := p.log.LogEnd()
	if err != nil {
		resp.ErrorCode = int16(wire.KafkaStorageError)
		return
	}

	p.addLineage(&end)
	resp.UnknownTags.Set(wire.CommittedTag, p.committed().Encode())

	// The report is remembered, so that declinesLocked knows if this controller elected the replica
	// knowing of its loss.
	if end.Lost = m.Lost(tp); end.Lost || p.log.Shortened() {
		m.mu.reportedLost[tp] = m.ControllerEpoch()
	}

	if !end.Lost && m.o.Covered != nil {
		covered, fences := m.o.Covered(tp, end.Offset)
		if len(covered) > 0 {
			resp.UnknownTags.Set(wire.CoveredTag, wire.EncodeCovered(covered))
		}
		if len(fences) > 0 {
			resp.UnknownTags.Set(wire.FetchFenceTag, wire.EncodeFetchFences(fences))
		}
	}

	resp.UnknownTags.Set(wire.ExtensionTag, end.Encode())
}

func (p *Partition) committed() wire.Committed {
	p.role.RLock()
	defer p.role.RUnlock()
	c := wire.Committed{HighWatermark: p.log.HighWatermark()}
	if p.doubtsEpoch && p.mayBeStale.Load() {
		_, c.DoubtsEpoch = p.log.BeforeLoneEpoch()
	}
	return c
}
