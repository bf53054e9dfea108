package api

import (
	"errors"

	"barnabas/internal/replica"
	"barnabas/internal/service/coldread"
	"barnabas/internal/storage"
)

// A consumer's partitions take turns at reading cold records; see package coldread. Old consumers
// are exempt; see fetch_old.go.

// turns returns where the client's turn is kept between its requests.
func (f *fetching) turns() *coldread.Turns {
	if f.session != nil {
		return &f.session.coldTurns
	}
	return &f.q.Conn.coldTurns
}

// beginColdReads returns the partition whose turn it is, or nil.
func (f *fetching) beginColdReads(partitions []*fetchPartition) *fetchPartition {
	f.exhaustedBy = nil
	if due := f.turns().Begin(&f.cold); !due {
		return nil
	}

	for _, p := range partitions {
		if f.cold.IsDue(p.topic, p.index) {
			return p
		}
	}
	return nil
}

// endColdReads passes the turn on, and has the span checked that the next fetch is likely to need.
func (f *fetching) endColdReads(partitions []*fetchPartition) {
	f.turns().End(&f.cold)
	if f.cold.OverBudget {
		f.urgent = true // the next fetch brings more, and waiting does not
	}

	if p := f.nextToCheck(partitions); p != nil && p.part != nil && p.part.Log() != nil {
		p.part.Log().CheckAhead(p.offset)
	}
}

// nextToCheck returns the partition that has the next turn, or else the one that has used up the budget.
// It returns nil if the budget was enough.
func (f *fetching) nextToCheck(partitions []*fetchPartition) *fetchPartition {
	if !f.cold.OverBudget {
		return f.exhaustedBy
	}

	for _, p := range partitions {
		if f.cold.IsNext(p.topic, p.index) {
			return p
		}
	}
	return nil
}

// readForConsumer reads local records within the fetch's budget, or else remote ones.
func (f *fetching) readForConsumer(d *fetched, log *storage.Log, records replica.Records, maxBytes int, minOne bool) (storage.Slice, error) {
	p := d.of
	read := storage.ConsumerRead{Spans: &f.cold.Spans}
	if f.expectsAll() {
		f.cold.Spans = storage.SpanBudget{} // an unused budget admits any read
		read.PartialFirst = !f.crowdedOut(p)
	}

	slice, err := log.ReadForConsumer(p.offset, maxBytes, d.bound, minOne, read)
	if _, tiered := records.(replica.TieredLog); tiered && errors.Is(err, storage.ErrOffsetOutOfRange) {
		slice, err = records.Read(p.offset, maxBytes, d.bound, minOne)
	}

	if f.exhaustedBy == nil && f.cold.Spans.Exhausted() {
		f.exhaustedBy = p
	}
	overBudget := errors.Is(err, storage.ErrOverBudget)
	if overBudget {
		f.cold.OverBudget = true
	}
	if overBudget || slice.FirstIncomplete {
		f.cold.LeaveOut(p.topic, p.index)
	}
	return slice, err
}
