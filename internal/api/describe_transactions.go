package api

import (
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 65, Name: "DescribeTransactions", Min: 0, Max: 0, MaxFrame: 16 << 20, Expansion: 8,
	Versions: []string{"the state of transactional ids (KIP-664)"},
	Access:   needs(acl.Describe, acl.TransactionalID).and(acl.Describe, acl.Topic).note("filters the topics"),
	Handle:   handleDescribeTransactions,
})

func handleDescribeTransactions(b *Broker, q *Request) {
	in := new(kmsg.DescribeTransactionsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrDescribeTransactionsResponse()
	in.TransactionalIDs = limitRepeats(in.TransactionalIDs)
	r.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(in.TransactionalIDs))

	all := gatherOf(q, len(in.TransactionalIDs), func() { q.Reply(r) })
	for i, id := range in.TransactionalIDs {
		at := &r.TransactionStates[i]
		c := all.call(
			func(result any) {
				*at = *result.(*kmsg.DescribeTransactionsResponseTransactionState)
				at.Topics = slices.DeleteFunc(at.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
					return !b.allowsQuietly(q, acl.Describe, acl.Topic, t.Topic)
				})
			},
			func(code wire.Code) {
				*at = kmsg.NewDescribeTransactionsResponseTransactionState()
				at.TransactionalID, at.ErrorCode = id, int16(code)
			})

		if !b.allows(q, acl.Describe, acl.TransactionalID, id) {
			c.Fail(wire.TransactionalIDAuthorizationFailed)
			continue
		}
		b.Coordinators.AtTransaction(id, c, func(m *txn.Machine, _ time.Time, out *coordinator.Effects) { m.Describe(id, c, out) })
	}
}
