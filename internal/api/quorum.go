package api

import (
	"context"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Quorum is the handlers' view of the voters (*voters.Service).
type Quorum interface {
	Respond(context.Context, kmsg.Request) kmsg.Response
}

// aboutQuorum reports whether an API is listed only with process.roles. Tools tell a
// cluster on Apache ZooKeeper by the absence of these.
func aboutQuorum(key int16) bool {
	return key == int16(kmsg.DescribeQuorum) || key == int16(kmsg.AddRaftVoter) || key == int16(kmsg.RemoveRaftVoter) ||
		key == int16(kmsg.UnregisterBroker)
}

func denyQuorum(in kmsg.Request) kmsg.Response {
	return voters.Reject(in, wire.ClusterAuthorizationFailed, explain(wire.ClusterAuthorizationFailed))
}

func handleQuorum(b *Broker, q *Request) {
	in := kmsg.RequestForKey(q.Key)
	switch {
	case !q.Decode(in):
	case b.Quorum == nil:
		q.Reply(voters.Reject(in, wire.UnsupportedVersion, "this broker has no quorum of voters: process.roles is not set"))
	default:
		b.background(q, func(ctx context.Context) { q.Reply(b.Quorum.Respond(ctx, in)) })
	}
}
