package api

import (
	"context"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/shares"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 85, Name: "WriteShareGroupState", Min: 0, Max: 1, MaxFrame: 4 << 20, Expansion: 32,
	Versions: []string{"a leader stores acknowledgements (KIP-932)", "the count of finished records (KIP-1226)"},
	Access:   needs(acl.ClusterAction, acl.Cluster),
	Audit:    auditedUnlessRoutine(auditWriteShareState),
	Handle:   handleWriteShareGroupState,
})

func handleWriteShareGroupState(b *Broker, q *Request) {
	in := kmsg.NewPtrWriteShareGroupStateRequest()
	if !q.Decode(in) {
		return
	}
	b.background(q, func(ctx context.Context) {
		r, apply := kmsg.NewPtrWriteShareGroupStateResponse(), b.shareStateServer(ctx, q)
		for _, t := range in.Topics {
			topic := kmsg.WriteShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				op := &share.Op{Kind: share.Write, Key: delivery.Key{Group: in.GroupID, Topic: t.TopicID, Partition: p.Partition}}
				op.Stored = delivery.Stored{StateEpoch: p.StateEpoch, LeaderEpoch: p.LeaderEpoch, Start: p.StartOffset, Complete: p.DeliveryCompleteCount}
				op.Epochs = shares.LogEpochs(&p.UnknownTags)
				for _, s := range p.StateBatches {
					op.Ranges = append(op.Ranges, delivery.Range{First: s.FirstOffset, Last: s.LastOffset, State: delivery.State(s.DeliveryState), Deliveries: s.DeliveryCount})
				}
				result := apply(op)
				out := kmsg.WriteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(result.Code), ErrorMessage: text(result.Message)}
				topic.Partitions = append(topic.Partitions, out)
			}
			r.Topics = append(r.Topics, topic)
		}
		q.Reply(r)
	})
}
