package txn

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"
)

// Config holds the broker properties that apply to transactions.
type Config struct {
	MaxTimeout   time.Duration // transaction.max.timeout.ms
	IDExpiration time.Duration // transactional.id.expiration.ms
	// IDCheck is transaction.remove.expired.transaction.cleanup.interval.ms.
	IDCheck time.Duration
	// TrustsClock, optional, reports whether transactional ids may expire.
	TrustsClock func(now time.Time) bool
	// V2, optional, reports whether transaction.version is 2.
	V2 func() bool
	// LostBelow, optional, returns the offset at which this coordinator's log may have lost records, or 0.
	LostBelow func() int64
	// LostAt, optional, returns when a partition was last found to have possibly lost records, in ms.
	LostAt func(wire.TopicPartition) (at int64, lost bool)
	// TakenOver, optional, reports whether a link is replacing the records that were written to a topic.
	TakenOver func(topic string) bool
}

// Send is the command to write a transaction's markers. Its executor then calls
// Complete.
type Send struct {
	TransactionalID string
	Marker          coordinator.Marker
	Partitions      []wire.TopicPartition
}

// Opened announces the partitions to which a producer's transaction may write.
type Opened struct {
	coordinator.Producer
	Partitions []wire.TopicPartition
}

// Closed announces that a producer has this epoch and no open transaction.
type Closed struct{ coordinator.Producer }

// Forgotten announces that no transactional id has this producer id any more.
type Forgotten struct{ Producer int64 }

// AllAnnounced follows the announcements of the loaded transactions. A producer that
// is unknown after it has no transactional id in this partition.
type AllAnnounced struct{}

// Machine is the transactional ids of one partition of __transaction_state.
type Machine struct {
	c     Config
	epoch int32 // of the coordinator
	ids   map[string]*transaction
	lease *lease // nil unless commits are deferred

	next        int64 // the position after the last record
	gaplessFrom int64 // the position from which no record is missing
}

// transaction is a transactional id.
type transaction struct {
	id string
	stored
	lastEpoch    int16 // the previous epoch, if an InitProducerId that named it bumped it; else -1
	lastProducer int64 // the previous producer id, if its epochs were exhausted; else -1
	waiting      []waitingAdd
	retiring     bool // its producer id is retired once the markers are written
	history
}

// New returns a Machine without transactional ids.
func New(c Config, epoch int32) *Machine {
	return &Machine{c: c, epoch: epoch, ids: map[string]*transaction{}}
}

const (
	noProducer = -1
	noEpoch    = -1
	// lastUsableEpoch is the largest epoch that a client gets: one more fences it.
	lastUsableEpoch = math.MaxInt16 - 1
)

// The timers of a machine: A is the transactional id.
const (
	abortTimer  uint8 = iota // a transaction times out
	expiryTimer              // check for expired transactional ids
	waitTimer                // a waiting Add times out
	leaseTimer               // the lease ends
)

func waitOf(id string) coordinator.Timer { return coordinator.Timer{Kind: waitTimer, A: id} }

func abortOf(id string) coordinator.Timer { return coordinator.Timer{Kind: abortTimer, A: id} }

// write makes a transaction's record; the state is that of the record once it
// is replayed.
func (m *Machine) write(t *transaction, s stored, out *coordinator.Effects) {
	out.Append(keyOf(t.id), valueOf(&s))
	if t.producer != s.producer && t.producer >= 0 {
		out.Perform(Forgotten{t.producer})
	}
	m.announce(s, out)
	if s.state != Ongoing {
		out.Stop(abortOf(t.id))
	}
}

// announce publishes the state against which leaders verify writes.
func (m *Machine) announce(s stored, out *coordinator.Effects) {
	p := coordinator.Producer{ID: s.producer, Epoch: s.epoch}
	if s.state == Ongoing {
		out.Perform(Opened{p, s.partitions})
	} else {
		out.Perform(Closed{p})
	}
}

// Replay applies a record.
func (m *Machine) Replay(e coordinator.Entry) error {
	if e.Position != m.next {
		m.gaplessFrom = e.Position
	}
	m.next = e.Position + 1
	id, err := decodeKey(e.Key)
	if err != nil {
		return err
	}
	if e.Value == nil {
		delete(m.ids, id)
		return nil
	}
	s, err := decodeValue(e.Value)
	if err != nil {
		return err
	}
	t := m.ids[id]
	if t == nil {
		t = &transaction{id: id, lastEpoch: noEpoch, lastProducer: noProducer}
		m.ids[id] = t
	}
	t.history.add(&t.stored, &s, e.Position)
	if t.stored = s; s.rotated && !s.decided() {
		t.lastProducer = s.other
	}
	return nil
}

// End does nothing: __transaction_state has no transactional writes.
func (m *Machine) End(coordinator.Marker, int64) {}

// Loaded resumes the work of the previous coordinator.
func (m *Machine) Loaded(now time.Time, out *coordinator.Effects) {
	lostBelow := m.lostBelow()
	for _, id := range slices.Sorted(maps.Keys(m.ids)) {
		t := m.ids[id]
		t.lastEpoch = t.retryEpoch()
		if m.applyLoss(t, lostBelow, now, out) {
			continue
		}
		m.announce(t.stored, out)
		if t.state == Ongoing {
			// A start in the future comes from a wrong clock, and must not prolong the transaction.
			left := min(t.start-now.UnixMilli(), 0) + int64(t.timeout)
			out.Set(abortOf(id), now.Add(time.Duration(left)*time.Millisecond))
		}
		if t.decided() {
			m.send(t, out)
		}
	}
	out.Perform(AllAnnounced{})
	out.Set(coordinator.Timer{Kind: expiryTimer}, now.Add(m.c.IDCheck))
}

// HasDecided reports whether Loaded would send markers. If the log lacked the completion of their
// transaction, they would end the producer's next one.
func (m *Machine) HasDecided() bool {
	for _, t := range m.ids {
		if t.decided() {
			return true
		}
	}
	return false
}

// send commands the markers of a transaction that is decided.
func (m *Machine) send(t *transaction, out *coordinator.Effects) {
	out.Perform(Send{TransactionalID: t.id, Partitions: t.partitions, Marker: coordinator.Marker{
		Producer: coordinator.Producer{ID: t.producer, Epoch: t.epoch}, Commit: t.state == PrepareCommit, CoordinatorEpoch: m.epoch,
		Bumped: t.bumped,
	}})
}

// Expired handles a timer.
func (m *Machine) Expired(timer coordinator.Timer, now time.Time, out *coordinator.Effects) {
	if timer.Kind == leaseTimer {
		m.endLease(now, out)
		return
	}
	if timer.Kind == expiryTimer {
		if m.c.TrustsClock == nil || m.c.TrustsClock(now) {
			m.removeUnused(now, out)
		}
		out.Set(timer, now.Add(m.c.IDCheck))
		return
	}
	t := m.ids[timer.A]
	switch {
	case t == nil:
	case timer.Kind == waitTimer:
		t.giveUp(timer, now, out)
	case t.state == Ongoing:
		m.fence(t, "transaction timeout", now, out)
	}
}

// fence aborts an open transaction under a bumped epoch, which fences its producer. At
// the maximum epoch, the transaction is aborted without a bump. Under transactions v2 the
// producer may go on at the new epoch, unless a successor takes a later one.
func (m *Machine) fence(t *transaction, reason string, now time.Time, out *coordinator.Effects) {
	out.Log("aborting transaction", "transactional_id", t.id, "reason", reason, "producer_id", t.producer, "producer_epoch", t.epoch,
		"timeout_ms", t.timeout, "age_ms", now.UnixMilli()-t.start, "partitions", len(t.partitions))
	t.lastEpoch = noEpoch
	s := t.stored
	if s.epoch < math.MaxInt16 {
		s.bumped = m.usesV2()
		if s.bumped {
			t.lastEpoch = s.epoch
		}
		s.epoch++
	}
	m.decide(t, s, PrepareAbort, now, out)
}

func (m *Machine) usesV2() bool { return m.c.V2 != nil && m.c.V2() }

// decide ends a transaction.
func (m *Machine) decide(t *transaction, s stored, to State, now time.Time, out *coordinator.Effects) {
	s.state, s.update = to, now.UnixMilli()
	m.write(t, s, out)
	decided := &transaction{id: t.id, stored: s}
	m.send(decided, out)
}

// removeUnused forgets ids that were not used for long (KIP-98).
func (m *Machine) removeUnused(now time.Time, out *coordinator.Effects) {
	for _, id := range slices.Sorted(maps.Keys(m.ids)) {
		switch t := m.ids[id]; t.state {
		case Empty, CompleteCommit, CompleteAbort:
			if now.UnixMilli()-t.update >= m.c.IDExpiration.Milliseconds() {
				out.Log("transactional id expired", "transactional_id", id, "producer_id", t.producer)
				out.Append(keyOf(id), nil)
				out.Perform(Forgotten{t.producer})
			}
		}
	}
}

func comparePartitions(a, b wire.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
