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
	Key: 15, Name: "DescribeGroups", Min: 0, Max: 6, MaxFrame: 16 << 20, Expansion: 8,
	Versions: []string{
		"state, members and assignments",
		"throttle time",
		"throttling starts after the response (KIP-219)",
		"authorized operations (KIP-430)",
		"static members (KIP-345)",
		"flexible encoding",
		"GROUP_ID_NOT_FOUND instead of the state Dead (KIP-1043)",
	},
	Access: needs(acl.Describe, acl.Group),
	Handle: handleDescribeGroups,
})

func handleDescribeGroups(b *Broker, q *Request) {
	in := new(kmsg.DescribeGroupsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrDescribeGroupsResponse()
	in.Groups = limitRepeats(in.Groups)
	r.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(in.Groups))

	all := gatherOf(q, len(in.Groups), func() { q.Reply(r) })
	for i, id := range in.Groups {
		at := &r.Groups[i]
		c := all.call(
			func(result any) {
				*at = *result.(*kmsg.DescribeGroupsResponseGroup)
				at.AuthorizedOperations = noOperations
				if q.Version < 6 {
					at.ErrorCode = int16(wire.None)
				}
				if in.IncludeAuthorizedOperations && at.ErrorCode == int16(wire.None) {
					at.AuthorizedOperations = b.operations(q, acl.Group, id)
				}
			},
			func(code wire.Code) {
				*at = kmsg.NewDescribeGroupsResponseGroup()
				at.Group, at.ErrorCode = id, int16(code)
			})

		if !b.allows(q, acl.Describe, acl.Group, id) {
			c.Fail(wire.GroupAuthorizationFailed)
			continue
		}
		b.Coordinators.AtGroup(id, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.Describe(id, c, out) })
	}
}
