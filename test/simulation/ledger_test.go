package simulation

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/internal/protocol/wire"
)

// message is a record that a client has tried to produce.
type message struct {
	id        int
	to        wire.TopicPartition
	key       string
	tombstone bool
	timestamp time.Time
	session   *session     // its ids grow in the order of sending
	txn       *transaction // nil outside transactions

	// Guarded by ledger.mu.
	offset int64     // as acknowledged; -1 until then
	only   wire.UUID // set if it cannot have reached another topic of the same name
}

func (m *message) String() string { return fmt.Sprintf("message %d (key %s)", m.id, m.key) }

type outcome int

const (
	aborted   outcome = iota // no commit was requested
	uncertain                // a commit was requested, but not acknowledged
	committed
)

type transaction struct {
	producer int64
	messages []*message
	outcome  outcome
}

// outcome treats a message outside a transaction as committed.
func (m *message) outcome() outcome {
	if m.txn == nil {
		return committed
	}
	return m.txn.outcome
}

// placement is a message at an offset.
type placement struct {
	offset int64
	id     int
}

// account is what the cluster has promised about one partition.
type account struct {
	// promised was acknowledged to a producer or served to a consumer.
	promised map[placement]bool
	// destroyed lost its last copy to a fault.
	destroyed map[placement]bool
	// After a rollback that cannot be detected, setAside is as good as readable.
	rolledBack bool
	setAside   map[placement]bool
	// onlyRemote is set once faults have left records only in the remote store. A leader with a
	// shorter log may set those aside.
	onlyRemote bool
	// inDoubt belongs to a transaction that was open when a possible loss was reported.
	inDoubt   map[placement]bool
	deletions []*deletion
}

// damaged reports whether faults may have removed committed entries.
func (a *account) damaged() bool {
	return len(a.destroyed) > 0 || a.rolledBack || a.onlyRemote && len(a.setAside) > 0
}

func (a *account) excused(p placement) bool {
	return a.destroyed[p] || (a.rolledBack || a.onlyRemote) && a.setAside[p]
}

// policy is a topic's stored retention during some time.
type policy struct {
	retention time.Duration // negative: unlimited
	replaced  time.Time     // zero while it is stored
}

// offsetCommit is an attempt to commit a group's offset, whose value is unique.
type offsetCommit struct {
	value       int64
	sent, acked time.Time
	txn         *transaction
	inDoubt     bool // as in account; guarded by ledger.mu
}

type groupPartition struct {
	group     string
	partition int32 // of eventsTopic
}

// ledger records what clients sent and were told, and what faults destroyed.
// Transactions and offset commits belong to their clients until those have ended.
type ledger struct {
	// durableTransactions says that no fault of the seed excuses harm to a transaction. It is set before the brokers start.
	durableTransactions bool
	// durableRecords says the same of all records and committed offsets.
	durableRecords bool

	mu       sync.Mutex
	messages []*message // by id-1
	accounts map[partitionID]*account
	policies map[string][]policy
	commits  map[groupPartition][]*offsetCommit
	ahead    time.Duration // the most by which a broker's clock has been
}

func newLedger() *ledger {
	return &ledger{accounts: map[partitionID]*account{}, policies: map[string][]policy{}, commits: map[groupPartition][]*offsetCommit{}}
}

func (l *ledger) accountLocked(p partitionID) *account {
	if l.accounts[p] == nil {
		l.accounts[p] = &account{
			promised:  map[placement]bool{},
			destroyed: map[placement]bool{},
			setAside:  map[placement]bool{},
			inDoubt:   map[placement]bool{},
		}
	}
	return l.accounts[p]
}

func (l *ledger) update(p partitionID, change func(*account)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l.accountLocked(p))
}

func (l *ledger) register(m *message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.messages = append(l.messages, m)
	m.id, m.offset = len(l.messages), -1
}

func (l *ledger) acknowledge(p partitionID, batch []*message, base int64, sentOnce bool) {
	l.update(p, func(a *account) {
		for i, m := range batch {
			m.offset = base + int64(i)
			a.promised[placement{m.offset, m.id}] = true
			if sentOnce {
				m.only = p.topicID
			}
		}
	})
}

func (log entries) addTo(set map[placement]bool) {
	for _, e := range log {
		set[placement{e.offset, e.id}] = true
	}
}

func (l *ledger) observe(p partitionID, log entries) {
	l.update(p, func(a *account) { log.addTo(a.promised) })
}

func (l *ledger) destroy(p partitionID, log entries) {
	if l.durableRecords { // then none of them may have been promised
		return
	}
	l.update(p, func(a *account) { log.addTo(a.destroyed) })
}

func (l *ledger) noteSetAside(p partitionID, log entries) {
	l.update(p, func(a *account) { log.addTo(a.setAside) })
}

func (l *ledger) rollBack(p partitionID) { l.update(p, func(a *account) { a.rolledBack = true }) }

func (l *ledger) clockAhead(by time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ahead = max(l.ahead, by)
}

func (l *ledger) newCommit(to groupPartition, txn *transaction) *offsetCommit {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &offsetCommit{value: int64(len(l.commits[to])), sent: time.Now(), txn: txn}
	l.commits[to] = append(l.commits[to], c)
	return c
}

// configure records a topic's stored configuration; nil if it cannot be parsed.
// An invalid retention allows no deletion.
func (l *ledger) configure(topic string, overrides map[string]string) {
	p := policy{retention: defaultRetention}
	if text, ok := overrides["retention.ms"]; ok {
		p.retention = -1
		if ms, err := strconv.Atoi(text); err == nil {
			p.retention = time.Duration(ms) * time.Millisecond
		}
	}
	if cleanup, ok := overrides["cleanup.policy"]; overrides == nil || ok && !strings.Contains(cleanup, "delete") {
		p.retention = -1
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if old := l.policies[topic]; len(old) > 0 {
		old[len(old)-1].replaced = time.Now()
	}
	l.policies[topic] = append(l.policies[topic], p)
}

// configDelay is how long a broker may act on a replaced configuration: until it
// notices that it has lost ZooKeeper.
const configDelay = sessionTimeout + longestPause

// expiredLocked reports whether retention has ever allowed the deletion of m.
func (l *ledger) expiredLocked(m *message) bool {
	for _, p := range l.policies[m.to.Topic] {
		expires := m.timestamp.Add(p.retention - l.ahead)
		if p.retention >= 0 && !expires.After(time.Now()) && (p.replaced.IsZero() || expires.Before(p.replaced.Add(configDelay))) {
			return true
		}
	}
	return false
}
