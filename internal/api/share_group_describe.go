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
	Key: 77, Name: "ShareGroupDescribe", Min: 1, Max: 1, MaxFrame: 1 << 20, Expansion: 64,
	Versions: []string{"the members of share groups (KIP-932)"},
	Access:   needs(acl.Describe, acl.Group).and(acl.Describe, acl.Topic).note("assigned topics"),
	Handle:   handleShareGroupDescribe,
})

func handleShareGroupDescribe(b *Broker, q *Request) {
	in := kmsg.NewPtrShareGroupDescribeRequest()
	if !q.Decode(in) {
		return
	}

	r, ids := kmsg.NewPtrShareGroupDescribeResponse(), limitRepeats(in.GroupIDs)
	r.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(ids))

	all := gatherOf(q, len(ids), func() { q.Reply(r) })
	for i, id := range ids {
		at := &r.Groups[i]
		fail := func(code wire.Code) {
			*at = kmsg.NewShareGroupDescribeResponseGroup()
			at.GroupID, at.ErrorCode = id, int16(code)
		}
		c := all.call(func(result any) {
			*at = *result.(*kmsg.ShareGroupDescribeResponseGroup)
			if in.IncludeAuthorizedOperations && at.ErrorCode == 0 {
				at.AuthorizedOperations = b.operations(q, acl.Group, id)
			}
			if !b.allowsSharedTopics(q, at) {
				fail(wire.TopicAuthorizationFailed)
				at.ErrorMessage = text("The group is assigned topics that the client is not authorized to describe.")
			}
		}, fail)

		if code := b.checkShareGroup(q, acl.Describe, id); code != wire.None {
			c.Fail(code)
			continue
		}
		b.Coordinators.AtGroup(id, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.ShareDescribe(id, c, out) })
	}
}

// checkShareGroup makes the checks that precede an administrator's request.
func (b *Broker) checkShareGroup(q *Request, op acl.Operation, id string) wire.Code {
	switch {
	case !b.Config.Load().Shares():
		return wire.UnsupportedVersion
	case !b.allows(q, op, acl.Group, id):
		return wire.GroupAuthorizationFailed
	case id == "":
		return wire.InvalidGroupID
	case b.Partitions.AwaitsTopics(): // its topics would seem to be unknown, or to have no offsets
		return wire.CoordinatorLoadInProgress
	case op != acl.Describe:
		return b.shareProtocol(true)
	}
	return wire.None
}

func (b *Broker) allowsSharedTopics(q *Request, g *kmsg.ShareGroupDescribeResponseGroup) bool {
	for i := range g.Members {
		for _, t := range g.Members[i].Assignment.TopicPartitions {
			if !b.allows(q, acl.Describe, acl.Topic, t.Topic) {
				return false
			}
		}
	}
	return true
}
