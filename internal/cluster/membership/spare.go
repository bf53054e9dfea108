package membership

import (
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/zk/znode"
)

// This file decides whether a possible loss spares transactions (invariant 14). A replica that was
// complete and has kept them writes into the state znode how far they reach. The controller passes
// that on, and the replica that it elects compares its own log with it. Kafka
// drops the key, and transactions are then reconciled as after any other loss.

// transactionsEnd returns znode.PartitionState.TransactionsEnd for a fence that leaves a partition
// without a leader. wasComplete is whether the state lists this replica as in sync or eligible.
func (r *rejoin) transactionsEnd(rep assignment, s znode.PartitionState, wasComplete bool) *wire.TransactionsEnd {
	known := s.TransactionsEnd
	if slices.Contains(s.Unverified, r.id) {
		return known // an earlier startup has judged the log, and may have found more than a reboot
	}
	if !wasComplete && !slices.Contains(s.FormerISR, r.id) {
		return known
	}
	log, exists := r.logs.Log(rep.TopicPartition)
	if !exists || !r.newLoss(rep).KeptTransactions {
		return known
	}
	// Each such position covers all that was acknowledged. The lowest asks the least of the next leader.
	own := log.TransactionsEnd()
	if known != nil && known.Offset <= own.Offset {
		return known
	}
	return &own
}

// sparesTransactions decides for the fence that leaves no replica complete. If there is an election,
// electedSparesTransactions has the last word.
func (r *rejoin) sparesTransactions(f fence) bool {
	if !f.replicated {
		return f.loss.KeptTransactions
	}
	end := f.state.TransactionsEnd
	if end == nil {
		return false
	}
	if r.o.Config.EmbeddedKeeper() {
		return true
	}
	// A Kafka controller would elect this replica as if it were complete.
	log, exists := r.logs.Log(f.TopicPartition)
	return exists && log.Reaches(*end)
}

// electedSparesTransactions decides for a replica that is elected without being complete.
func electedSparesTransactions(log *storage.Log, e replica.IncompleteLeader) bool {
	if e.TransactionsEnd == nil {
		return false
	}
	if log.Reaches(*e.TransactionsEnd) {
		return true
	}
	// The other replica may have ended in uncommitted batches of a leader that was just replaced.
	// The later epoch began with all that was committed.
	if e.Unclean || e.TransactionsEnd.Epoch < 0 {
		return false
	}
	own, err := log.LogEnd()
	return err == nil && own.Epoch > e.TransactionsEnd.Epoch
}
