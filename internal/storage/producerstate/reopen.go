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
