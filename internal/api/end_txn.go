package api

import (
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 26, Name: "EndTxn", Min: 0, Max: 5, MaxFrame: 64 << 10, Expansion: 4,
	Versions: []string{
		"commits or aborts a transaction (KIP-98)",
		"throttling starts after the response (KIP-219)",
		"PRODUCER_FENCED (KIP-588)",
		"flexible encoding",
		"TRANSACTION_ABORTABLE (KIP-890)",
		"bumps the producer's epoch (KIP-890)",
	},
	Access: needs(acl.Write, acl.TransactionalID),
	Handle: handleEndTxn,
})

// handleEndTxn responds once the decision is stored; the markers follow.
func handleEndTxn(b *Broker, q *Request) {
	in := new(kmsg.EndTxnRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	reply := func(a txn.Initialized) {
		r := kmsg.NewPtrEndTxnResponse()
		r.ErrorCode, r.ProducerID, r.ProducerEpoch = transactionCode(a.Code, q.Version >= 2), a.ID, a.Epoch
		q.Reply(r)
	}
	onlyCode := func(code wire.Code) {
		reply(txn.Initialized{Code: code, ID: -1, Epoch: -1})
	}

	if !b.allows(q, acl.Write, acl.TransactionalID, in.TransactionalID) {
		onlyCode(wire.TransactionalIDAuthorizationFailed)
		return
	}

	producer := coordinator.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch}
	if q.Version >= 5 {
		levels := b.Features.Load()
		finalized := levels.Transactions >= 2 || levels.Changes > 0 // producers outlast a downgrade
		b.withProducerID(q, reply, onlyCode, in.TransactionalID, func(m *txn.Machine, fresh int64, c coordinator.Caller, now time.Time, out *coordinator.Effects) {
			m.EndAndBump(txn.End{TransactionalID: in.TransactionalID, Producer: producer, Commit: in.Commit, Fresh: fresh, Finalized: finalized}, c, now, out)
		})
		return
	}

	c := laterCall(q, func(result any) { onlyCode(result.(wire.Code)) }, onlyCode)
	b.Coordinators.AtTransaction(in.TransactionalID, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
		m.EndTxn(in.TransactionalID, producer, in.Commit, c, now, out)
	})
}
