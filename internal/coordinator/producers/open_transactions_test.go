package producers

import (
	"testing"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
)

// A producer whose transaction the coordinator before opened must not be told
// that it has none, only because this one has not taken over yet.
func TestPartitionIsUnsettledUntilAllTransactionsAreAnnounced(t *testing.T) {
	var o OpenTransactions
	p, at := coordinator.Producer{ID: 7, Epoch: 1}, wire.TopicPartition{Topic: "t"}
	if _, known := o.Verify(p, at); known || o.Settled(3) {
		t.Error("before anything was told")
	}
	o.Perform(3, txn.Opened{Producer: p, Partitions: []wire.TopicPartition{at}})
	if code, known := o.Verify(p, at); !known || code != wire.None || o.Settled(3) {
		t.Errorf("after one announcement: code = %v, known = %t, settled = %t; want NONE, true and false", code, known, o.Settled(3))
	}
	o.Perform(3, txn.AllAnnounced{})
	if !o.Settled(3) || o.Settled(4) {
		t.Error("all were told of")
	}
	o.Unloaded(3)
	if _, known := o.Verify(p, at); known || o.Settled(3) {
		t.Errorf("after unloading: known = %t, settled = %t; want neither", known, o.Settled(3))
	}
}
