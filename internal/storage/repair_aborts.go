package storage

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/internal/storage/txnindex"
)

// A repair indexes the aborts that it finds by replay. While the log has other holes, replay
// can miss a commit marker, and take its records for part of the producer's next transaction.

// holeMarkers are the offsets of the markers that have filled a hole, by producer id.
type holeMarkers map[int64][]int64

// exactness returns a test for whether a replayed transaction is certain to be a single one.
// Across offsets that are still missing, replay may take two transactions for one.
func (r *rewrite) exactness() func(txnindex.Entry) bool {
	damage := r.log.Damage()
	return func(t txnindex.Entry) bool {
		return !slices.ContainsFunc(damage, func(d Damage) bool {
			repaired := r.lost == 0 && d.First >= r.hole.first && d.End <= r.hole.end
			return !repaired && d.First < t.Last && d.End > t.First
		})
	}
}

// checkOutcomes makes the repair wait for a later hole, if that decides whether records
// belong to an abort that the index lacks.
func (r *rewrite) checkOutcomes(x *txnIndex, found []txnindex.Entry) error {
	for _, d := range r.log.Damage() {
		if d.First < r.hole.end || d.First == d.End {
			continue
		}
		listed := x.with(nil)
		for _, t := range found {
			_, known := slices.BinarySearchFunc(listed, t.Last, func(e txnindex.Entry, last int64) int { return cmp.Compare(e.Last, last) })
			if !known && t.First < r.hole.end && d.First < t.Last {
				return fmt.Errorf("%w of offsets %d-%d, in which the transaction at offset %d may end", ErrNoIntactCopy, d.First, d.End-1, t.First)
			}
		}
	}
	return nil
}

// separateLaterAborts applies separate to the segments after the new one. The caller holds
// maintenance, and flushes the indexes.
func (r *rewrite) separateLaterAborts() error {
	if len(r.markers) == 0 {
		return nil
	}
	segs := *r.log.segments.Load()
	for _, s := range segs[floorSegment(segs, r.end):] {
		if err := r.log.loadTxnsHeld(segs, s); err != nil {
			return err
		}
		s.txns.separate(r.markers)
	}
	return nil
}

// separate makes each entry begin after the earlier markers of its producer.
func (x *txnIndex) separate(markers holeMarkers) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := slices.Clone(x.mu.all) // flush reads the old slice without the lock
	for i, t := range all {
		if n, _ := slices.BinarySearch(markers[t.ProducerID], t.Last); n > 0 {
			all[i].First = max(t.First, markers[t.ProducerID][n-1]+1)
		}
	}
	if !slices.Equal(all, x.mu.all) {
		x.mu.all, x.mu.saved = all, -1
	}
}
