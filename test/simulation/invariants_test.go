package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
)

var (
	offsetsPartition      = wire.TopicPartition{Topic: "__consumer_offsets"}
	transactionsPartition = wire.TopicPartition{Topic: "__transaction_state"}
)

// owedLocked returns the messages that a partition must hold, unless retention
// or compaction has removed them.
func (l *ledger) owedLocked(p partitionID) []placement {
	a := l.accountLocked(p)
	owed := slices.DeleteFunc(slices.Collect(maps.Keys(a.promised)), func(at placement) bool {
		if at.id == 0 {
			return true
		}
		m := l.messages[at.id-1]
		return a.mayHaveDeleted(at.offset, m) || a.excused(at) && !l.isDurable(m.txn)
	})
	slices.SortFunc(owed, func(a, b placement) int { return cmp.Compare(a.offset, b.offset) })
	return owed
}

// checkLogStart checks that retention has deleted nothing early.
func (w *world) checkLogStart(p partitionID, broker int32, start int64) {
	l := w.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if start <= 0 || l.accountLocked(p).rolledBack {
		return
	}
	for _, at := range l.owedLocked(p) {
		if m := l.messages[at.id-1]; at.offset < start && p.Topic != compactedTopic && !l.expiredLocked(m) {
			w.history.violate(retention, "%v starts at offset %d on broker %d, but %v at offset %d has not expired", p, start, broker, m, at.offset)
			return
		}
	}
}

// view is a partition as one replica stores it, or as its leader serves it.
type view struct {
	partitionID
	source  string
	log     entries
	visible entries // to read_committed
	start   int64   // the leader's log start offset, in a replica's view
}

func (v view) String() string { return fmt.Sprintf("%v %s", v.partitionID, v.source) }

// audit checks the final state. It holds ledger.mu, and the clients have ended.
type audit struct {
	*ledger
	*history
	tree *tree
}

func (a audit) damaged(tp wire.TopicPartition) bool { return a.accountLocked(a.tree.id(tp)).damaged() }

// atomic reports whether transactions and tombstones still bind a partition: not
// once a marker, a tombstone or the coordinator's state may be gone for good.
func (a audit) atomic(tp wire.TopicPartition) bool {
	return !a.damaged(tp) && !a.damaged(transactionsPartition)
}

// keepsTransactions reports whether a partition must show each transaction's outcome to read_committed.
// Fsynced transactions outlast a loss of plain records.
func (a audit) keepsTransactions(tp wire.TopicPartition) bool {
	return a.atomic(tp) || a.durableTransactions
}

func (a audit) checkView(v view) {
	a.checkOrder(v)
	a.checkDurability(v)
	if a.keepsTransactions(v.TopicPartition) {
		a.checkVisibility(v)
	}
	if a.atomic(v.TopicPartition) {
		a.checkTombstones(v)
	}
}

// checkOrder checks that each message is there once, in its producer's order. As in Kafka, a
// retry is a new record once retention has deleted the first: a replica that has copied the log
// since then knows nothing of its producer.
func (a audit) checkOrder(v view) {
	last := map[*session]int{}
	for _, e := range v.log {
		if e.id == 0 {
			continue
		}
		m := a.messages[e.id-1]
		if m.to != v.TopicPartition || !m.only.IsZero() && m.only != v.topicID {
			a.violate(ordering, "%v has %v of another or a deleted topic at offset %d", v, m, e.offset)
		}
		if e.offset < v.start && (a.expiredLocked(m) || a.accountLocked(v.partitionID).mayHaveDeleted(e.offset, m)) {
			continue
		}
		if m.id <= last[m.session] && (m.id == last[m.session] || !a.damaged(m.to)) {
			a.violate(ordering, "%v has %v at offset %d after message %d", v, m, e.offset, last[m.session])
		}
		last[m.session] = m.id
	}
}

func (a audit) checkDurability(v view) {
	for _, at := range a.owedLocked(v.partitionID) {
		m := a.messages[at.id-1]
		switch e, ok := v.log.at(at.offset); {
		case ok && e.id == m.id, a.expiredLocked(m):
		case v.Topic == compactedTopic && (!ok || a.damaged(m.to)) && a.compactable(v, m, at.offset):
		case ok:
			a.violate(durability, "%v has lost %v: offset %d holds %+v", v, m, at.offset, e)
			return
		default:
			a.violate(durability, "%v has lost %v at offset %d", v, m, at.offset)
			return
		}
	}
}

// compactable reports whether the cleaner may have removed m.
func (a audit) compactable(v view, m *message, offset int64) bool {
	atomic := a.atomic(m.to)
	if m.tombstone || m.outcome() != committed || m.txn != nil && !atomic {
		return true
	}
	if a.inDoubt(v.partitionID, placement{offset, m.id}) {
		return true
	}
	return slices.ContainsFunc(v.visible, func(e entry) bool { return e.offset > offset && a.messages[e.id-1].key == m.key }) ||
		slices.ContainsFunc(a.messages, func(next *message) bool { // a successor that is gone itself
			return next.to == m.to && next.key == m.key && next != m && (next.offset < 0 || next.offset > offset || a.damaged(m.to) && next.id > m.id) &&
				(next.tombstone || a.damaged(m.to)) && (next.outcome() != aborted || !atomic)
		})
}

// checkVisibility checks that read_committed follows each transaction's outcome.
func (a audit) checkVisibility(v view) {
	for _, e := range v.log {
		if e.id == 0 {
			continue
		}
		m := a.messages[e.id-1]
		_, visible := v.visible.at(e.offset)
		if !visible && a.inDoubt(v.partitionID, placement{e.offset, e.id}) {
			continue
		}
		if m.outcome() == uncertain { // the first view decides, and all others must agree
			m.txn.outcome = map[bool]outcome{true: committed, false: aborted}[visible]
		}
		if visible != (m.outcome() == committed) {
			a.violate(atomicity, "%v: %v at offset %d is visible: %t, but committed: %t", v, m, e.offset, visible, !visible)
			return
		}
	}
}

// checkTombstones checks that no deleted key has come back.
func (a audit) checkTombstones(v view) {
	latest := map[string]entry{}
	for _, e := range v.visible {
		if e.id == 0 {
			a.violate(ordering, "%v: offset %d holds a record that no producer sent", v, e.offset)
			return
		}
		latest[a.messages[e.id-1].key] = e
	}
	for _, at := range a.owedLocked(v.partitionID) {
		if a.inDoubt(v.partitionID, at) {
			continue
		}
		m := a.messages[at.id-1]
		if e, ok := latest[m.key]; ok && m.tombstone && m.outcome() == committed && e.offset < at.offset && !a.messages[e.id-1].tombstone {
			a.violate(compaction, "%v: key %s was deleted at offset %d, but has the value of offset %d", v, m.key, at.offset, e.offset)
			return
		}
	}
}

// checkAgreement compares a replica with what the leader serves.
func (a audit) checkAgreement(leader, replica view) {
	complete := topicConfigs[leader.Topic]["retention.ms"] == "-1" // others are cleaned at each replica's own pace
	for _, e := range leader.log {
		// A leader that was down may have missed a deletion that the replica has applied.
		deleted := leader.Topic == purgedTopic && e.id > 0 && a.accountLocked(leader.partitionID).mayHaveDeleted(e.offset, a.messages[e.id-1])
		if other, ok := replica.log.at(e.offset); ok && other != e || !ok && complete && !deleted {
			a.violate(agreement, "%v has %+v, but the leader has %+v", replica, other, e)
			return
		}
	}
}

// checkOffset checks that a group's offset is not older than an acknowledged one.
func (a audit) checkOffset(of groupPartition, value int64) {
	commits := a.commits[of]
	mayBeLost := a.damaged(offsetsPartition) || commits[0].txn != nil && !a.atomic(offsetsPartition)
	if mayBeLost && !a.isDurable(commits[0].txn) {
		return
	}
	if value >= int64(len(commits)) || value >= 0 && commits[value].txn != nil && commits[value].txn.outcome == aborted {
		a.violate(atomicity, "%v has offset %d, which was never committed", of, value)
		return
	}
	for _, c := range commits {
		if c.inDoubt {
			continue
		}
		binding := !c.acked.IsZero() && (c.txn == nil || c.txn.outcome == committed)
		if binding && (value < 0 || !commits[value].acked.IsZero() && commits[value].acked.Before(c.sent)) {
			a.violate(durability, "%v has offset %d, but %d was committed later", of, value, c.value)
			return
		}
	}
}
