package api

import (
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 76, Name: "ShareGroupHeartbeat", Min: 1, Max: 1, MaxFrame: 1 << 20, Expansion: 16,
	Versions: []string{"membership of share groups (KIP-932); like all share APIs, advertised only if they are enabled"},
	Access:   needs(acl.Read, acl.Group).and(acl.Describe, acl.Topic).note("subscribed topics"),
	Handle:   handleShareGroupHeartbeat,
})

func handleShareGroupHeartbeat(b *Broker, q *Request) {
	in := kmsg.NewPtrShareGroupHeartbeatRequest()
	if !q.Decode(in) {
		return
	}
	fail := func(code wire.Code) {
		q.Reply(groups.ShareHeartbeatError(timeoutAs(code, wire.CoordinatorNotAvailable), ""))
	}
	if code := b.shareProtocol(in.MemberEpoch == 0); code != wire.None {
		fail(code)
		return
	}
	if !b.allows(q, acl.Read, acl.Group, in.GroupID) {
		fail(wire.GroupAuthorizationFailed)
		return
	}
	for _, topic := range in.SubscribedTopicNames {
		if !b.allows(q, acl.Describe, acl.Topic, topic) {
			fail(wire.TopicAuthorizationFailed)
			return
		}
	}
	clientID, host := q.ClientID, clientHost(q)
	b.askGroup(q, in.GroupID,
		func(r any) { q.Reply(r.(*kmsg.ShareGroupHeartbeatResponse)) }, fail,
		func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.ShareHeartbeat(in, clientID, host, c, now, out)
		})
}
