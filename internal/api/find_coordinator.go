package api

import (
	"context"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 10, Name: "FindCoordinator", Min: 0, Max: 6, MaxFrame: 1 << 20, Expansion: 16,
	Versions: []string{
		"the coordinator of a group (then called ConsumerMetadata)",
		"transactional ids; throttle time and error message",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"many keys in one request (KIP-699)",
		"TRANSACTION_ABORTABLE (KIP-890)",
		"share groups (KIP-932)",
	},
	Access: needs(acl.Describe, acl.Group).
		and(acl.Describe, acl.TransactionalID).
		and(acl.ClusterAction, acl.Cluster).note("share coordinators"),
	Handle: handleFindCoordinator,
})

// The kinds of coordinators (FindCoordinatorRequest.CoordinatorType).
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
	shareCoordinator       = 2
)

// coordinatorResult is the location of a key's coordinator.
type coordinatorResult struct {
	code    wire.Code
	message string
	id      int32
	host    string
	port    int32
}

func noCoordinator(c wire.Code, message string) coordinatorResult {
	return coordinatorResult{code: c, message: message, id: -1, port: -1}
}

// handleFindCoordinator creates the coordinator's topic on first use, and returns
// COORDINATOR_NOT_AVAILABLE until the partition has a leader.
func handleFindCoordinator(b *Broker, q *Request) {
	var in kmsg.FindCoordinatorRequest
	in.Default()
	if !q.Decode(&in) {
		return
	}
	keys := in.CoordinatorKeys
	if q.Version < 4 {
		keys = []string{in.CoordinatorKey}
	}
	var results []coordinatorResult
	create := false
	for _, key := range keys {
		a, missing := b.findCoordinator(q, in.CoordinatorType, key)
		results = append(results, a)
		create = create || missing
	}
	if !create {
		replyCoordinators(q, keys, results)
		return
	}
	b.background(q, func(ctx context.Context) {
		name := [...]string{groupCoordinator: topicname.Offsets, transactionCoordinator: topicname.Transactions, shareCoordinator: topicname.ShareState}[in.CoordinatorType]
		b.Creator.CreateAutomatically(ctx, []string{name})
		replyCoordinators(q, keys, results)
	})
}

// findCoordinator returns the result for one key, and whether the coordinator's topic
// must be created.
func (b *Broker) findCoordinator(q *Request, kind int8, key string) (a coordinatorResult, missing bool) {
	name := topicname.Offsets
	switch kind {
	case groupCoordinator:
		if !b.allows(q, acl.Describe, acl.Group, key) {
			return noCoordinator(wire.GroupAuthorizationFailed, ""), false
		}
	case transactionCoordinator:
		if !b.allows(q, acl.Describe, acl.TransactionalID, key) {
			return noCoordinator(wire.TransactionalIDAuthorizationFailed, ""), false
		}
		name = topicname.Transactions
	case shareCoordinator:
		if q.Version < 6 {
			return noCoordinator(wire.InvalidRequest, ""), false
		}
		if !b.allowsCluster(q, acl.ClusterAction) {
			return noCoordinator(wire.ClusterAuthorizationFailed, ""), false
		}
		if b.shareProtocol(false) != wire.None {
			return noCoordinator(wire.CoordinatorNotAvailable, ""), false
		}
		if !isShareKey(key) {
			return noCoordinator(wire.InvalidRequest, ""), false
		}
		name = topicname.ShareState
	default:
		return noCoordinator(wire.InvalidRequest, explain(wire.InvalidRequest)), false
	}

	topic := b.Metadata.Topic(name)
	if topic == nil {
		return noCoordinator(wire.CoordinatorNotAvailable, ""), true
	}
	p := topic.Partition(b.Coordinators.PartitionOf(topic, key))
	if p == nil || p.Leader < 0 {
		return noCoordinator(wire.CoordinatorNotAvailable, ""), false
	}
	e := b.Metadata.Cluster().Endpoint(p.Leader, q.Conn.Listener)
	if e == nil {
		return noCoordinator(wire.CoordinatorNotAvailable, ""), false
	}
	return coordinatorResult{id: p.Leader, host: e.Host, port: e.Port}, false
}

func replyCoordinators(q *Request, keys []string, results []coordinatorResult) {
	r := kmsg.NewPtrFindCoordinatorResponse()
	for i, a := range results {
		message := a.message
		if q.Version < 4 {
			if message == "" {
				message = explain(a.code) // including "NONE", as in Kafka
			}
			r.ErrorCode, r.ErrorMessage, r.NodeID, r.Host, r.Port = int16(a.code), &message, a.id, a.host, a.port
			break
		}
		r.Coordinators = append(r.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
			Key: keys[i], ErrorCode: int16(a.code), ErrorMessage: &message, NodeID: a.id, Host: a.host, Port: a.port,
		})
	}
	q.Reply(r)
}
