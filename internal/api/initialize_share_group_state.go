package api

import (
	"context"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 83, Name: "InitializeShareGroupState", Min: 0, Max: 0, MaxFrame: 4 << 20, Expansion: 32,
	Versions: []string{"sets the start offsets of share partitions (KIP-932)"},
	Access:   needs(acl.ClusterAction, acl.Cluster),
	Audit:    auditedUnlessRoutine(auditInitializeShareState),
	Handle:   handleInitializeShareGroupState,
})

func handleInitializeShareGroupState(b *Broker, q *Request) {
	in := kmsg.NewPtrInitializeShareGroupStateRequest()
	if !q.Decode(in) {
		return
	}
	b.background(q, func(ctx context.Context) {
		r, apply := kmsg.NewPtrInitializeShareGroupStateResponse(), b.shareStateServer(ctx, q)
		for _, t := range in.Topics {
			topic := kmsg.InitializeShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				op := &share.Op{Kind: share.Initialize, Key: delivery.Key{Group: in.GroupID, Topic: t.TopicID, Partition: p.Partition}}
				op.Stored = delivery.Stored{StateEpoch: p.StateEpoch, Start: p.StartOffset}
				result := apply(op)
				out := kmsg.InitializeShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(result.Code), ErrorMessage: text(result.Message)}
				topic.Partitions = append(topic.Partitions, out)
			}
			r.Topics = append(r.Topics, topic)
		}
		q.Reply(r)
	})
}
