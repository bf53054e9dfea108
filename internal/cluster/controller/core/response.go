package core

import (
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// handleResponse handles a broker's response.
func (m *Machine) handleResponse(a BrokerResponse) {
	b := m.brokers[a.Broker]
	if b == nil || b.epoch != a.Epoch {
		return
	}
	switch resp := a.Response.(type) {
	case *kmsg.LeaderAndISRResponse:
		if req, ok := a.Request.(*kmsg.LeaderAndISRRequest); ok {
			m.handleLeaderAndISRResponse(b, req, resp)
		}
	case *kmsg.StopReplicaResponse:
		if req, ok := a.Request.(*kmsg.StopReplicaRequest); ok {
			m.handleStopReplicaResponse(b, req, resp)
		}
	}
}

// handleLeaderAndISRResponse processes log end reports, declined leaderships and log
// directory failures.
func (m *Machine) handleLeaderAndISRResponse(b *broker, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse) {
	if code := wire.Code(resp.ErrorCode); code != wire.None {
		m.warn("broker rejected LeaderAndIsr", "broker", b.id, "err", code)
		return
	}
	requested := m.requestedReports(req)
	var gone []replica
	var declined, rebuilt []*partition
	yielded := map[*partition]string{}
	shrinking := map[*partition]*kmsg.LeaderAndISRResponseTopicPartition{}
	see := func(p *partition, r *kmsg.LeaderAndISRResponseTopicPartition) {
		if p != nil && len(p.removing) > 0 {
			shrinking[p] = r
		}
		if requested[p] {
			m.takeReport(p, b, r)
		}
		end, _ := logEndIn(r)
		switch code := wire.Code(r.ErrorCode); {
		case p == nil:
		case code == wire.None:
			if b.offline[p] {
				rebuilt = append(rebuilt, p)
			}
			delete(b.offline, p)
		case code == wire.KafkaStorageError && end.Lost:
			declined = append(declined, p)
		case code == wire.KafkaStorageError && wire.HasTag(&r.UnknownTags, wire.YieldTag):
			yielded[p] = yieldReason(r)
		case code == wire.KafkaStorageError && !b.offline[p]:
			b.offline[p] = true
			gone = append(gone, replica{p, b.id})
		case code == wire.StaleControllerEpoch: // it has this leader epoch already
		case code != wire.KafkaStorageError:
			m.warn("broker rejected LeaderAndIsr", "broker", b.id, "partition", p.String(), "err", code)
		}
	}
	for i, p := range resp.Partitions {
		see(m.partition(wire.TopicPartition{Topic: p.Topic, Partition: p.Partition}), &resp.Partitions[i])
	}
	for _, t := range resp.Topics {
		if top := m.byID[t.TopicID]; top != nil {
			for i, p := range t.Partitions {
				see(top.partitions[p.Partition], &t.Partitions[i])
			}
		}
	}
	if len(rebuilt) > 0 {
		m.broadcastMetadata(rebuilt...)
		m.flush()
	}
	elect := func() {
		if len(gone) == 0 {
			m.electRebuilt(rebuilt, func() { m.electRecovering(inOrder(requested)) })
			return
		}
		m.warn("replicas are offline after a log directory failure", "broker", b.id, "replicas", len(gone), "example", gone[0].String())
		m.logsFailed(gone) // tries to elect for every leaderless partition
	}
	rest := func() { m.leadershipYielded(b.id, yielded, func() { m.leadershipDeclined(b.id, declined, elect) }) }
	if verified := m.verifiedRemovals(b.id, req, shrinking); len(verified) > 0 {
		m.checkReassigned(verified, rest)
		return
	}
	rest()
}

// electRebuilt holds the ordinary election for leaderless partitions of which a replica is online
// again, as when a full disk had no space for the log of a new partition.
func (m *Machine) electRebuilt(rebuilt []*partition, then func()) {
	waiting := filter(rebuilt, func(p *partition) bool {
		_, leaderless := m.leaderless[p]
		return leaderless && !m.doomed(p.topic)
	})
	if len(waiting) == 0 {
		then()
		return
	}
	m.electLeaderless(waiting, then)
}
