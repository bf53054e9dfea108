package api

import (
	"context"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 92, Name: "DeleteShareGroupOffsets", Min: 0, Max: 0, MaxFrame: 1 << 20, Expansion: 64,
	Versions: []string{"deletes an empty share group's offsets of topics (KIP-932)"},
	Access:   needs(acl.Delete, acl.Group).and(acl.Read, acl.Topic),
	Audit:    audited(auditDeleteShareGroupOffsets),
	Handle:   handleDeleteShareGroupOffsets,
})

// handleDeleteShareGroupOffsets deletes a share group's offsets in whole topics. It needs Delete on
// the group and Read on each topic. A denied topic does not fail the others.
func handleDeleteShareGroupOffsets(b *Broker, q *Request) {
	in := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	if !q.Decode(in) {
		return
	}
	if code := b.checkShareGroup(q, acl.Delete, in.GroupID); code != wire.None {
		q.Reply(&kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: int16(code)})
		return
	}

	b.background(q, func(ctx context.Context) {
		allowed := map[string]bool{}
		for _, t := range in.Topics {
			allowed[t.Topic] = b.allows(q, acl.Read, acl.Topic, t.Topic)
		}
		w, err := b.Shares.Administer(ctx, in.GroupID, func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.DeleteShareOffsets(in.GroupID, allowed, c, now, out)
		})
		if err != nil {
			q.Reply(&kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: int16(err.Code), ErrorMessage: text(err.Message)})
			return
		}

		// The response has one code for each topic, so the first error among its changes is kept.
		outcomes := map[string]groups.ShareChange{}
		for _, c := range w.Changes {
			if outcomes[c.Name].Code == wire.None {
				outcomes[c.Name] = c
			}
		}

		r := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
		for _, t := range in.Topics {
			out := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic}
			switch c, found := outcomes[t.Topic]; {
			case !allowed[t.Topic]:
				out.ErrorCode = int16(wire.TopicAuthorizationFailed)
			case !found:
				out.ErrorCode, out.ErrorMessage = int16(wire.UnknownTopicOrPartition), text("There is no offset information to delete.")
			default:
				out.TopicID, out.ErrorCode = c.ID, int16(c.Code)
			}
			r.Topics = append(r.Topics, out)
		}
		q.Reply(r)
	})
}
