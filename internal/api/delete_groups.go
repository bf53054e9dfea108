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
	Key: 42, Name: "DeleteGroups", Min: 0, Max: 3, MaxFrame: 16 << 20, Expansion: 8,
	Versions: []string{
		"deletes empty groups and their offsets (KIP-229)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"error message",
	},
	Access: needs(acl.Delete, acl.Group),
	Audit:  audited(auditDeleteGroups),
	Handle: handleDeleteGroups,
})

func handleDeleteGroups(b *Broker, q *Request) {
	in := new(kmsg.DeleteGroupsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}
	r := kmsg.NewPtrDeleteGroupsResponse()
	r.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(in.Groups))
	all := gatherOf(q, len(in.Groups), func() { q.Reply(r) })
	for i, id := range in.Groups {
		at := &r.Groups[i]
		at.Group = id
		c := all.call(
			func(result any) { at.ErrorCode = int16(result.(wire.Code)) },
			func(code wire.Code) { at.ErrorCode = int16(code) })
		if !b.allows(q, acl.Delete, acl.Group, id) {
			c.Fail(wire.GroupAuthorizationFailed)
			continue
		}
		b.deleteGroup(id, c, q.replaced)
	}
}

// deleteGroup deletes a group of any type. c gets a wire.Code.
func (b *Broker) deleteGroup(id string, c coordinator.Caller, old *replaced) {
	shareDeleted := &routing.Callback{OnFailure: c.Fail, OnResponse: func(r any) {
		if r == wire.None {
			b.Shares.Forget(id)
		}
		c.Respond(r)
	}}

	first := &routing.Callback{OnFailure: c.Fail, OnResponse: func(r any) {
		switch r := r.(type) {
		case *groups.ShareWork:
			b.Shares.Perform(r, shareDeleted)
		case groups.ShareRejection:
			c.Respond(r.Code)
		default:
			c.Respond(r)
		}
	}}
	b.Coordinators.AtGroup(id, first, func(m *groups.Machine, now time.Time, out *coordinator.Effects) {
		if m.HasShareGroup(id) {
			m.DeleteShareGroup(id, first, now, out)
		} else {
			old.noteOffsets(m, id)
			m.Delete(id, first, out)
		}
	})
}
