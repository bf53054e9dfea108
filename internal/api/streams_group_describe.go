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
	Key: 89, Name: "StreamsGroupDescribe", Min: 0, Max: 1, MaxFrame: 1 << 20, Expansion: 64,
	Versions: []string{
		"describes streams groups (KIP-1071); advertised only if they are enabled",
		"the assignor's name (KIP-1357); a topology description (KIP-1331) is never stored",
	},
	Access: needs(acl.Describe, acl.Group).and(acl.Describe, acl.Topic).note("those of the topology"),
	Handle: handleStreamsGroupDescribe,
})

// descriptionNotStored is the status of a topology description in a Kafka without the plugin for them.
const descriptionNotStored = 1

// handleStreamsGroupDescribe asks the coordinator of each group for its description, and responds
// once all have returned. A topology reveals topic names, so a group is denied as a whole if the
// client may not describe the topics that it uses.
func handleStreamsGroupDescribe(b *Broker, q *Request) {
	in := kmsg.NewPtrStreamsGroupDescribeRequest()
	if !q.Decode(in) {
		return
	}

	ids := limitRepeats(in.Groups)
	r := kmsg.NewPtrStreamsGroupDescribeResponse()
	r.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(ids))

	all := gatherOf(q, len(ids), func() { q.Reply(r) })
	for i, id := range ids {
		at := &r.Groups[i]
		fail := func(code wire.Code) {
			*at = kmsg.NewStreamsGroupDescribeResponseGroup()
			at.Group = id
			at.ErrorCode = int16(code)
		}
		c := all.call(func(result any) {
			*at = *result.(*kmsg.StreamsGroupDescribeResponseGroup)
			if at.ErrorCode != 0 {
				return
			}
			if !b.allowsTopology(q, at.Topology) {
				fail(wire.TopicAuthorizationFailed)
				at.ErrorMessage = text("The described group uses topics that the client is not authorized to describe.")
				return
			}
			if in.IncludeAuthorizedOperations {
				at.AuthorizedOperations = b.operations(q, acl.Group, id)
			}
			if in.IncludeTopologyDescription {
				at.TopologyDescriptionStatus = descriptionNotStored
			}
		}, fail)

		switch {
		case !b.Config.Load().Streams():
			c.Fail(wire.UnsupportedVersion)
		case !b.allows(q, acl.Describe, acl.Group, id):
			c.Fail(wire.GroupAuthorizationFailed)
		default:
			b.Coordinators.AtGroup(id, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) { m.StreamsDescribe(id, c, out) })
		}
	}
}

// allowsTopology reports whether the sender may describe every topic of a topology.
func (b *Broker) allowsTopology(q *Request, t *kmsg.StreamsGroupDescribeResponseGroupTopology) bool {
	for _, sub := range t.Subtopologies {
		names := slices.Concat(sub.SourceTopics, sub.RepartitionSinkTopics)
		for _, info := range slices.Concat(sub.RepartitionSourceTopics, sub.StateChangelogTopics) {
			names = append(names, info.Topic)
		}
		if slices.ContainsFunc(names, func(name string) bool { return !b.allows(q, acl.Describe, acl.Topic, name) }) {
			return false
		}
	}
	return true
}
