package api

import (
	"slices"
	"strings"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Access declares how an API is authorized. Build one with unrestricted,
// onCluster or needs.
type Access struct {
	// checks lists everything that the API may ask the authorizer. Asking
	// anything else panics, so docs/reference/apis.md cannot omit a check.
	checks []check
	// denied, if set, makes the registry perform the only check before the
	// handler runs. It builds the response to a denied request.
	denied func(kmsg.Request) kmsg.Response
	// exempt says why an API without checks is safe.
	exempt string
}

// check is an operation on a type of resource.
type check struct {
	op       acl.Operation
	resource acl.ResourceType
	note     string // when it applies; empty for always
}

// unrestricted declares an API that every client may use.
func unrestricted(why string) Access { return Access{exempt: why} }

// onCluster declares an API whose handler runs only for principals that may
// perform op on the cluster.
func onCluster[Q kmsg.Request](op acl.Operation, denied func(Q) kmsg.Response) Access {
	a := needs(op, acl.Cluster)
	a.denied = func(in kmsg.Request) kmsg.Response { return denied(in.(Q)) }
	return a
}

// needs declares a check that the handler makes for each resource.
func needs(op acl.Operation, t acl.ResourceType) Access { return Access{}.and(op, t) }

// and declares a further check.
func (a Access) and(op acl.Operation, t acl.ResourceType) Access {
	a.checks = append(a.checks, check{op: op, resource: t})
	return a
}

// note documents when the last check applies.
func (a Access) note(text string) Access {
	a.checks[len(a.checks)-1].note = text
	return a
}

// isClusterAction reports whether the API is one between brokers.
func (a Access) isClusterAction() bool {
	return slices.ContainsFunc(a.checks, func(c check) bool { return c.op == acl.ClusterAction })
}

// String describes the declaration for docs/reference/apis.md. It is empty for the zero
// Access.
func (a Access) String() string {
	if a.exempt != "" {
		return "none (" + a.exempt + ")"
	}
	parts := make([]string, len(a.checks))
	for i, c := range a.checks {
		if parts[i] = c.op.String() + " on " + c.resource.String(); c.note != "" {
			parts[i] += " (" + c.note + ")"
		}
	}
	return strings.Join(parts, "; ")
}

// maxDeniedBody is the largest denied controller request that is decoded. A larger
// one gets only the top-level error.
const maxDeniedBody = 1 << 20

// FromController reports whether key is one of the requests that the controller
// sends to brokers, whose size grows with the cluster.
func FromController(key int16) bool {
	return key == int16(kmsg.LeaderAndISR) || key == int16(kmsg.UpdateMetadata) || key == int16(kmsg.StopReplica)
}

// guard puts the check of onCluster in front of a handler.
func (a Access) guard(handle func(*Broker, *Request)) func(*Broker, *Request) {
	if a.denied == nil {
		return handle
	}
	return func(b *Broker, q *Request) {
		if b.allowsCluster(q, a.checks[0].op) {
			handle(b, q)
		} else if in := kmsg.RequestForKey(q.Key); FromController(q.Key) && len(q.Body) > maxDeniedBody || q.Decode(in) {
			q.Reply(a.denied(in))
		}
	}
}

func (c *Conn) subject() acl.Subject {
	user := c.user()
	return acl.Subject{Principal: user.Principal, Host: c.RemoteHost, Groups: user.Groups}
}

// allows reports whether the sender of q may perform op on a resource, and logs
// a denial. It may be called from any goroutine until q ends.
func (b *Broker) allows(q *Request, op acl.Operation, t acl.ResourceType, name string) bool {
	if b.allowsQuietly(q, op, t, name) {
		return true
	}
	// The clone keeps name from escaping, so callers convert bytes on the stack.
	kept := strings.Clone(name)
	q.noteDenial(op, t, kept)
	b.Authorizer.Denied(authorizer.Denial{
		Subject: q.Conn.subject(), Operation: op, Resource: t, Name: kept, API: Lookup(q.Key).Name,
	}, q.Received)
	return false
}

// allowsQuietly is allows for checks whose failure is not an error: filtering a
// list, or the first of two alternatives.
func (b *Broker) allowsQuietly(q *Request, op acl.Operation, t acl.ResourceType, name string) bool {
	if b.Authorizer == nil || q.Conn.local {
		return true
	}
	a := Lookup(q.Key)
	if !slices.ContainsFunc(a.Access.checks, func(c check) bool { return c.op == op && c.resource == t }) {
		panic("api: " + a.Name + " does not declare " + op.String() + " on " + t.String())
	}
	return b.Authorizer.Policy().Permitted(q.Conn.subject(), t, name).Has(op)
}

// MayBeBroker reports whether a connection may use what is reserved for brokers: under an
// authorizer, only with ClusterAction.
func (b *Broker) MayBeBroker(c *Conn) bool {
	if b.Authorizer == nil {
		return true
	}
	return b.Authorizer.Policy().Permitted(c.subject(), acl.Cluster, acl.ClusterName).Has(acl.ClusterAction)
}

func (b *Broker) allowsCluster(q *Request, op acl.Operation) bool {
	return b.allows(q, op, acl.Cluster, acl.ClusterName)
}

func (b *Broker) allowsClusterQuietly(q *Request, op acl.Operation) bool {
	return b.allowsQuietly(q, op, acl.Cluster, acl.ClusterName)
}

// allowsTopic is allows for a topic name that aliases the request frame.
func (b *Broker) allowsTopic(q *Request, op acl.Operation, name []byte) bool {
	return b.Authorizer == nil || b.allows(q, op, acl.Topic, string(name))
}

// allowsCreating reports whether the sender may create a topic. Create on the
// cluster overrides a Deny on the topic, as in Kafka.
func (b *Broker) allowsCreating(q *Request, topic string) bool {
	return b.allowsClusterQuietly(q, acl.Create) || b.allows(q, acl.Create, acl.Topic, topic)
}

// authorizeConfig checks op on the topic or group, or on the cluster for every other
// kind of config resource.
func (b *Broker) authorizeConfig(q *Request, op acl.Operation, key resourceKey) wire.Code {
	switch {
	case key.kind == topicResource && !b.allows(q, op, acl.Topic, key.name):
		return wire.TopicAuthorizationFailed
	case key.kind == groupResource && !b.allows(q, op, acl.Group, key.name):
		return wire.GroupAuthorizationFailed
	case key.kind != topicResource && key.kind != groupResource && !b.allowsCluster(q, op):
		return wire.ClusterAuthorizationFailed
	}
	return wire.None
}

// noOperations is the value of an authorized-operations field that was not
// requested.
const noOperations = -1 << 31

// operations returns the authorized-operations field of a resource (KIP-430).
func (b *Broker) operations(q *Request, t acl.ResourceType, name string) int32 {
	ops := t.Operations()
	if t == acl.Group && !b.Config.Load().GroupConfigs() { // as in Kafka 3.9
		ops &^= 1<<acl.DescribeConfigs | 1<<acl.AlterConfigs
	}
	if b.Authorizer != nil {
		ops &= b.Authorizer.Policy().Permitted(q.Conn.subject(), t, name)
	}
	return int32(ops)
}

func (b *Broker) clusterOperations(q *Request) int32 {
	if !b.allowsCluster(q, acl.Describe) {
		return 0
	}
	return b.operations(q, acl.Cluster, acl.ClusterName)
}
