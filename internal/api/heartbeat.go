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
	Key: 12, Name: "Heartbeat", Min: 0, Max: 4, MaxFrame: 1 << 20, Expansion: 4, Reuse: true, Brief: true,
	Versions: []string{
		"keeps a member's session alive",
		"throttle time",
		"throttling starts after the response (KIP-219)",
		"static members (KIP-345)",
		"flexible encoding",
	},
	Access: needs(acl.Read, acl.Group),
	Handle: handleHeartbeat,
})

func handleHeartbeat(b *Broker, q *Request) {
	in := new(kmsg.HeartbeatRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	if !b.allowsConsumer(q, in.Group) {
		q.Reply(&kmsg.HeartbeatResponse{ErrorCode: int16(wire.GroupAuthorizationFailed)})
		return
	}
	b.askGroup(q, in.Group,
		func(r any) { q.Reply(r.(*kmsg.HeartbeatResponse)) },
		func(code wire.Code) {
			r := kmsg.NewPtrHeartbeatResponse()
			if code != wire.CoordinatorLoadInProgress { // during a load the member's state is unknown: let it continue
				r.ErrorCode = int16(code)
			}
			q.Reply(r)
		},
		func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.Heartbeat(in, c, now, out)
		})
}
