package txn

import (
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// Init is an InitProducerId request. Its response is an Initialized.
type Init struct {
	TransactionalID string
	Timeout         int32 // ms; the caller has checked it
	// Known is the producer's current id and epoch (KIP-360); ID is -1 for none.
	Known coordinator.Producer
	// Fresh is an unused producer id, or -1. If one is needed, the response has NeedsID.
	Fresh int64
}

// Initialized is the response to Init.
type Initialized struct {
	Code wire.Code
	coordinator.Producer
	NeedsID bool // ask again with a fresh producer id
}

// Init assigns a producer id and epoch to a transactional id, and fences all earlier
// ones (TransactionCoordinator.handleInitProducerId). It aborts an open transaction first, and
// the client retries until that is complete. A producer that names its current id and epoch
// gets the next epoch only if no successor has fenced it.
//
// r.Fresh is an unused producer id, or -1. If Init needs one and has none, it changes nothing and
// responds with NeedsID, so that the caller asks again with one.
func (m *Machine) Init(r Init, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	t := m.ids[r.TransactionalID]
	if t == nil {
		t = &transaction{id: r.TransactionalID, lastEpoch: noEpoch, lastProducer: noProducer}
		t.producer, t.epoch, t.start = r.Fresh, noEpoch, -1
		if r.Fresh < 0 {
			out.ReplyNow(from, Initialized{NeedsID: true})
			return
		}
	}

	reject := func(code wire.Code) {
		out.Reply(from, Initialized{Code: code, ID: noProducer, Epoch: noEpoch})
	}

	// Once a producer id is retired, the sender counts as a new producer: the records that could
	// confirm its id and epoch may be lost.
	known := r.Known.ID >= 0 && !t.retired()

	// A sender that names another producer id is fenced (invariant 1), with three exceptions:
	//   - The transactional id is new here, so there is nothing to compare with.
	//   - The sender names the next id, which takes effect when the markers are written.
	//   - The sender names the previous id at its last epoch, so it may have missed the new one.
	if known && t.epoch != noEpoch && r.Known.ID != t.producer && !t.awaits(r.Known) && !(r.Known.ID == t.lastProducer && r.Known.Epoch >= lastUsableEpoch) {
		reject(wire.ProducerFenced)
		return
	}

	s := stored{producer: t.producer, timeout: r.Timeout, state: Empty, update: now.UnixMilli(), start: -1}
	lastEpoch, lastProducer := int16(noEpoch), t.lastProducer
	switch {
	case t.decided():
		// A new record would replace the decision, which a later coordinator needs in order to
		// send the markers again (invariant 2).
		reject(wire.ConcurrentTransactions)
		return
	case t.state == Ongoing: // the client retries and gets the next epoch
		m.fence(t, "producer fenced by InitProducerId", now, out)
		reject(wire.ConcurrentTransactions)
		return
	case t.epoch >= lastUsableEpoch && (!known || r.Known.Epoch == t.epoch), t.epoch > lastUsableEpoch && r.Known.Epoch == t.lastEpoch:
		// The epochs are exhausted, so the producer gets a new id. In the second condition, the end of
		// the sender's transaction took the last epoch, and the sender still has the one before.
		if r.Fresh < 0 {
			out.ReplyNow(from, Initialized{NeedsID: true})
			return
		}
		s.producer, s.epoch, lastProducer = r.Fresh, 0, t.producer
		if known {
			lastEpoch = r.Known.Epoch
		}
	case !known:
		// lastEpoch stays unset, so that the fenced producer cannot pass for a retry.
		s.epoch = t.epoch + 1
	case t.epoch == noEpoch || r.Known.Epoch == t.epoch:
		s.epoch, lastEpoch = t.epoch+1, t.epoch
	case r.Known.Epoch == t.lastEpoch: // a retry: the response was lost
		s.epoch, lastEpoch = t.epoch, t.lastEpoch
	default:
		reject(wire.ProducerFenced)
		return
	}

	// The record keeps the replaced epoch, so that the next coordinator also recognizes a retry
	// (invariant 4). That takes tags, which Kafka 2.8 cannot read, so only transactions v2 allow it.
	t.lastEpoch, t.lastProducer = lastEpoch, lastProducer
	if lastEpoch != noEpoch && m.usesV2() {
		s.renewed = true
		s.renewedFrom = lastEpoch
		s.rotated = lastEpoch > s.epoch
		s.other = lastProducer
	}

	m.ids[t.id] = t
	m.write(t, s, out)
	out.Reply(from, Initialized{ID: s.producer, Epoch: s.epoch})
}

// check validates the sender of a request.
func (m *Machine) check(id string, p coordinator.Producer) (*transaction, wire.Code) {
	t := m.ids[id]
	switch {
	case id == "":
		return nil, wire.InvalidRequest
	case t != nil && t.awaits(p):
	case t == nil || t.producer != p.ID || t.retired():
		return nil, wire.InvalidProducerIDMapping
	case t.epoch != p.Epoch:
		return nil, wire.ProducerFenced
	}
	return t, wire.None
}

// Add adds partitions to a producer's transaction, beginning one if necessary
// (TransactionCoordinator.handleAddPartitionsToTransaction). It waits for the previous
// transaction's markers, or else fails with CONCURRENT_TRANSACTIONS. The response is a
// wire.Code.
func (m *Machine) Add(id string, p coordinator.Producer, partitions []wire.TopicPartition, wait time.Duration, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	t, code := m.check(id, p)
	switch {
	case code != wire.None:
		out.Reply(from, code)
	case t.decided():
		t.waiting = append(t.waiting, waitingAdd{p, partitions, from, now.Add(wait)})
		out.Set(waitOf(id), t.firstDeadline())
	default:
		m.add(t, t.stored, partitions, from, now, out)
	}
}

// waitingAdd is an Add that waits for the end of the transaction before.
type waitingAdd struct {
	coordinator.Producer
	partitions []wire.TopicPartition
	from       coordinator.Caller
	deadline   time.Time
}

// add is Add for a transaction whose state will be s. It returns what that
// becomes.
func (m *Machine) add(t *transaction, s stored, partitions []wire.TopicPartition, from coordinator.Caller, now time.Time, out *coordinator.Effects) stored {
	if s.state == Ongoing {
		all := merged(s.partitions, partitions)
		if len(all) == len(s.partitions) {
			out.Reply(from, wire.None)
			return s
		}
		s.partitions = all
	} else {
		s.start, s.partitions = now.UnixMilli(), merged(nil, partitions)
		s.bumped, s.rotated, s.other = false, false, 0
		out.Set(abortOf(t.id), now.Add(time.Duration(s.timeout)*time.Millisecond))
	}
	s.state, s.update = Ongoing, now.UnixMilli()
	m.write(t, s, out)
	out.Reply(from, wire.None)
	return s
}

// giveUp fails the Adds that have waited too long. Another broker's waits briefly and is repeated, but
// the failure of a client's costs its producer a backoff, so each has its own deadline.
func (t *transaction) giveUp(timer coordinator.Timer, now time.Time, out *coordinator.Effects) {
	var rest []waitingAdd
	for _, w := range t.waiting {
		if w.deadline.After(now) {
			rest = append(rest, w)
			continue
		}
		out.Reply(w.from, wire.ConcurrentTransactions)
	}
	t.waiting = rest
	if len(rest) > 0 {
		out.Set(timer, t.firstDeadline())
	}
}

// firstDeadline requires a waiting Add.
func (t *transaction) firstDeadline() time.Time {
	return slices.MinFunc(t.waiting, func(a, b waitingAdd) int { return a.deadline.Compare(b.deadline) }).deadline
}

// merged returns a new list of the partitions of both, in order.
func merged(a, b []wire.TopicPartition) []wire.TopicPartition {
	all := append(slices.Clone(a), b...)
	slices.SortFunc(all, comparePartitions)
	return slices.Compact(all)
}

// Verify reports for each partition whether a producer's transaction includes it
// (handleVerifyPartitionsInTransaction). The response is a []wire.Code.
func (m *Machine) Verify(id string, p coordinator.Producer, partitions []wire.TopicPartition, from coordinator.Caller, out *coordinator.Effects) {
	t, code := m.check(id, p)
	if code == wire.None && t.decided() {
		code = wire.ConcurrentTransactions
	}
	codes := make([]wire.Code, len(partitions))
	for i, partition := range partitions {
		codes[i] = code
		if code == wire.None && (t.state != Ongoing || !slices.Contains(t.partitions, partition)) {
			codes[i] = wire.TransactionAbortable
		}
	}
	out.Reply(from, codes)
}

// EndTxn decides a producer's transaction. The response, a wire.Code, is sent once
// that is stored, and the markers follow (TransactionCoordinator.endTransaction).
func (m *Machine) EndTxn(id string, p coordinator.Producer, commit bool, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	t, code := m.check(id, p)
	if code == wire.None && commit {
		code = m.abortIfTakenOver(t, now, out)
	}
	if code != wire.None {
		out.Reply(from, code)
		return
	}
	prepared, complete := PrepareAbort, CompleteAbort
	if commit {
		prepared, complete = PrepareCommit, CompleteCommit
	}
	switch t.state {
	case Ongoing:
		if m.mustWait(id, commit) {
			m.deferEndTxn(id, p, from, out)
			return
		}
		m.decide(t, t.stored, prepared, now, out)
	case prepared:
		code = wire.ConcurrentTransactions // a later retry reaches the next case
	case complete: // a retry
	default:
		code = wire.InvalidTxnState
	}
	out.Reply(from, code)
}

// Complete records that all markers of a transaction are written, and then serves the Adds
// that waited to begin the next one (invariant 3). The response is a wire.Code.
func (m *Machine) Complete(id string, p coordinator.Producer, from coordinator.Caller, now time.Time, out *coordinator.Effects) {
	t, code := m.check(id, p)
	if code != wire.None {
		out.Reply(from, code)
		return
	}

	s := t.stored
	switch s.state {
	case PrepareCommit:
		s.state = CompleteCommit
		m.commitCompleted(id, out) // a lease may be waiting for this commit's markers
	case PrepareAbort:
		s.state = CompleteAbort
	default:
		out.Reply(from, wire.InvalidTxnState)
		return
	}
	s.partitions, s.update = nil, now.UnixMilli()

	// The markers needed the transaction's own producer id. Only now can the next id replace an
	// exhausted one, or the id be retired after a possible loss (invariant 7).
	if s.rotated {
		s.producer, s.epoch, s.other = s.other, 0, s.producer
	}
	if t.retiring {
		t.retiring = false
		s = s.asRetired()
	}

	m.write(t, s, out)
	out.Reply(from, wire.None)
	if len(t.waiting) == 0 {
		return
	}

	out.Stop(waitOf(id))
	waiting := t.waiting
	t.waiting = nil
	for _, w := range waiting {
		// The producer may have been retired since its Add was checked.
		if w.Producer != (coordinator.Producer{ID: s.producer, Epoch: s.epoch}) {
			out.Reply(w.from, wire.ProducerFenced)
			continue
		}

		// t changes only when this event's records are replayed. Each Add therefore builds on s,
		// or its record would drop the partitions of the Add before it.
		s = m.add(t, s, w.partitions, w.from, now, out)
	}
}
