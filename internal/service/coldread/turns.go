// Package coldread decides which partition of a consumer's fetch may read cold records first.
//
// A fetch checks only a few cold spans (storage.SpanBudget), and the partitions that would need more
// return nothing. The order of a request or session cannot decide which those are: a client may never
// change it, and writes reorder a session. So the waiting partitions take turns by name, and the one
// whose turn it is is read before all others.
//
// The package has no lock and no goroutine. [Turns] is safe for concurrent use, and a [Pass] belongs
// to one fetch.
//
// Invariants:
//  1. While passes exceed their budget, each partition that keeps being left out gets a turn before
//     any of them gets a second one.
//  2. A client that stays within its budget causes no allocation.
package coldread

import (
	"cmp"
	"sync/atomic"

	"barnabas/internal/storage"
)

// Turns keeps a client's turn between its fetches. In the zero value, no partition is due.
type Turns struct{ last atomic.Pointer[turn] }

// turn names the partition that had the last turn, or has the next. It is immutable.
type turn struct {
	topic string
	index int32
	due   bool // the last read was over its budget
}

func (t *turn) compare(topic string, index int32) int {
	return cmp.Or(cmp.Compare(t.topic, topic), cmp.Compare(t.index, index))
}

// Pass is the state of one pass over a fetch's partitions.
type Pass struct {
	Spans      storage.SpanBudget
	OverBudget bool // set by the caller when Spans rejects a read

	last turn
	// Of the partitions that were left out, the lowest, and the lowest above last.
	lowest, following turn
}

// Begin resets p for the client's next pass, and reports whether a partition is due.
func (t *Turns) Begin(p *Pass) (due bool) {
	*p = Pass{}
	if last := t.last.Load(); last != nil {
		p.last = *last
	}
	return p.last.due
}

// IsDue reports whether it is this partition's turn.
func (p *Pass) IsDue(topic string, index int32) bool {
	return p.last.due && p.last.compare(topic, index) == 0
}

// LeaveOut notes a partition that returns none of its records. One that lacks room waits for a turn
// too, because only the first to be read may exceed the limits with a large batch.
func (p *Pass) LeaveOut(topic string, index int32) {
	lower := func(t *turn) {
		if !t.due || t.compare(topic, index) > 0 {
			*t = turn{topic: topic, index: index, due: true}
		}
	}

	lower(&p.lowest)
	if p.last.compare(topic, index) < 0 {
		lower(&p.following)
	}
}

// IsNext reports whether this partition has the turn after a pass that was over its budget.
func (p *Pass) IsNext(topic string, index int32) bool {
	next := p.next()
	return p.OverBudget && next.compare(topic, index) == 0
}

func (p *Pass) next() turn { return cmp.Or(p.following, p.lowest) }

// End passes the turn on.
func (t *Turns) End(p *Pass) {
	switch {
	case p.OverBudget:
		t.last.Store(new(p.next()))
	case p.last.due:
		t.last.Store(&turn{topic: p.last.topic, index: p.last.index})
	}
}
