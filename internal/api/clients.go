package api

import (
	"regexp"
	"strings"
	"sync"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file holds what the handlers add to the table of clients.

// brokerClientID matches the client ids that brokers use with each other.
var brokerClientID = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d+|broker-\d+-[a-z0-9-]+|barnabas-balancer|` + wire.ProbeClientID + `)$`)
})

// LooksLikeBroker reports whether a connection has a broker's client id and rights. Whoever has
// those rights can choose such an id, so the result must not grant anything.
func (b *Broker) LooksLikeBroker(c *Conn, clientID string) bool {
	return brokerClientID().MatchString(clientID) && b.MayBeBroker(c)
}

// allowsConsumer checks Read on a group for a join, heartbeat or commit, and notes who uses the group.
func (b *Broker) allowsConsumer(q *Request, group string) bool {
	if !b.allows(q, acl.Read, acl.Group, group) {
		return false
	}
	q.Client.UseGroup(group, q.Received)
	return true
}

// allowsCommit is allowsConsumer, except that it does not take a tool that resets offsets for a consumer.
func (b *Broker) allowsCommit(q *Request, in *kmsg.OffsetCommitRequest) bool {
	isTool := strings.HasPrefix(q.ClientID, "adminclient-") || q.ClientID == "barnabas-ui"
	if isTool && hasNoMember(b, q, in) {
		return b.allows(q, acl.Read, acl.Group, in.Group)
	}
	return b.allowsConsumer(q, in.Group)
}

func (q *Request) noteDenial(op acl.Operation, t acl.ResourceType, name string) {
	kind := command.Resource(strings.ToLower(t.String()))
	if t == acl.TransactionalID {
		kind = command.TransactionalID
	}
	q.Client.Deny(op.String(), kind, name, q.Received)
}

// noteRejection counts a partition's records, unless producers recover from the error by themselves.
func (q *Request) noteRejection(code wire.Code, topic, records []byte) {
	isOfSequence := code == wire.OutOfOrderSequenceNumber || code == wire.DuplicateSequenceNumber || code == wire.UnknownProducerID
	isRetriable := kerr.IsRetriable(kerr.ErrorForCode(int16(code))) && code != wire.CorruptMessage
	if isOfSequence || isRetriable {
		return
	}

	// The header of a rejected batch may be wrong.
	count := 1
	if b := record.Batch(records); len(b) >= record.BatchHeaderSize && b.Magic() >= 2 {
		count = min(max(int(b.Count()), 1), len(b))
	}
	q.Client.Reject(int64(count), code.String(), string(topic), q.Received)
}
