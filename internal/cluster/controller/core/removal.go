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
}

// mayFinish reports whether the reassignment may delete the replicas that it removes. One
// that adds none has not copied, and thereby checked, the log.
func (p *partition) mayFinish() bool {
	return p.targetInSync() && (len(p.adding) > 0 || p.removal.verified)
}

// requestVerification announces removals to the first target replicas. Their leader epochs
// stay, as they do in Kafka.
func (m *Machine) requestVerification(parts []*partition) {
	for _, p := range parts {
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
		if r == nil || len(p.adding) > 0 || !slices.Equal(s.RemovingReplicas, p.removing) || !slices.Equal(s.Replicas, p.replicas) || slices.Index(p.target(), id) != 0 {
			return
		}
		code := wire.Code(r.ErrorCode)
		if p.removal.verified = (code == wire.None || code == wire.StaleControllerEpoch) && !wire.HasTag(&r.UnknownTags, wire.VerifyingTag); p.removal.verified {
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
