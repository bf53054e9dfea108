package api

import (
	"context"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 87, Name: "ReadShareGroupStateSummary", Min: 0, Max: 1, MaxFrame: 4 << 20, Expansion: 32,
	Versions: []string{"the start offsets of share partitions (KIP-932)", "the count of finished records (KIP-1226)"},
	Access:   needs(acl.ClusterAction, acl.Cluster),
	Handle:   handleReadShareGroupStateSummary,
})

func handleReadShareGroupStateSummary(b *Broker, q *Request) {
	in := kmsg.NewPtrReadShareGroupStateSummaryRequest()
	if !q.Decode(in) {
		return
	}
	b.background(q, func(ctx context.Context) {
		r, apply := kmsg.NewPtrReadShareGroupStateSummaryResponse(), b.shareStateServer(ctx, q)
		for _, t := range in.Topics {
			topic := kmsg.ReadShareGroupStateSummaryResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				op := &share.Op{Kind: share.Summarize, Key: delivery.Key{Group: in.GroupID, Topic: t.TopicID, Partition: p.Partition}}
				result := apply(op)
				out := kmsg.ReadShareGroupStateSummaryResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(result.Code), ErrorMessage: text(result.Message)}
				out.StateEpoch, out.LeaderEpoch, out.StartOffset, out.DeliveryCompleteCount = result.StateEpoch, result.LeaderEpoch, result.Start, result.Complete
				result.BehindFailed.AddTo(&out.UnknownTags)
				topic.Partitions = append(topic.Partitions, out)
			}
			r.Topics = append(r.Topics, topic)
		}
		q.Reply(r)
	})
}
