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
	Key: 14, Name: "SyncGroup", Min: 0, Max: 5, Expansion: 8,
	Versions: []string{
		"distributes the leader's assignment",
		"throttle time",
		"throttling starts after the response (KIP-219)",
		"static members (KIP-345)",
		"flexible encoding",
		"protocol type and name, which must be the group's (KIP-559)",
	},
	Access: needs(acl.Read, acl.Group),
	Handle: handleSyncGroup,
})

// handleSyncGroup responds when the leader's assignment is stored.
func handleSyncGroup(b *Broker, q *Request) {
	in := new(kmsg.SyncGroupRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	if q.Version >= 5 && (in.ProtocolType == nil || in.Protocol == nil) {
		q.Reply(groups.SyncError(wire.InconsistentGroupProtocol))
		return
	}
	if !b.allows(q, acl.Read, acl.Group, in.Group) {
		q.Reply(groups.SyncError(wire.GroupAuthorizationFailed))
		return
	}

	// The assignments alias the request's frame. They are copied so that it can be released during the wait.
	for i := range in.GroupAssignment {
		in.GroupAssignment[i].MemberAssignment = cloneBytes(in.GroupAssignment[i].MemberAssignment)
	}
	q.ReleaseFrame()

	b.awaitMembers(q, in.Group,
		func(r any) { q.Reply(r.(*kmsg.SyncGroupResponse)) },
		func(code wire.Code) {
			switch code {
			case wire.CoordinatorLoadInProgress, wire.RequestTimedOut:
				code = wire.RebalanceInProgress // the join phase that this belongs to is lost
			}
			q.Reply(groups.SyncError(code))
		},
		func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.Sync(in, c, now, out)
		})
}
