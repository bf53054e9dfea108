package storage

import (
	"cmp"
	"slices"

	"barnabas/internal/protocol/record"
)

// cleanedTxns tracks transactions during a pass (Kafka's CleanedTransactionMetadata):
// which batches were aborted, and which markers have no batches left.
type cleanedTxns struct {
	coming    []abortedTxn // not reached yet, by first offset
	aborted   map[int64]*ongoingAbort
	committed map[int64]bool // a batch of the transaction was seen
	keep      []abortedTxn   // for the new segment's index
}

type ongoingAbort struct {
	txn  abortedTxn
	seen bool // one of its batches was seen, so the marker is retained
}

func newCleanedTxns() *cleanedTxns {
	return &cleanedTxns{aborted: map[int64]*ongoingAbort{}, committed: map[int64]bool{}}
}

// add registers the aborted transactions that have records in [from, upTo).
func (t *cleanedTxns) add(segs []*segment, from, upTo int64) {
	for _, s := range segs {
		s.txns.mu.Lock()
		for _, x := range s.txns.mu.all {
			if x.last >= from && x.first < upTo {
				t.coming = append(t.coming, x)
			}
		}
		s.txns.mu.Unlock()
	}
	slices.SortStableFunc(t.coming, func(a, b abortedTxn) int { return cmp.Compare(a.first, b.first) })
}

func (t *cleanedTxns) begin(upTo int64) {
	n := 0
	for n < len(t.coming) && t.coming[n].first <= upTo {
		if x := t.coming[n]; t.aborted[x.producer] == nil {
			t.aborted[x.producer] = &ongoingAbort{txn: x}
		}
		n++
	}
	t.coming = t.coming[n:]
}

// data reports whether a data batch belongs to an aborted transaction.
func (t *cleanedTxns) data(h record.Batch) (aborted bool) {
	t.begin(h.LastOffset())
	if !h.Transactional() {
		return false
	}
	if x := t.aborted[h.ProducerID()]; x != nil {
		x.seen = true
		return true
	}
	t.committed[h.ProducerID()] = true
	return false
}

// control reports whether a control batch may be removed: it is empty, or this pass
// saw no batch of its transaction.
func (t *cleanedTxns) control(b record.Batch) (idle bool) {
	t.begin(b.LastOffset())
	if b.Count() == 0 {
		return true
	}
	m, err := readMarker(b)
	if err != nil {
		return false
	}
	id := b.ProducerID()
	switch m.kind {
	case 0:
		x := t.aborted[id]
		delete(t.aborted, id)
		if x == nil || !x.seen {
			return true
		}
		t.keep = append(t.keep, x.txn)
		return false
	case 1:
		had := t.committed[id]
		delete(t.committed, id)
		return !had
	}
	return false
}
