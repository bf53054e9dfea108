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
	Key: 84, Name: "ReadShareGroupState", Min: 0, Max: 0, MaxFrame: 4 << 20, Expansion: 32,
	Versions: []string{"a leader loads the state of share partitions (KIP-932)"},
	Access:   needs(acl.ClusterAction, acl.Cluster),
	Handle:   handleReadShareGroupState,
})

func handleReadShareGroupState(b *Broker, q *Request) {
	in := kmsg.NewPtrReadShareGroupStateRequest()
	if !q.Decode(in) {
		return
	}
	b.background(q, func(ctx context.Context) {
		r, apply := kmsg.NewPtrReadShareGroupStateResponse(), b.shareStateServer(ctx, q)
		for _, t := range in.Topics {
			topic := kmsg.ReadShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				op := &share.Op{Kind: share.Read, Key: delivery.Key{Group: in.GroupID, Topic: t.TopicID, Partition: p.Partition}}
				op.Stored = delivery.Stored{LeaderEpoch: p.LeaderEpoch, Epochs: shares.LogEpochs(&p.UnknownTags)}
				result := apply(op)
				out := kmsg.ReadShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(result.Code), ErrorMessage: text(result.Message)}
				out.StateEpoch, out.StartOffset = result.StateEpoch, result.Start
				for _, s := range result.Ranges {
					out.StateBatches = append(out.StateBatches, kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
						FirstOffset: s.First, LastOffset: s.Last, DeliveryState: int8(s.State), DeliveryCount: s.Deliveries,
					})
				}
				topic.Partitions = append(topic.Partitions, out)
			}
			r.Topics = append(r.Topics, topic)
		}
		q.Reply(r)
	})
}
