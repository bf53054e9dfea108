package txn

import (
	"math"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// End is an EndTxn request of transactions v2 (KIP-890). Its response is an Initialized
// with the producer id and epoch of the next transaction.
type End struct {
	TransactionalID string
	coordinator.Producer
	Commit bool
	Fresh  int64 // as in Init
	// Finalized is whether transaction.version is 2, or may have been. If not, the request
	// is served with records that Kafka 2.8 can read, where possible.
	Finalized bool
}

// EndAndBump decides a transaction and bumps the producer's epoch. The markers have the
// new epoch, so that leaders reject late records. A request with the epoch before is a
// retry. An abort without a transaction also bumps the epoch: the producer cannot know
// whether a failed Produce has begun one.
func (m *Machine) EndAndBump(r End, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	reject := func(code wire.Code) {
		out.Reply(from, Initialized{Code: code, ID: noProducer, Epoch: noEpoch})
	}

	// The sender's transaction has already ended under a bumped epoch: either the response was
	// lost, or the coordinator aborted it. check would fence the sender for its old epoch. Instead
	// it learns its next epoch, if it asks for the same outcome and the markers are written.
	if t := m.ids[r.TransactionalID]; t != nil && t.ended(r.Producer) {
		switch committed := t.state == PrepareCommit || t.state == CompleteCommit; {
		case committed != r.Commit:
			reject(wire.InvalidTxnState)
		case t.decided():
			reject(wire.ConcurrentTransactions)
		case t.epoch > lastUsableEpoch && r.Fresh < 0:
			out.ReplyNow(from, Initialized{NeedsID: true})
		case t.epoch > lastUsableEpoch:
			// A timeout took the last epoch, which no client may use, so the producer gets a new id.
			s := t.stored
			s.producer, s.epoch, s.rotated, s.other, s.update = r.Fresh, 0, true, s.producer, now.UnixMilli()
			m.write(t, s, out)
			out.Reply(from, Initialized{ID: r.Fresh})
		default:
			out.Reply(from, Initialized{ID: t.producer, Epoch: t.epoch})
		}
		return
	}

	// If a link has taken over one of the transaction's topics, a commit could succeed without its
	// records. The transaction is aborted instead, and its producer is fenced.
	t, code := m.check(r.TransactionalID, r.Producer)
	if code == wire.None && r.Commit {
		code = m.abortIfTakenOver(t, now, out)
	}

	switch {
	case code != wire.None:
		reject(code)
	case t.decided():
		// The previous transaction is not complete yet (invariant 3).
		reject(wire.ConcurrentTransactions)
	case t.epoch == math.MaxInt16: // no client is given this epoch
		reject(wire.ProducerFenced)
	case t.state != Ongoing && r.Commit:
		reject(wire.InvalidTxnState)
	case t.epoch == lastUsableEpoch && r.Fresh < 0:
		// The markers will take the last epoch, so the next transaction needs a new producer id.
		out.ReplyNow(from, Initialized{NeedsID: true})
	case m.mustWait(r.TransactionalID, r.Commit):
		// The request is handled again when the lease ends (invariant 6).
		m.deferEndAndBump(r, from, out)
	default:
		out.Reply(from, Initialized{Producer: m.bump(t, r, now, out)})
	}
}

// bump decides a transaction under the next epoch, and returns what its producer uses next.
func (m *Machine) bump(t *transaction, r End, now time.Time, out *coordinator.Effects) coordinator.Producer {
	s := t.stored
	if s.state != Ongoing {
		s.start, s.partitions = now.UnixMilli(), nil
	}
	t.lastEpoch = s.epoch
	s.epoch++
	s.bumped, s.rotated, s.other = r.Finalized, false, 0
	next := coordinator.Producer{ID: s.producer, Epoch: s.epoch}
	if s.epoch > lastUsableEpoch {
		s.rotated, s.other, next = true, r.Fresh, coordinator.Producer{ID: r.Fresh}
	}
	to := PrepareAbort
	if r.Commit {
		to = PrepareCommit
	}
	m.decide(t, s, to, now, out)
	return next
}

// ended reports whether the last transaction was p's, and ending it bumped p's epoch.
func (t *transaction) ended(p coordinator.Producer) bool {
	switch {
	case t.state == Empty || t.state == Ongoing:
		return false
	case t.rotated && !t.decided():
		return p == coordinator.Producer{ID: t.other, Epoch: lastUsableEpoch}
	case !t.bumped && !t.rotated && t.lastEpoch != p.Epoch:
		return false // it ended under transactions v1, perhaps as a successor's
	}
	return p.ID == t.producer && int(p.Epoch)+1 == int(t.epoch)
}

// awaits reports whether p takes effect when the markers of the transaction are written.
func (t *transaction) awaits(p coordinator.Producer) bool {
	return t.rotated && t.decided() && p == coordinator.Producer{ID: t.other}
}
