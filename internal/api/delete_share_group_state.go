package api

import (
	"context"
	"encoding/binary"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 86, Name: "DeleteShareGroupState", Min: 0, Max: 0, MaxFrame: 4 << 20, Expansion: 32,
	Versions: []string{"deletes the state of share partitions (KIP-932); a tagged field with a state epoch fences a delayed request"},
	Access:   needs(acl.ClusterAction, acl.Cluster),
	Audit:    audited(auditDeleteShareState),
	Handle:   handleDeleteShareGroupState,
})

func handleDeleteShareGroupState(b *Broker, q *Request) {
	in := kmsg.NewPtrDeleteShareGroupStateRequest()
	if !q.Decode(in) {
		return
	}
	var stateEpoch int32
	in.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == wire.ExtensionTag && len(value) == 4 {
			stateEpoch = int32(binary.BigEndian.Uint32(value))
		}
	})
	b.background(q, func(ctx context.Context) {
		r, apply := kmsg.NewPtrDeleteShareGroupStateResponse(), b.shareStateServer(ctx, q)
		for _, t := range in.Topics {
			topic := kmsg.DeleteShareGroupStateResponseTopic{TopicID: t.TopicID}
			for _, p := range t.Partitions {
				op := &share.Op{Kind: share.Delete, Key: delivery.Key{Group: in.GroupID, Topic: t.TopicID, Partition: p.Partition}}
				op.StateEpoch = stateEpoch
				result := apply(op)
				out := kmsg.DeleteShareGroupStateResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(result.Code), ErrorMessage: text(result.Message)}
				topic.Partitions = append(topic.Partitions, out)
			}
			r.Topics = append(r.Topics, topic)
		}
		q.Reply(r)
	})
}
