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
	Key: 26, Name: "EndTxn", Min: 0, Max: 4, MaxFrame: 64 << 10, Expansion: 4,
	Versions: []string{
		"commits or aborts a transaction (KIP-98)",
		"throttling starts after the response (KIP-219)",
		"PRODUCER_FENCED (KIP-588)",
		"flexible encoding",
		"TRANSACTION_ABORTABLE (KIP-890)",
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
	reply := func(code wire.Code) {
		r := kmsg.NewPtrEndTxnResponse()
		r.ErrorCode = transactionCode(code, q.Version >= 2)
		q.Reply(r)
	}
	if !b.allows(q, acl.Write, acl.TransactionalID, in.TransactionalID) {
		reply(wire.TransactionalIDAuthorizationFailed)
		return
	}
	c := laterCall(q, func(result any) { reply(result.(wire.Code)) }, reply)
	b.atTransaction(in.TransactionalID, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
		m.EndTxn(in.TransactionalID, coordinator.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch}, in.Commit, c, now, out)
	})
}
