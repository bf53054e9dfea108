package core

import (
	"cmp"
	"slices"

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
	results := m.replicaResults(b, req, resp)
	if len(results.rebuilt) > 0 {
		m.broadcastMetadata(results.rebuilt...)
		m.flush()
	}
	verified := m.verifiedRemovals(b.id, req, results.shrinking)
	if len(verified) > 0 {
		m.checkReassigned(verified)
	}
	m.leadershipYielded(b.id, results.yielded)
	m.leadershipDeclined(b.id, results.declined)
	if failed := results.failed; len(failed) > 0 {
		m.warn("replicas are offline after a log directory failure", "broker", b.id, "replicas", len(failed), "example", failed[0].String())
		m.logsFailed(failed) // tries to elect for every leaderless partition
		return
	}
	m.electRebuilt(results.rebuilt)
	m.electRecovering(inOrder(results.requested))
}

// replicaResults is what a LeaderAndIsr response says of its broker's replicas.
type replicaResults struct {
	requested map[*partition]bool   // were asked to report their logs
	failed    []replica             // are in a log directory that has newly failed
	rebuilt   []*partition          // are online again after such a failure
	declined  []*partition          // cannot lead, because their logs are lost
	yielded   map[*partition]string // ask to be replaced as leaders, with the reason

	// shrinking has the responses for partitions from which a reassignment removes replicas.
	shrinking map[*partition]*kmsg.LeaderAndISRResponseTopicPartition
}

// replicaResults classifies a response, and records its reports and offline replicas.
func (m *Machine) replicaResults(b *broker, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse) replicaResults {
	results := replicaResults{
		requested: m.requestedReports(req),
		yielded:   map[*partition]string{},
		shrinking: map[*partition]*kmsg.LeaderAndISRResponseTopicPartition{},
	}
	// Up to v4 a response names its topics. Later ones have their ids.
	for i, r := range resp.Partitions {
		p := m.partition(wire.TopicPartition{Topic: r.Topic, Partition: r.Partition})
		m.addReplicaResult(&results, b, p, &resp.Partitions[i])
	}
	for _, t := range resp.Topics {
		if known := m.byID[t.TopicID]; known != nil {
			for i, r := range t.Partitions {
				m.addReplicaResult(&results, b, known.partitions[r.Partition], &t.Partitions[i])
			}
		}
	}
	return results
}

func (m *Machine) addReplicaResult(results *replicaResults, b *broker, p *partition, r *kmsg.LeaderAndISRResponseTopicPartition) {
	if p == nil {
		return // deleted since the request
	}

	if len(p.removing) > 0 {
		results.shrinking[p] = r
	}
	if results.requested[p] {
		m.takeReport(p, b, r)
	}
	p.noteIDRejection(b, wire.Code(r.ErrorCode) == wire.InconsistentTopicID)

	end, _ := logEndIn(r)
	switch code := wire.Code(r.ErrorCode); {
	case code == wire.None:
		if b.offline[p] {
			results.rebuilt = append(results.rebuilt, p)
		}
		delete(b.offline, p)
	case code == wire.KafkaStorageError && end.Lost:
		results.declined = append(results.declined, p)
	case code == wire.KafkaStorageError && wire.HasTag(&r.UnknownTags, wire.YieldTag):
		results.yielded[p] = yieldReason(r)
	case code == wire.KafkaStorageError && !b.offline[p]:
		b.offline[p] = true
		results.failed = append(results.failed, replica{p, b.id})
	case code == wire.StaleControllerEpoch: // it has this leader epoch already
	case code != wire.KafkaStorageError:
		m.warn("broker rejected LeaderAndIsr", "broker", b.id, "partition", p.String(), "err", code)
	}
}

// electRebuilt holds the ordinary election for leaderless partitions of which a replica is online
// again, as when a full disk had no space for the log of a new partition.
func (m *Machine) electRebuilt(rebuilt []*partition) {
	waiting := filter(rebuilt, func(p *partition) bool {
		_, leaderless := m.leaderless[p]
		return leaderless && !m.doomed(p.topic)
	})
	if len(waiting) > 0 {
		m.electLeaderless(waiting)
	}
}

func (p *partition) noteIDRejection(b *broker, rejected bool) {
	t := p.topic
	if !rejected {
		delete(t.idRejections, replica{p, b.id})
		return
	}
	if t.idRejections == nil {
		t.idRejections = map[replica]int64{}
	}
	t.idRejections[replica{p, b.id}] = b.epoch
}

// RejectedID is a topic whose id the logs of some leaders contradict.
type RejectedID struct {
	Topic   string
	ID      wire.UUID
	Brokers []int32
}

// RejectedIDs lists the topics whose id a leader that runs Kafka has rejected, in order.
// Barnabas brokers report their own logs.
func (m *Machine) RejectedIDs() (rejected []RejectedID) {
	kafka := m.others()
	for _, t := range m.topics {
		leaders := map[int32]bool{}
		for r, epoch := range t.idRejections {
			b := m.brokers[r.broker]
			sameRun := b != nil && b.epoch == epoch
			if sameRun && slices.Contains(kafka, b.id) && r.lead.Leader == b.id {
				leaders[b.id] = true
			}
		}
		if len(leaders) > 0 {
			rejected = append(rejected, RejectedID{Topic: t.name, ID: t.id, Brokers: sortedKeys(leaders)})
		}
	}
	slices.SortFunc(rejected, func(a, b RejectedID) int { return cmp.Compare(a.Topic, b.Topic) })
	return rejected
}
