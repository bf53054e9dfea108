package api

import (
	"cmp"
	"errors"
	"sync/atomic"

	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// A consumer's fetch checks only a few cold spans (storage.SpanBudget), and the partitions that would
// need more return nothing. The order of a request or session cannot decide which those are: a client
// may never change it, and writes reorder a session. So the waiting partitions take turns by name, and
// the one whose turn it is is read before all others. Old consumers are exempt; see fetch_old.go.

// coldTurn names the partition that had the last turn, or has the next. It is immutable.
type coldTurn struct {
	topic string
	index int32
	due   bool // the last read was over its budget
}

func (t *coldTurn) compare(p *fetchPartition) int {
	return cmp.Or(cmp.Compare(t.topic, p.topic), cmp.Compare(t.index, p.index))
}

// coldReads is the state of one pass over a fetch's partitions.
type coldReads struct {
	spans      storage.SpanBudget
	overBudget bool
	last       coldTurn
	// Of the partitions that were left out, the lowest, and the lowest above last.
	lowest, following coldTurn
}

// turns returns where the client's turn is kept between its requests.
func (f *fetching) turns() *atomic.Pointer[coldTurn] {
	if f.session != nil {
		return &f.session.coldTurn
	}
	return &f.q.Conn.coldTurn
}

// beginColdReads returns the partition whose turn it is, or nil.
func (f *fetching) beginColdReads(partitions []*fetchPartition) *fetchPartition {
	f.cold = coldReads{}
	if turn := f.turns().Load(); turn != nil {
		f.cold.last = *turn
	}
	if !f.cold.last.due {
		return nil
	}

	for _, p := range partitions {
		if f.cold.last.compare(p) == 0 {
			return p
		}
	}
	return nil
}

// leftOut notes a partition that returns none of its records. One that lacks room waits for a turn
// too, because only the first to be read may exceed the limits with a large batch.
func (c *coldReads) leftOut(p *fetchPartition) {
	lower := func(t *coldTurn) {
		if !t.due || t.compare(p) > 0 {
			*t = coldTurn{topic: p.topic, index: p.index, due: true}
		}
	}
	lower(&c.lowest)
	if c.last.compare(p) < 0 {
		lower(&c.following)
	}
}

// endColdReads passes the turn on.
func (f *fetching) endColdReads() {
	c := &f.cold
	switch {
	case c.overBudget:
		f.turns().Store(new(cmp.Or(c.following, c.lowest)))
		f.urgent = true // the next fetch brings more, and waiting does not
	case c.last.due:
		f.turns().Store(&coldTurn{topic: c.last.topic, index: c.last.index})
	}
}

// readForConsumer reads local records within the fetch's budget, or else remote ones.
func (f *fetching) readForConsumer(d *fetched, log *storage.Log, records replica.Records, maxBytes int, minOne bool) (storage.Slice, error) {
	p := d.of
	read := storage.ConsumerRead{Spans: &f.cold.spans}
	if f.expectsAll() {
		f.cold.spans = storage.SpanBudget{} // an unused budget admits any read
		read.PartialFirst = !f.crowdedOut(p)
	}

	slice, err := log.ReadForConsumer(p.offset, maxBytes, d.bound, minOne, read)
	if _, tiered := records.(replica.TieredLog); tiered && errors.Is(err, storage.ErrOffsetOutOfRange) {
		slice, err = records.Read(p.offset, maxBytes, d.bound, minOne)
	}

	overBudget := errors.Is(err, storage.ErrOverBudget)
	if overBudget {
		f.cold.overBudget = true
	}
	if overBudget || slice.FirstIncomplete {
		f.cold.leftOut(p)
	}
	return slice, err
}
