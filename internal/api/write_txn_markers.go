package api

import (
	"barnabas/internal/coordinator/markers"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 27, Name: "WriteTxnMarkers", Min: 0, Max: 2, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{"writes commit and abort markers (KIP-98)", "flexible encoding", "transaction version, to reject late markers (KIP-1228)"},
	Access:   needs(acl.ClusterAction, acl.Cluster).and(acl.Alter, acl.Cluster).note("alternative"),
	Audit:    auditedUnlessRoutine(auditWriteTxnMarkers),
	Handle:   handleWriteTxnMarkers,
})

func handleWriteTxnMarkers(b *Broker, q *Request) {
	in := new(kmsg.WriteTxnMarkersRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	if !b.allowsClusterQuietly(q, acl.Alter) && !b.allowsCluster(q, acl.ClusterAction) {
		q.Reply(markersResponse(in, func(int, int) wire.Code { return wire.ClusterAuthorizationFailed }))
		return
	}

	var ends []markers.End
	for i := range in.Markers {
		m := &in.Markers[i]
		e := markers.End{
			ID: m.ProducerID, Epoch: m.ProducerEpoch, Commit: m.Committed, CoordinatorEpoch: m.CoordinatorEpoch,
			Bumped: m.TransactionVersion >= 2}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				e.Partitions = append(e.Partitions, wire.TopicPartition{Topic: t.Topic, Partition: p})
			}
		}
		ends = append(ends, e)
	}

	b.awaitClock() // markers have a timestamp
	b.Markers.WriteMarkers(ends, func(codes [][]wire.Code) {
		q.Later(func(*Request) {
			q.Reply(markersResponse(in, func(marker, partition int) wire.Code { return codes[marker][partition] }))
		})
	})
}

// markersResponse builds a response. Partitions are numbered across all topics
// of their marker.
func markersResponse(in *kmsg.WriteTxnMarkersRequest, code func(marker, partition int) wire.Code) kmsg.Response {
	r := kmsg.NewPtrWriteTxnMarkersResponse()
	for i := range in.Markers {
		m := kmsg.WriteTxnMarkersResponseMarker{ProducerID: in.Markers[i].ProducerID}
		at := 0
		for _, t := range in.Markers[i].Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: int16(code(i, at))})
				at++
			}
			m.Topics = append(m.Topics, topic)
		}
		r.Markers = append(r.Markers, m)
	}
	return r
}
