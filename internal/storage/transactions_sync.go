package storage

import (
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

// With log.flush.transactions, a power loss takes no more from a transaction than kill -9 does
// (invariants 31 and 32). An append of a transactional batch raises Log.syncDue, and CommitEnd stays
// behind until an fsync has passed it. A log without transactions never raises it.

// syncsBatch reports whether a batch counts as replicated only once it is fsynced.
func (l *Log) syncsBatch(transactional bool) bool {
	if !l.dir().syncsTransactions {
		return false
	}
	if l.copying { // it is fsynced as a whole before it replaces the original
		return false
	}
	return transactional || l.tp.Topic == topicname.Transactions
}

// syncTransactions returns once the transactional batches below an offset are durable. A plain batch
// that follows one waits too, since the high watermark cannot pass it alone. Concurrent calls share an fsync.
func (l *Log) syncTransactions(below int64) error {
	due := min(l.syncDue.Load(), below)
	if l.flushed.Load() >= due {
		return nil
	}
	return l.flushTo(due)
}

// TransactionsEnd returns a position beyond which the log has no transactional batch. It is durable, so
// it holds after another power loss. It is for a log whose Loss has KeptTransactions.
func (l *Log) TransactionsEnd() wire.TransactionsEnd {
	end := wire.TransactionsEnd{Epoch: -1, Offset: l.FlushedOffset()}
	if end.Offset > l.StartOffset() {
		end.Epoch = l.EpochForOffset(end.Offset - 1)
	}
	return end
}

// Reaches reports whether the log has all records below another replica's TransactionsEnd.
func (l *Log) Reaches(end wire.TransactionsEnd) bool {
	own, err := l.LogEnd()
	if err != nil || own.Offset < end.Offset {
		return false
	}
	if end.Epoch < 0 || end.Offset <= l.StartOffset() { // no record is left to compare
		return true
	}
	return l.EpochForOffset(end.Offset-1) == end.Epoch
}
