package api

import (
	"context"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/routing"
)

// Transactions runs the transactional ids of this broker.
type Transactions = coordinator.Runtime[*txn.Machine]

// withProducerID runs decide, which responds with a txn.Initialized, on a transactional
// id's coordinator, and once more with a fresh producer id if it needs one. Either reply
// or fail is called, and must end the request.
func (b *Broker) withProducerID(q *Request, reply func(txn.Initialized), fail func(wire.Code), id string,
	decide func(m *txn.Machine, fresh int64, c coordinator.Caller, now time.Time, out *coordinator.Effects)) {
	ask := func(fresh int64, then func(txn.Initialized)) {
		c := laterCall(q, func(result any) { then(result.(txn.Initialized)) }, fail)
		b.Coordinators.AtTransaction(id, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) { decide(m, fresh, c, now, out) })
	}

	ask(-1, func(a txn.Initialized) {
		if !a.NeedsID {
			reply(a)
			return
		}

		if id, ok, _ := b.ProducerIDs.Next(); ok {
			ask(id, reply)
			return
		}

		ok := b.Tasks.Go(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
			defer cancel()
			id, err := b.ProducerIDs.Wait(ctx)
			if err != nil {
				fail(wire.CoordinatorLoadInProgress) // retriable
				return
			}
			ask(id, reply)
		})
		if !ok {
			q.Fail(ErrClosing)
		}
	})
}

// laterCall returns a callback that runs on the connection's writing goroutine.
func laterCall(q *Request, respond func(response any), fail func(code wire.Code)) *routing.Callback {
	return &routing.Callback{
		OnResponse: func(r any) { q.Later(func(*Request) { respond(r) }) },
		OnFailure:  func(code wire.Code) { q.Later(func(*Request) { fail(code) }) },
	}
}

// transactionCode adapts a coordinator's code for the producer
// (TransactionStateManager.appendTransactionToLog). known is whether the producer
// knows PRODUCER_FENCED.
func transactionCode(code wire.Code, known bool) int16 {
	if code == wire.ProducerFenced && !known {
		code = wire.InvalidProducerEpoch
	}
	return int16(routing.TimeoutAs(code, wire.CoordinatorNotAvailable))
}
