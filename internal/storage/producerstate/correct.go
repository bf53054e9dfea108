package producerstate

import (
	"slices"

	"barnabas/internal/protocol/record"
)

// Expects reports whether a batch's header is the ordinary continuation of the state: it has no producer, or
// the next sequence of a known one, and neither begins nor ends a transaction. A header whose producer
// fields are corrupt is not.
func (p *State) Expects(h record.Batch) bool {
	if h.Magic() < 2 {
		return len(p.ongoing) == 0 // otherwise it may be a marker with a corrupt magic byte
	}
	if h.ProducerID() == record.NoProducerID {
		return true
	}

	e := p.byID[h.ProducerID()]
	if e == nil || e.epoch != h.ProducerEpoch() || h.Control() {
		return false
	}
	sameTransaction := h.Transactional() == (e.txnFirst >= 0)
	sequencesMatchRecords := h.LastOffsetDelta() == h.Count()-1
	return sameTransaction && sequencesMatchRecords && inSequence(e.lastBatch().lastSeq, h.BaseSequence())
}

// lastBatch returns the producer's last batch, whose offset and sequence are -1 if there is none. It omits
// the timestamp, which a snapshot does not keep.
func (e *producer) lastBatch() Batch {
	if e == nil || e.n == 0 {
		return Batch{lastSeq: record.NoSequence, LastOffset: -1}
	}
	return e.batches[e.n-1].withoutTimestamp()
}

func (b Batch) withoutTimestamp() Batch {
	b.Timestamp = 0
	return b
}

func (b Batch) beginsIn(first, end int64) bool {
	return first <= b.FirstOffset() && b.FirstOffset() < end
}

// agreesWith reports whether two entries would be equal in a snapshot.
func (e *producer) agreesWith(other *producer) bool {
	sameEpochs := e.epoch == other.epoch && e.coordinatorEpoch == other.coordinatorEpoch
	return sameEpochs && e.lastBatch() == other.lastBatch() && e.lastTimestamp == other.lastTimestamp && e.txnFirst == other.txnFirst
}

// Mismatches returns the producers of which p contradicts replayed, the state after the intact batches of
// the offsets [first, end). p is a state at end or later. It need not have the producers that have been
// idle since the time expired (ms).
func (p *State) Mismatches(replayed *State, first, end, expired int64) (ids []int64) {
	for id, theirs := range replayed.byID {
		e := p.byID[id]
		missing := e == nil && theirs.lastBatch().beginsIn(first, end) && theirs.lastTimestamp > expired
		if missing || e != nil && !e.agreesWith(theirs) {
			ids = append(ids, id)
		}
	}
	return append(ids, p.WithUnknownBatches(replayed, first, end)...)
}

// WithUnknownBatches returns the producers that cache a batch of the offsets [first, end) which they lack in
// replayed, the state at end.
func (p *State) WithUnknownBatches(replayed *State, first, end int64) (ids []int64) {
	for id, e := range p.byID {
		unknown := func(b Batch) bool { return b.beginsIn(first, end) && !replayed.byID[id].caches(b) }
		if slices.ContainsFunc(e.batches[:e.n], unknown) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (e *producer) caches(b Batch) bool {
	same := func(cached Batch) bool { return cached.withoutTimestamp() == b.withoutTimestamp() }
	return e != nil && slices.ContainsFunc(e.batches[:e.n], same)
}

// RestoreBatches caches the batches that p has missed before a producer's last one,
// so that their retries are recognized. replayed is the state at end.
func (p *State) RestoreBatches(replayed *State, end int64) {
	for id, theirs := range replayed.byID {
		e := p.byID[id]
		if e == nil || e.epoch != theirs.epoch || e.n == 0 || e.batches[0].LastOffset >= end {
			continue
		}

		all := slices.Clone(e.batches[:e.n])
		for _, b := range theirs.batches[:theirs.n] {
			i := slices.IndexFunc(all, func(cached Batch) bool { return cached.LastOffset >= b.FirstOffset() })
			if i >= 0 && all[i].FirstOffset() > b.LastOffset {
				all = slices.Insert(all, i, b)
			}
		}
		e.n = int8(copy(e.batches[:], all[max(0, len(all)-CachedBatches):]))
	}
}

// Correct gives some producers the entries that they have in replayed, a state at the same offset that
// has seen the repaired offsets [first, end). Compaction may have removed the markers below markersFrom.
// It reports whether a snapshot of p would differ now.
func (p *State) Correct(replayed *State, ids []int64, first, end, markersFrom int64) (changed bool) {
	for _, id := range ids {
		e, theirs := p.byID[id], replayed.byID[id]
		seenUpTo := int64(-1)
		if theirs != nil {
			seenUpTo = max(theirs.lastBatch().LastOffset, theirs.markedUpTo-1)
		}

		// The replay knows less than p if the producer's last batch or marker has left the log.
		last := e.lastBatch()
		lacksBatch := last.LastOffset > seenUpTo && !last.beginsIn(first, end)
		mayLackMarker := theirs != nil && 0 <= theirs.txnFirst && theirs.txnFirst < markersFrom
		if lacksBatch || mayLackMarker {
			continue
		}

		changed = changed || e == nil || theirs == nil || !e.agreesWith(theirs)
		p.replace(id, theirs)
	}
	return changed
}

// replace gives a producer a copy of an entry, or removes it if that is nil.
func (p *State) replace(id int64, entry *producer) {
	delete(p.byID, id)
	p.ongoing = slices.DeleteFunc(p.ongoing, func(t openTxn) bool { return t.producer == id })
	if entry == nil {
		return
	}

	e := *entry
	p.put(id, &e)
	if e.txnFirst >= 0 {
		p.open(id, e.txnFirst)
	}
}
