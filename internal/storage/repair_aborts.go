package storage

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/txnindex"
)

// A repair indexes the aborts that it finds by replay. While the log has other holes, replay
// can miss a commit marker, and take its records for part of the producer's next transaction.

// exactness returns a test for whether a replayed transaction is certain to be a single one.
// Across offsets that are still missing, replay may take two transactions for one.
func (r *rewrite) exactness() func(txnindex.Entry) bool {
	damage := r.log.Damage()
	return func(t txnindex.Entry) bool {
		return !slices.ContainsFunc(damage, func(d Damage) bool {
			repaired := r.lost == 0 && d.First >= r.hole.First && d.End <= r.hole.End
			return !repaired && d.First < t.Last && d.End > t.First
		})
	}
}

// checkOutcomes makes the repair wait for a later hole, if that decides whether records
// belong to an abort that the index lacks.
func (r *rewrite) checkOutcomes(x *segment.TxnIndex, found []txnindex.Entry) error {
	for _, d := range r.log.Damage() {
		if d.First < r.hole.End || d.First == d.End {
			continue
		}
		listed := x.With(nil)
		for _, t := range found {
			_, known := slices.BinarySearchFunc(listed, t.Last, func(e txnindex.Entry, last int64) int { return cmp.Compare(e.Last, last) })
			if !known && t.First < r.hole.End && d.First < t.Last {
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
	segs := r.log.segments.All()
	for _, s := range segs[segment.Floor(segs, r.end):] {
		if err := r.log.loadTxnsHeld(segs, s); err != nil {
			return err
		}
		s.Txns.Separate(r.markers)
	}
	return nil
}
