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
	Key: 68, Name: "ConsumerGroupHeartbeat", Min: 0, Max: 1, MaxFrame: 16 << 20, Expansion: 16,
	Versions: []string{
		"group membership with server-side assignment (KIP-848)",
		"client-generated member ids (KIP-1082); RE2 regex subscriptions; advertised only if the consumer protocol is enabled",
	},
	Access: needs(acl.Read, acl.Group).and(acl.Describe, acl.Topic).note("subscribed topics, and filters regex matches"),
	Handle: handleConsumerGroupHeartbeat,
})

func handleConsumerGroupHeartbeat(b *Broker, q *Request) {
	in := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	if !q.Decode(in) {
		return
	}
	fail := func(code wire.Code) {
		q.Reply(groups.ConsumerHeartbeatError(late(code, wire.CoordinatorNotAvailable), ""))
	}
	if code := b.consumerProtocol(in.MemberEpoch == 0); code != wire.None {
		fail(code)
		return
	}
	if !b.allows(q, acl.Read, acl.Group, in.Group) {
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
	b.askGroup(q, in.Group,
		func(r any) { q.Reply(r.(*kmsg.ConsumerGroupHeartbeatResponse)) }, fail,
		func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.ConsumerHeartbeat(in, clientID, host, view, c, now, out)
		})
}

// topicView limits regex subscriptions to the topics that the sender may describe.
func (b *Broker) topicView(q *Request) groups.TopicView {
	if b.Authorizer == nil {
		return groups.TopicView{}
	}
	policy, subject := b.Authorizer.Policy(), q.Conn.subject()
	return groups.TopicView{Version: policy.Version(), Hidden: func(topic string) bool {
		return !policy.Permitted(subject, acl.Topic, topic).Has(acl.Describe)
	}}
}

// strangersPatience is how long another broker may take to say that it is
// Barnabas before members are told that there is no such protocol.
const strangersPatience = 10 * time.Second

// consumerProtocol tells whether the protocol of KIP-848 is on: without the
// setting it is answered as Kafka does with ZooKeeper
// (KafkaApis.isConsumerGroupProtocolEnabled). Its records make Kafka's
// coordinators forget groups or stop loading them: so every broker must be
// Barnabas, or soon turn out to be.
func (b *Broker) consumerProtocol(joins bool) wire.Code {
	switch {
	case !b.Config.Load().Consumers():
		return wire.UnsupportedVersion
	case b.AllOurs():
		b.strangersSince.Store(0)
		return wire.None
	}
	now := b.Now().UnixMilli()
	b.strangersSince.CompareAndSwap(0, now)
	if joins && now-b.strangersSince.Load() > strangersPatience.Milliseconds() {
		return wire.UnsupportedVersion
	}
	return wire.CoordinatorNotAvailable // a member asks again
}
