package delivery

import (
	"slices"
	"time"

	"barnabas/internal/config"
)

// This file makes it less likely that a record that crashes its consumer takes its neighbors
// to the delivery limit (invariant 8). A member that fetches ahead while it works for longer
// than the isolation still holds a neighbor when it crashes.

// isolation is how long a last attempt waits for a member without locks, and how long the
// member that has it gets nothing else.
const isolation = 2 * time.Second

// alone reports whether the running or next delivery is a last attempt that gets a response
// of its own. At a limit of 2 every redelivery is a last attempt, so records that their
// member released, and that therefore did not crash it, stay together as in Kafka.
func (s *span) alone(c *config.Group) bool {
	return s.attempt() >= c.DeliveryLimit && !(s.released && c.DeliveryLimit == 2)
}

// offer makes a span available after its backoff.
func (s *span) offer(c *config.Group, failedAt, now time.Time) {
	s.State = Available
	s.due = redeliverAt(s.Deliveries, c, failedAt)
	if s.alone(c) {
		s.isolated = now.Add(max(0, s.due.Sub(now)) + isolation)
	}
}

// suspects returns how many records of a span are delivered together if it has failed
// often, or 0 if it has not. The number halves with each failure.
func suspects(s *span, c *config.Group) int64 {
	threshold := max(2, (c.DeliveryLimit+1)/2)
	switch {
	case s.alone(c):
		return 1
	case s.Deliveries < threshold:
		return 0
	}
	return max(1, s.size()>>(s.Deliveries-threshold+1))
}

// wants reports whether a span may be delivered to the member now.
func (a *acquisition) wants(s *span) bool {
	forOthers := a.busy && !s.isolated.IsZero() || a.shared && s.alone(a.c)
	return s.ready(a.now) && !forOthers
}

// IsolationState is how a member relates to the isolated records of its partitions.
type IsolationState struct {
	Idle    bool // it is known to hold no locks
	Blocked bool // it holds an isolated record, and gets nothing else
	Picky   bool // it is blocked, or must leave isolated records to others
}

// Isolate returns a member's state in these partitions of one group. Locks are
// searched only while some record is isolated.
func Isolate(member string, partitions []*Partition) IsolationState {
	if !slices.ContainsFunc(partitions, func(p *Partition) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.mu.w.isolating
	}) {
		return IsolationState{}
	}
	t := IsolationState{Idle: true}
	for _, p := range partitions {
		p.mu.Lock()
		for i := range p.mu.w.spans {
			if s := &p.mu.w.spans[i]; s.State == Acquired && s.owner == member {
				t.Idle, t.Picky, t.Blocked = false, true, t.Blocked || !s.isolated.IsZero()
			}
		}
		p.mu.Unlock()
	}
	return t
}
