package api

import (
	"slices"
	"strings"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/routing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 88, Name: "StreamsGroupHeartbeat", Min: 0, Max: 1, MaxFrame: 4 << 20, Expansion: 32,
	Versions: []string{
		"membership of a streams group, with server-side assignment of tasks (KIP-1071); advertised only if streams groups are enabled",
		"a 64-bit acceptable recovery lag, and the status for missing client tags; a topology description (KIP-1331) is never asked for",
	},
	Access: needs(acl.Read, acl.Group).
		and(acl.Describe, acl.Topic).note("those of the topology").
		and(acl.Create, acl.Topic).note("missing internal topics").
		and(acl.Create, acl.Cluster).note("alternative"),
	Handle: handleStreamsGroupHeartbeat,
})

// isStreamsAPI reports whether an API is served only while streams groups are enabled.
func isStreamsAPI(key int16) bool {
	return key == int16(kmsg.StreamsGroupHeartbeat) || key == int16(kmsg.StreamsGroupDescribe)
}

func handleStreamsGroupHeartbeat(b *Broker, q *Request) {
	in := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	if !q.Decode(in) {
		return
	}
	if rejected := b.checkStreamsHeartbeat(q, in); rejected != nil {
		q.Reply(groups.StreamsHeartbeatError(rejected.Code, rejected.Message))
		return
	}

	fail := func(code wire.Code) {
		q.Reply(groups.StreamsHeartbeatError(routing.TimeoutAs(code, wire.CoordinatorNotAvailable), ""))
	}
	partition, ok := b.Coordinators.GroupPartition(in.Group)
	if !ok {
		fail(wire.NotCoordinator)
		return
	}
	if !b.Metadata.HasPartitions() { // the group's topics may seem to be missing, which would revoke all tasks
		fail(wire.CoordinatorLoadInProgress)
		return
	}

	clientID, host := q.ClientID, clientHost(q)
	c := b.groupCaller(q, in.Group, func(r any) { b.replyToStreamsMember(q, r.(*groups.StreamsResult)) }, fail)
	b.Groups.DoOrKeepAlive(partition, c,
		func(m *groups.Machine, now time.Time, out *coordinator.Effects) {
			m.StreamsHeartbeat(in, clientID, host, c, now, out)
		},
		func(m *groups.Machine, now time.Time, out *coordinator.Effects) bool {
			return m.KeepStreamsAlive(in, c, now, out)
		})
}

// checkStreamsHeartbeat returns why a request may not reach the coordinator, or nil.
func (b *Broker) checkStreamsHeartbeat(q *Request, in *kmsg.StreamsGroupHeartbeatRequest) *Error {
	if rejected := b.streamsProtocol(in.MemberEpoch == 0); rejected != nil {
		return rejected
	}
	if !b.allowsConsumer(q, in.Group) {
		return reject(wire.GroupAuthorizationFailed, "")
	}
	if in.Topology == nil {
		return nil
	}
	topics := groups.TopologyTopics(in.Topology)
	those := func(match func(string) bool) []string {
		return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !match(name) })
	}
	if names := those(topicname.IsInternal); len(names) > 0 {
		return reject(wire.StreamsInvalidTopology,
			"Use of Kafka internal topics "+strings.Join(names, ",")+" in a Kafka Streams topology is prohibited.")
	}
	if names := those(func(name string) bool { return topicname.WhyInvalid(name) != "" }); len(names) > 0 {
		return reject(wire.StreamsInvalidTopology, "Topic names "+strings.Join(names, ",")+" are not valid topic names.")
	}
	for _, name := range topics {
		if !b.allows(q, acl.Describe, acl.Topic, name) {
			return reject(wire.TopicAuthorizationFailed, "")
		}
	}
	return nil
}

// streamsProtocol is consumerProtocol for streams groups. No member may join while a broker is up
// that could become its coordinator without serving it.
func (b *Broker) streamsProtocol(joins bool) *Error {
	if !b.Config.Load().Streams() {
		return reject(wire.UnsupportedVersion, "")
	}
	if joins && b.Peers.AnyLacksAPI(int16(kmsg.StreamsGroupHeartbeat)) {
		return reject(wire.UnsupportedVersion,
			"Streams groups need every broker to be Barnabas, with streams in group.coordinator.rebalance.protocols.")
	}
	// A broker that has not identified itself may merely be unreachable, and UNSUPPORTED_VERSION
	// would end the application.
	if !b.Peers.AllBarnabas() {
		return reject(wire.CoordinatorNotAvailable, "")
	}
	return nil
}
