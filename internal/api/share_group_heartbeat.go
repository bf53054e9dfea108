package api

import (
	"context"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/routing"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 76, Name: "ShareGroupHeartbeat", Min: 1, Max: 1, MaxFrame: 1 << 20, Expansion: 16,
	Versions: []string{"membership of share groups (KIP-932); like all share APIs, advertised only if they are enabled"},
	Access:   needs(acl.Read, acl.Group).and(acl.Describe, acl.Topic).note("subscribed topics"),
	Handle:   handleShareGroupHeartbeat,
})

func handleShareGroupHeartbeat(b *Broker, q *Request) {
	in := kmsg.NewPtrShareGroupHeartbeatRequest()
	if !q.Decode(in) {
		return
	}

	fail := func(code wire.Code) {
		q.Reply(groups.ShareHeartbeatError(routing.TimeoutAs(code, wire.CoordinatorNotAvailable), ""))
	}
	if code := b.shareProtocol(in.MemberEpoch == 0); code != wire.None {
		fail(code)
		return
	}

	if !b.allowsConsumer(q, in.GroupID) {
		fail(wire.GroupAuthorizationFailed)
		return
	}
	for _, topic := range in.SubscribedTopicNames {
		if !b.allows(q, acl.Describe, acl.Topic, topic) {
			fail(wire.TopicAuthorizationFailed)
			return
		}
	}

	if in.MemberEpoch == 0 {
		b.joinShareGroup(q, *in, fail)
		return
	}

	clientID, host := q.ClientID, clientHost(q)
	b.askGroup(q, in.GroupID,
		func(r any) { q.Reply(r.(*kmsg.ShareGroupHeartbeatResponse)) }, fail,
		func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.ShareHeartbeat(in, clientID, host, c, now, out)
		})
}

// shareJoinWait bounds how long a join waits for the initialization of its partitions.
const shareJoinWait = 500 * time.Millisecond

// joinShareGroup sends a new member's first heartbeats for it while they are due at short
// intervals, because franz-go waits at least a second between two.
func (b *Broker) joinShareGroup(q *Request, in kmsg.ShareGroupHeartbeatRequest, fail func(wire.Code)) {
	clientID, host := q.ClientID, clientHost(q)
	heartbeat := func(epoch int32) func(context.Context) (any, wire.Code) {
		r := in
		r.MemberEpoch = epoch
		return routing.Start(func(c coordinator.Caller) {
			b.Coordinators.AtGroup(r.GroupID, c, func(m *groups.Machine, now time.Time, out *coordinator.Effects) {
				m.ShareHeartbeat(&r, clientID, host, c, now, out)
			})
		})
	}

	outcome := heartbeat(0) // in the order of the connection's requests
	b.backgroundWait(q, func(_, ctx context.Context) {
		for {
			result, code := outcome(ctx)
			if code != wire.None {
				fail(code)
				return
			}

			r := result.(*kmsg.ShareGroupHeartbeatResponse)
			interval := time.Duration(r.HeartbeatIntervalMillis) * time.Millisecond
			if r.ErrorCode != 0 || len(r.Assignment.TopicPartitions) > 0 || time.Since(q.Received)+interval >= shareJoinWait {
				q.Reply(r)
				return
			}

			if !pacing.Sleep(ctx, interval) {
				q.Reply(r)
				return
			}
			outcome = heartbeat(r.MemberEpoch)
		}
	})
}
