package api

import (
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 66, Name: "ListTransactions", Min: 0, Max: 2, MaxFrame: 1 << 20, Expansion: 8,
	Versions: []string{
		"the transactional ids that this broker coordinates, by state or producer id (KIP-664)",
		"duration filter (KIP-994)",
		"pattern of transactional ids (KIP-1152)",
	},
	Access: needs(acl.Describe, acl.TransactionalID).note("filters the list"),
	Handle: handleListTransactions,
})

func handleListTransactions(b *Broker, q *Request) {
	in := new(kmsg.ListTransactionsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrListTransactionsResponse()
	var states []txn.State
	for _, name := range in.StateFilters {
		if s, ok := txn.ParseState(name); ok {
			states = append(states, s)
		} else {
			r.UnknownStateFilters = append(r.UnknownStateFilters, name)
		}
	}

	matches := func(string) bool { return true }
	if in.TransactionalIDPattern != nil && *in.TransactionalIDPattern != "" {
		var err error
		if matches, err = groups.Matcher(*in.TransactionalIDPattern); err != nil {
			r.ErrorCode = int16(wire.InvalidRegularExpression)
			q.Reply(r)
			return
		}
	}

	partitions, loading := b.Transactions.Led()
	if loading {
		r.ErrorCode = int16(wire.CoordinatorLoadInProgress)
	}
	if loading || len(in.StateFilters) > 0 && len(states) == 0 {
		q.Reply(r)
		return
	}

	age := int64(-1)
	if q.Version >= 1 {
		age = in.DurationFilterMillis
	}

	// The shards may respond concurrently. Each fills its own element of found, which is read after the last one.
	found := make([][]kmsg.ListTransactionsResponseTransactionState, len(partitions))
	var failed atomic.Int32 // an error code, if the list is incomplete
	all := gatherOf(q, len(partitions), func() {
		r.ErrorCode = int16(failed.Load())
		for _, some := range found {
			r.TransactionStates = append(r.TransactionStates, some...)
		}
		r.TransactionStates = slices.DeleteFunc(r.TransactionStates, func(s kmsg.ListTransactionsResponseTransactionState) bool {
			return !matches(s.TransactionalID) || !b.allowsQuietly(q, acl.Describe, acl.TransactionalID, s.TransactionalID)
		})
		q.Reply(r)
	})

	for i, partition := range partitions {
		c := all.call(
			func(result any) { found[i] = result.([]kmsg.ListTransactionsResponseTransactionState) },
			func(code wire.Code) {
				if code != wire.NotCoordinator { // then its ids are another broker's now
					failed.Store(int32(code))
				}
			})
		b.Transactions.Do(partition, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			m.List(states, in.ProducerIDFilters, age, c, now, out)
		})
	}
}
