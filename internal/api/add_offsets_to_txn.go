package api

import (
	"context"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/service/transactions"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 25, Name: "AddOffsetsToTxn", Min: 0, Max: 4, MaxFrame: 1 << 20, Expansion: 4,
	Versions: []string{
		"adds a group's offsets to a transaction (KIP-98)",
		"throttling starts after the response (KIP-219)",
		"PRODUCER_FENCED (KIP-588)",
		"flexible encoding",
		"TRANSACTION_ABORTABLE (KIP-890)",
	},
	Access: needs(acl.Write, acl.TransactionalID).and(acl.Read, acl.Group),
	Handle: handleAddOffsetsToTxn,
})

func handleAddOffsetsToTxn(b *Broker, q *Request) {
	in := new(kmsg.AddOffsetsToTxnRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	reply := func(code wire.Code) {
		r := kmsg.NewPtrAddOffsetsToTxnResponse()
		r.ErrorCode = transactionCode(code, q.Version >= 2)
		q.Reply(r)
	}

	if !b.allows(q, acl.Write, acl.TransactionalID, in.TransactionalID) {
		reply(wire.TransactionalIDAuthorizationFailed)
		return
	}
	if !b.allows(q, acl.Read, acl.Group, in.Group) {
		reply(wire.GroupAuthorizationFailed)
		return
	}

	partition, ok := b.Coordinators.GroupPartition(in.Group)
	if !ok {
		// A producer looks up the group's coordinator only after this request, so nothing else may create the topic.
		b.background(q, func(ctx context.Context) {
			b.Creator.CreateAutomatically(ctx, []string{topicname.Offsets})
			reply(wire.CoordinatorNotAvailable)
		})
		return
	}

	c := laterCall(q, func(result any) { reply(result.(wire.Code)) }, reply)
	b.Coordinators.AtTransaction(in.TransactionalID, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
		m.Add(in.TransactionalID, coordinator.Producer{ID: in.ProducerID, Epoch: in.ProducerEpoch},
			[]wire.TopicPartition{{Topic: topicname.Offsets, Partition: partition}}, transactions.ClientAddWait, c, now, out)
	})
}
