package producers

import (
	"slices"
	"sync"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
)

// OpenTransactions are the producers that this broker coordinates, by producer
// id: which partitions the records of their transactions may be written to. The
// zero value is ready.
type OpenTransactions struct {
	byProducer sync.Map // int64 to *openTransaction
	complete   sync.Map // the partitions of __transaction_state, int32, whose transactions are all here
}

type openTransaction struct {
	epoch      int16
	partitions []wire.TopicPartition
	state      int32 // the partition of __transaction_state
}

// Perform applies a command of the transaction coordinator.
func (o *OpenTransactions) Perform(statePartition int32, command any) {
	switch c := command.(type) {
	case txn.Opened:
		o.byProducer.Store(c.ID, &openTransaction{c.Epoch, c.Partitions, statePartition})
	case txn.Closed:
		o.byProducer.Store(c.ID, &openTransaction{c.Epoch, nil, statePartition})
	case txn.Forgotten:
		o.byProducer.Delete(c.Producer)
	case txn.AllAnnounced:
		o.complete.Store(statePartition, true)
	}
}

// Unloaded forgets the transactions of a partition of __transaction_state.
func (o *OpenTransactions) Unloaded(statePartition int32) {
	o.complete.Delete(statePartition)
	o.byProducer.Range(func(id, t any) bool {
		if t.(*openTransaction).state == statePartition {
			o.byProducer.Delete(id)
		}
		return true
	})
}

// Settled reports whether all transactions of a partition of __transaction_state
// are known here: not while it is loaded, nor while what was loaded waits to be
// committed.
func (o *OpenTransactions) Settled(statePartition int32) bool {
	_, ok := o.complete.Load(statePartition)
	return ok
}

// Verify checks a transactional write. The code is TRANSACTION_ABORTABLE if the
// transaction does not include the partition, and INVALID_PRODUCER_EPOCH if the
// producer is fenced. known is false if this broker does not coordinate the producer.
func (o *OpenTransactions) Verify(p coordinator.Producer, at wire.TopicPartition) (code wire.Code, known bool) {
	v, ok := o.byProducer.Load(p.ID)
	if !ok {
		return wire.TransactionAbortable, false
	}
	switch t := v.(*openTransaction); {
	case t.epoch != p.Epoch:
		return wire.InvalidProducerEpoch, true
	case slices.Contains(t.partitions, at):
		return wire.None, true
	default:
		return wire.TransactionAbortable, true
	}
}
