package loss

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// index has each partition's latest entry, separately for each consequence of a loss. An entry
// that lacks a consequence then hides no earlier one that has it (invariant 4).
type index struct {
	all          latest
	transactions latest // those that do not spare transactions
	reported     latest // those that are not acknowledged
}

func newIndex() index {
	return index{all: latest{}, transactions: latest{}, reported: latest{}}
}

func (x index) add(entry znode.Loss) {
	x.all.add(entry)
	if !entry.SparesTransactions {
		x.transactions.add(entry)
	}
	if !entry.Acknowledged {
		x.reported.add(entry)
	}
}

type latest map[wire.TopicPartition]znode.Loss

// add keeps the later of two entries. Acknowledging gives a znode a new sequence number, so the
// epoch decides within one topic, and the time between topics of the same name.
func (m latest) add(entry znode.Loss) {
	tp := wire.TopicPartition{Topic: entry.Topic, Partition: entry.Partition}
	old, exists := m[tp]
	superseded := old.LeaderEpoch > entry.LeaderEpoch
	if old.TopicID != entry.TopicID {
		superseded = old.Timestamp > entry.Timestamp
	}
	if !exists || !superseded {
		m[tp] = entry
	}
}

// Transactions is a Ledger without the losses that spare transactions.
type Transactions struct{ ledger *Ledger }

// Transactions returns the losses after which transactions must be reconciled.
func (l *Ledger) Transactions() Transactions { return Transactions{l} }

// Empty reports whether no partition has such a loss. It takes no lock.
func (t Transactions) Empty() bool { return !t.ledger.affectsTransactions.Load() }

// Changed is signaled when the losses have changed. It has one receiver.
func (t Transactions) Changed() <-chan struct{} { return t.ledger.changed }

// Latest returns the latest such loss of a partition, which may be that of a deleted topic.
func (t Transactions) Latest(tp wire.TopicPartition) (znode.Loss, bool) {
	if t.Empty() {
		return znode.Loss{}, false
	}
	t.ledger.mu.RLock()
	defer t.ledger.mu.RUnlock()
	entry, ok := t.ledger.mu.index.transactions[tp]
	return entry, ok
}

// Of is Latest for the topic with this id.
func (t Transactions) Of(tp wire.TopicPartition, id wire.UUID) (znode.Loss, bool) {
	entry, ok := t.Latest(tp)
	return entry, ok && entry.TopicID == id.String()
}

// HasTopic reports whether any partition of a topic has such a loss.
func (t Transactions) HasTopic(topic string) bool {
	t.ledger.mu.RLock()
	defer t.ledger.mu.RUnlock()
	for tp := range t.ledger.mu.index.transactions {
		if tp.Topic == topic {
			return true
		}
	}
	return false
}
