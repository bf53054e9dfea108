package producerstate

import "slices"

// OpenTransactions returns the first offset of each producer's open transaction.
func (p *State) OpenTransactions() map[int64]int64 {
	open := map[int64]int64{}
	for _, t := range p.ongoing {
		open[t.producer] = t.first
	}
	return open
}

// Reopen adds the transactions that are open in replayed, a state at the same offset, if
// they began in batches that p has not seen and match accepts their first offset. It
// reports whether p has changed.
func (p *State) Reopen(replayed *State, match func(first int64) bool) (changed bool) {
	for _, t := range replayed.ongoing {
		e, theirs := p.byID[t.producer], *replayed.byID[t.producer]
		switch {
		case !match(t.first):
			continue
		case e == nil, e.txnFirst < 0 && e.epoch <= theirs.epoch && (e.n == 0 || e.batches[e.n-1].LastOffset < t.first):
			p.put(t.producer, &theirs)
		case e.txnFirst > t.first:
			e.txnFirst = t.first
			p.ongoing = slices.DeleteFunc(p.ongoing, func(o openTxn) bool { return o.producer == t.producer })
		default:
			continue
		}
		p.open(t.producer, t.first)
		changed = true
	}
	return changed
}

// End closes transactions whose markers p has not seen, given their first offsets by producer. If
// replayed, a state at the same offset, has a later one of the producer, that is open instead.
func (p *State) End(replayed *State, ended map[int64]int64) (changed bool) {
	for id, first := range ended {
		e := p.byID[id]
		if e == nil || e.txnFirst != first {
			continue
		}
		p.ongoing = slices.DeleteFunc(p.ongoing, func(o openTxn) bool { return o.producer == id })
		if e.txnFirst, changed = -1, true; replayed.byID[id] != nil && replayed.byID[id].txnFirst > first {
			e.txnFirst = replayed.byID[id].txnFirst
			p.open(id, e.txnFirst)
		}
	}
	return changed
}
