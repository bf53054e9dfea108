package txn

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Describe handles one id of a DescribeTransactions request. The response is a
// *kmsg.DescribeTransactionsResponseTransactionState.
func (m *Machine) Describe(id string, from coordinator.Caller, out *coordinator.Effects) {
	r := kmsg.NewDescribeTransactionsResponseTransactionState()
	r.TransactionalID = id
	t := m.ids[id]
	switch {
	case id == "":
		r.ErrorCode = int16(wire.InvalidRequest)
	case t == nil:
		r.ErrorCode = int16(wire.TransactionalIDNotFound)
	default:
		r.State, r.TimeoutMillis, r.StartTimestamp = t.state.String(), t.timeout, t.start
		r.ProducerID, r.ProducerEpoch = t.producer, t.epoch
		for _, p := range t.partitions {
			if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != p.Topic {
				r.Topics = append(r.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic})
			}
			last := &r.Topics[len(r.Topics)-1]
			last.Partitions = append(last.Partitions, p.Partition)
		}
	}
	out.Reply(from, &r)
}

// List handles a ListTransactions request for the ids of this machine, filtered by
// state, producer and the transaction's minimum age in ms (-1 for any). The response
// is a []kmsg.ListTransactionsResponseTransactionState.
func (m *Machine) List(states []State, producers []int64, age int64, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	var all []kmsg.ListTransactionsResponseTransactionState
	for _, id := range slices.Sorted(maps.Keys(m.ids)) {
		t := m.ids[id]
		switch {
		case len(states) > 0 && !slices.Contains(states, t.state), len(producers) > 0 && !slices.Contains(producers, t.producer):
			continue
		case age >= 0 && (t.start < 0 || now.UnixMilli()-t.start <= age):
			continue
		}
		all = append(all, kmsg.ListTransactionsResponseTransactionState{TransactionalID: id, ProducerID: t.producer, TransactionState: t.state.String()})
	}
	out.Reply(from, all)
}

// ParseState returns the state with this name.
func ParseState(name string) (State, bool) {
	i := slices.Index(stateNames[:], name)
	return State(i), i >= 0
}

// AbortIn aborts the open transactions that have a partition of the topics, as their timeout would.
func (m *Machine) AbortIn(topics []string, reason string, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	inTopics := func(p wire.TopicPartition) bool { return slices.Contains(topics, p.Topic) }
	for _, id := range slices.Sorted(maps.Keys(m.ids)) {
		t := m.ids[id]
		if t.state == Ongoing && slices.ContainsFunc(t.partitions, inTopics) {
			m.fence(t, reason, now, out)
		}
	}
	out.Reply(from, wire.None)
}

// abortIfTakenOver precedes a commit, which must not succeed without its records. AbortIn comes too
// late for a coordinator that was unavailable at the takeover.
func (m *Machine) abortIfTakenOver(t *transaction, now time.Time, out *coordinator.Effects) wire.Code {
	if m.c.TakenOver == nil || t.state != Ongoing {
		return wire.None
	}
	if !slices.ContainsFunc(t.partitions, func(p wire.TopicPartition) bool { return m.c.TakenOver(p.Topic) }) {
		return wire.None
	}
	m.fence(t, "a link has taken over one of its topics", now, out)
	return wire.ProducerFenced
}
