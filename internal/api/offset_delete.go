package api

import (
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/routing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 47, Name: "OffsetDelete", Min: 0, Max: 0, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{"deletes committed offsets of unsubscribed topics (KIP-496)"},
	Access:   needs(acl.Delete, acl.Group).and(acl.Read, acl.Topic),
	Audit:    audited(auditOffsetDelete),
	Handle:   handleOffsetDelete,
})

func handleOffsetDelete(b *Broker, q *Request) {
	in := new(kmsg.OffsetDeleteRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	if !b.allows(q, acl.Delete, acl.Group, in.Group) {
		q.Reply(&kmsg.OffsetDeleteResponse{ErrorCode: int16(wire.GroupAuthorizationFailed)})
		return
	}

	// Until the controller has sent the topics, every partition would be reported as unknown.
	if b.Partitions.AwaitsTopics() {
		q.Reply(&kmsg.OffsetDeleteResponse{ErrorCode: int16(wire.CoordinatorLoadInProgress)})
		return
	}

	rejected := map[wire.TopicPartition]wire.Code{}
	for _, t := range in.Topics {
		allowed := b.allows(q, acl.Read, acl.Topic, t.Topic)
		for _, p := range t.Partitions {
			tp := wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if !allowed {
				rejected[tp] = wire.TopicAuthorizationFailed
			} else if b.Metadata.Partition(t.Topic, p.Partition) == nil {
				rejected[tp] = wire.UnknownTopicOrPartition
			}
		}
	}
	skip := func(topic string, index int32) wire.Code {
		return rejected[wire.TopicPartition{Topic: topic, Partition: index}]
	}

	old := q.replaced // the request may end before the coordinator turns to it
	b.askGroup(q, in.Group,
		func(r any) { q.Reply(r.(*kmsg.OffsetDeleteResponse)) },
		func(code wire.Code) {
			r := kmsg.NewPtrOffsetDeleteResponse()
			r.ErrorCode = int16(routing.TimeoutAs(code, wire.CoordinatorNotAvailable))
			q.Reply(r)
		},
		func(m *groups.Machine, c coordinator.Caller, _ time.Time, out *coordinator.Effects) {
			old.noteOffsets(m, in.Group)
			m.DeleteOffsets(in, skip, c, out)
		})
}
