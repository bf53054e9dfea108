package api

import (
	"slices"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 69, Name: "ConsumerGroupDescribe", Min: 0, Max: 1, MaxFrame: 16 << 20, Expansion: 64,
	Versions: []string{"describes groups of the consumer protocol (KIP-848)", "whether a member uses the classic protocol (KIP-1099)"},
	Access:   needs(acl.Describe, acl.Group).and(acl.Describe, acl.Topic).note("assigned topics"),
	Handle:   handleConsumerGroupDescribe,
})

// handleConsumerGroupDescribe queries the coordinators. If the protocol is disabled it
// rejects the request, as Kafka does in ZooKeeper mode.
func handleConsumerGroupDescribe(b *Broker, q *Request) {
	in := kmsg.NewPtrConsumerGroupDescribeRequest()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrConsumerGroupDescribeResponse()
	in.Groups = limitRepeats(in.Groups)
	r.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(in.Groups))
	on := b.Config.Load().Consumers()

	all := gatherOf(q, len(in.Groups), func() { q.Reply(r) })
	for i, id := range in.Groups {
		at := &r.Groups[i]
		c := all.call(
			func(result any) {
				*at = *result.(*kmsg.ConsumerGroupDescribeResponseGroup)
				at.AuthorizedOperations = noOperations
				if in.IncludeAuthorizedOperations && at.ErrorCode == 0 {
					at.AuthorizedOperations = b.operations(q, acl.Group, id)
				}
				if !b.allowsAssignedTopics(q, at) {
					*at = kmsg.NewConsumerGroupDescribeResponseGroup()
					at.Group, at.ErrorCode = id, int16(wire.TopicAuthorizationFailed)
					at.ErrorMessage = text("The group is assigned topics that the client is not authorized to describe.")
				}
			},
			func(code wire.Code) {
				*at = kmsg.NewConsumerGroupDescribeResponseGroup()
				at.Group, at.ErrorCode = id, int16(code)
			})

		if !on {
			c.Fail(wire.UnsupportedVersion)
			continue
		}
		if !b.allows(q, acl.Describe, acl.Group, id) {
			c.Fail(wire.GroupAuthorizationFailed)
			continue
		}
		b.Coordinators.AtGroup(id, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.ConsumerDescribe(id, c, out) })
	}
}

// allowsAssignedTopics reports whether the sender may describe every topic in a
// group's assignments, which Kafka requires since 4.0.
func (b *Broker) allowsAssignedTopics(q *Request, g *kmsg.ConsumerGroupDescribeResponseGroup) bool {
	for i := range g.Members {
		m := &g.Members[i]
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			if t.Topic != "" && !b.allows(q, acl.Describe, acl.Topic, t.Topic) {
				return false
			}
		}
	}
	return true
}
