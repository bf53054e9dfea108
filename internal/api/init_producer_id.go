package api

import (
	"context"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 22, Name: "InitProducerId", Min: 0, Max: 5, MaxFrame: 64 << 10, Expansion: 8,
	Versions: []string{
		"a producer id for idempotence (KIP-98)",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"the producer's current id and epoch, to bump the epoch (KIP-360)",
		"PRODUCER_FENCED (KIP-588)",
		"TRANSACTION_ABORTABLE (KIP-890)",
	},
	Access: needs(acl.Write, acl.TransactionalID).note("transactional producers").
		and(acl.IdempotentWrite, acl.Cluster).note("other producers").
		and(acl.Write, acl.Topic).note("on any topic, instead of IdempotentWrite"),
	Audit:  auditedIf(fencesProducer, auditInitProducerID),
	Handle: handleInitProducerID,
})

// handleInitProducerID assigns ids to idempotent producers itself; transactional ones
// get theirs from their coordinator.
func handleInitProducerID(b *Broker, q *Request) {
	var in kmsg.InitProducerIDRequest
	in.Default()
	if !q.Decode(&in) {
		return
	}

	fail := func(c wire.Code) {
		r := kmsg.NewPtrInitProducerIDResponse()
		r.ErrorCode, r.ProducerID, r.ProducerEpoch = int16(c), -1, -1
		q.Reply(r)
	}

	if code := b.authorizeProducer(q, in.TransactionalID); code != wire.None {
		fail(code)
		return
	}
	if (in.ProducerID == -1) != (in.ProducerEpoch == -1) {
		fail(wire.InvalidRequest)
		return
	}

	if in.TransactionalID != nil {
		max := b.Config.Load().Int32("transaction.max.timeout.ms")
		switch {
		case *in.TransactionalID == "":
			fail(wire.InvalidRequest)
		case in.TransactionTimeoutMillis <= 0 || in.TransactionTimeoutMillis > max:
			fail(wire.InvalidTransactionTimeout)
		default:
			b.initTransactional(q, &in)
		}
		return
	}

	succeed := func(id int64) {
		r := kmsg.NewPtrInitProducerIDResponse()
		r.ProducerID, r.ProducerEpoch = id, 0
		q.Reply(r)
	}
	if id, ok, _ := b.ProducerIDs.Next(); ok {
		succeed(id)
		return
	}

	b.background(q, func(ctx context.Context) {
		id, err := b.ProducerIDs.Wait(ctx)
		if err != nil {
			fail(wire.CoordinatorLoadInProgress) // retriable, as in Kafka
			return
		}
		succeed(id)
	})
}

func (b *Broker) authorizeProducer(q *Request, transactionalID *string) wire.Code {
	switch {
	case transactionalID != nil:
		if !b.allows(q, acl.Write, acl.TransactionalID, *transactionalID) {
			return wire.TransactionalIDAuthorizationFailed
		}
	case b.Authorizer == nil || b.Authorizer.Policy().PermitsAny(q.Conn.subject(), acl.Write, acl.Topic):
	case !b.allowsCluster(q, acl.IdempotentWrite):
		return wire.ClusterAuthorizationFailed
	}
	return wire.None
}

// initTransactional asks a transactional id's coordinator.
func (b *Broker) initTransactional(q *Request, in *kmsg.InitProducerIDRequest) {
	reply := func(a txn.Initialized) {
		r := kmsg.NewPtrInitProducerIDResponse()
		r.ErrorCode, r.ProducerID, r.ProducerEpoch = transactionCode(a.Code, q.Version >= 4), a.ID, a.Epoch
		q.Reply(r)
	}
	fail := func(code wire.Code) {
		reply(txn.Initialized{Code: code, ID: -1, Epoch: -1})
	}
	b.withProducerID(q, reply, fail, *in.TransactionalID, func(m *txn.Machine, fresh int64, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
		m.Init(txn.Init{
			TransactionalID: *in.TransactionalID, Timeout: in.TransactionTimeoutMillis,
			Known: coordinator.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch}, Fresh: fresh,
		}, c, now, out)
	})
}
