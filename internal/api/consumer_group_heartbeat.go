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
	Key: 68, Name: "ConsumerGroupHeartbeat", Min: 0, Max: 1, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{
		"group membership with server-side assignment (KIP-848)",
		"client-generated member ids (KIP-1082); RE2 regex subscriptions; advertised only if the consumer protocol is enabled",
	},
	Access: needs(acl.Read, acl.Group).and(acl.Describe, acl.Topic).note("subscribed topics, and filters regex matches"),
	Handle: handleConsumerGroupHeartbeat,
})

// handleConsumerGroupHeartbeat authorizes the group and each topic that the request subscribes to
// by name, and passes the heartbeat to the group's coordinator, which responds.
func handleConsumerGroupHeartbeat(b *Broker, q *Request) {
	in := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	if !q.Decode(in) {
		return
	}

	fail := func(code wire.Code) {
		q.Reply(groups.ConsumerHeartbeatError(routing.TimeoutAs(code, wire.CoordinatorNotAvailable), ""))
	}
	if code := b.consumerProtocol(in.MemberEpoch == 0); code != wire.None {
		fail(code)
		return
	}

	if !b.allowsConsumer(q, in.Group) {
		fail(wire.GroupAuthorizationFailed)
		return
	}
	for _, topic := range in.SubscribedTopicNames {
		if !b.allows(q, acl.Describe, acl.Topic, topic) {
			fail(wire.TopicAuthorizationFailed)
			return
		}
	}

	clientID, host, view := q.ClientID, clientHost(q), b.topicView(q)
	partition, ok := b.Coordinators.GroupPartition(in.Group)
	if !ok {
		fail(wire.NotCoordinator)
		return
	}

	c := b.groupCaller(q, in.Group, func(r any) { q.Reply(r.(*kmsg.ConsumerGroupHeartbeatResponse)) }, fail)
	// While the coordinator waits for the disk, a heartbeat that reports no change still extends the
	// session, so that a stalled log does not expire the member.
	b.Groups.DoOrKeepAlive(partition, c,
		func(m *groups.Machine, now time.Time, out *coordinator.Effects) {
			m.ConsumerHeartbeat(in, clientID, host, view, c, now, out)
		},
		func(m *groups.Machine, now time.Time, out *coordinator.Effects) bool {
			return m.KeepAlive(in, c, now, out)
		})
}

// topicView limits regex subscriptions to the topics that the sender may describe.
func (b *Broker) topicView(q *Request) groups.TopicView {
	if b.Authorizer == nil {
		return groups.TopicView{}
	}
	policy, subject := b.Authorizer.Policy(), q.Conn.subject()
	return groups.TopicView{Version: policy.Version(), Groups: subject.Groups.Hash(), Hidden: func(topic string) bool {
		return !policy.Permitted(subject, acl.Topic, topic).Has(acl.Describe)
	}}
}

// kafkaGrace is how long joining members retry beside a Kafka broker, which may be the last
// one that is being replaced, before they get UNSUPPORTED_VERSION.
const kafkaGrace = 10 * time.Second

// consumerProtocol returns NONE if the protocol of KIP-848 is available. If it is
// disabled, the error is Kafka's in ZooKeeper mode
// (KafkaApis.isConsumerGroupProtocolEnabled). Its records make Kafka's coordinators
// drop groups or stop loading them, so every broker must be Barnabas.
func (b *Broker) consumerProtocol(joins bool) wire.Code {
	if !b.Config.Load().Consumers() {
		return wire.UnsupportedVersion
	}
	return b.onlyBarnabas(joins)
}

// onlyBarnabas returns NONE if every live broker is Barnabas.
func (b *Broker) onlyBarnabas(joins bool) wire.Code {
	if b.Peers.AllBarnabas() {
		b.mixedSince.Store(0)
		return wire.None
	}
	// A broker that has not identified itself may merely be unreachable, and UNSUPPORTED_VERSION
	// would end the application.
	if !b.Peers.AnyRunsKafka() {
		b.mixedSince.Store(0)
		return wire.CoordinatorNotAvailable
	}
	now := b.Now().UnixMilli()
	b.mixedSince.CompareAndSwap(0, now)
	if joins && now-b.mixedSince.Load() > kafkaGrace.Milliseconds() {
		return wire.UnsupportedVersion
	}
	return wire.CoordinatorNotAvailable // the member retries
}
