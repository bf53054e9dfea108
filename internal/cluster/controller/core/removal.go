package core

import (
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// removal is the state of a partition's current reassignment. It is kept in memory only.
type removal struct {
	// verified is set once the first target replica has responded without wire.VerifyingTag.
	verified bool
	// wanted is set once any replica has responded with it.
	wanted bool
	// asked is set from requestVerification until the target replicas are no longer in sync.
	asked bool
}

// mayFinish reports whether the reassignment may delete the replicas that it removes. One
// that adds none has not copied, and thereby checked, the log. A copy shows no loss in the
// gaps of a compacted log, whose replicas therefore ask for a verification.
func (p *partition) mayFinish() bool {
	return p.targetInSync() && (len(p.adding) > 0 && !p.removal.wanted || p.removal.verified)
}

// requestVerification announces removals to the first target replicas. Their leader epochs
// stay, as they do in Kafka.
func (m *Machine) requestVerification(parts []*partition) {
	for _, p := range parts {
		p.removal.asked = true
		m.addLeaderAndISR(p.target()[:1], p, false)
	}
	if len(parts) > 0 {
		m.flush()
	}
}

// verifiedRemovals returns the partitions whose removal a broker's response allows.
func (m *Machine) verifiedRemovals(id int32, req *kmsg.LeaderAndISRRequest, responses map[*partition]*kmsg.LeaderAndISRResponseTopicPartition) (parts []*partition) {
	see := func(topic string, s *kmsg.LeaderAndISRRequestTopicPartition) {
		if len(s.RemovingReplicas) == 0 {
			return
		}
		p := m.partition(wire.TopicPartition{Topic: topic, Partition: s.Partition})
		r := responses[p]
		if r == nil || !slices.Equal(s.RemovingReplicas, p.removing) || !slices.Equal(s.Replicas, p.replicas) {
			return
		}
		code, held := wire.Code(r.ErrorCode), wire.HasTag(&r.UnknownTags, wire.VerifyingTag)
		p.removal.wanted = p.removal.wanted || held
		if slices.Index(p.target(), id) != 0 || len(p.adding) > 0 && !subset(p.target(), s.ISR) {
			return
		}
		if p.removal.verified = (code == wire.None || code == wire.StaleControllerEpoch) && !held; p.removal.verified {
			parts = append(parts, p)
		}
	}
	for i := range req.PartitionStates {
		see(req.PartitionStates[i].Topic, &req.PartitionStates[i])
	}
	for _, t := range req.TopicStates {
		for i := range t.PartitionStates {
			see(t.Topic, &t.PartitionStates[i])
		}
	}
	return parts
}
