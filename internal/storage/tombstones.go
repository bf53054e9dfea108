package storage

import (
	"time"

	"barnabas/internal/protocol/wire"
)

// A replica that misses a tombstone keeps the deleted key forever, and one that
// misses a transaction marker takes the producer's next marker for it. So the
// cleaner removes neither until every online replica has them (invariant 18), and
// records the removal for the others (invariant 21).
//
// A replica that copies this log reads its Compaction before it begins, and again after each
// gap. It is harmed only if it reads a record, and later misses the tombstone or marker that
// the record needs. The cleaner ensures that the second state then differs from the first:
//
//   - A pass removes neither unless those records were gone when it began. A tombstone must be
//     below the offset that earlier passes have covered, and a marker must have no batches left.
//     So the pass began after the first state was read.
//   - It saves Expired before the swap, and so before the second state is read.
//   - For a marker it always raises Expired. A marker can outlast later ones, and be below it.
//   - A tombstone that is below Expired already has no such records, since the cleaner keeps
//     Expired <= Cleaned. If the log got a higher Expired elsewhere, the pass that removed the
//     records has raised Cleaned, which wire.Compaction.MayHaveExpiredSince compares then.
//
// Both offsets are durable by then, so a restart hides no change. A follower does not compare the
// states of two leaders: it checks its own log against the new one's (package replica).

// tombstoneVerdict is what one cleaner pass does with expired tombstones and markers.
type tombstoneVerdict int8

const (
	tombstonesUnchecked tombstoneVerdict = iota
	tombstonesRemoved
	tombstonesRetained
)

// mayExpire reports whether to remove the expired tombstone or marker at an offset. It
// asks at the first one of a pass. The pass covers only records that were committed
// before it began.
func (r *cleanerRun) mayExpire(offset int64, marker bool) bool {
	expired := offset + 1
	if marker {
		expired = max(expired, r.expiredBefore+1)
	}
	if expired > r.job.firstDirty {
		r.deferred = r.deferred || expired <= r.keys.Latest+1
		return false
	}
	if r.tombstones == tombstonesUnchecked {
		l := r.job.log
		if ask := r.k.m.o.MayExpireTombstones; ask == nil || ask(l.tp) {
			r.tombstones = tombstonesRemoved
			l.tombstonesHeldAt.Store(0)
		} else {
			r.tombstones = tombstonesRetained
			if l.tombstonesHeldAt.Swap(r.now) == 0 {
				l.dir().events.Info("retaining expired tombstones and transaction markers until all online replicas are in sync", "partition", l.tp.String())
			}
		}
	}
	if r.tombstones != tombstonesRemoved {
		return false
	}
	r.expired = max(r.expired, expired)
	return true
}

// publishExpiry precedes the swap of a cleaned segment (invariant 21). It asks again,
// because a replica that was added during the copy has seen the previous state.
func (r *cleanerRun) publishExpiry() error {
	l, expired := r.job.log, r.expired
	if r.expired = 0; expired == 0 {
		return nil
	}
	if err := l.updateCompaction(func(c *wire.Compaction) { c.Expired = max(c.Expired, expired) }); err != nil {
		return err
	}
	if ask := r.k.m.o.MayExpireTombstones; ask != nil && !ask(l.tp) {
		return errAborted
	}
	return nil
}

// releaseTombstones asks for a pass over a log once its retained tombstones may be removed,
// so that they go without further appends.
func (k *cleaner) releaseTombstones(l *Log, now time.Time) {
	at := l.tombstonesHeldAt.Load()
	if at == 0 || now.Sub(time.UnixMilli(at)).Abs() < max(k.m.config.Load().Duration("log.cleaner.backoff.ms"), time.Second) {
		return
	}
	if l.tombstonesHeldAt.CompareAndSwap(at, now.UnixMilli()) && k.m.o.MayExpireTombstones(l.tp) {
		l.tombstonesHeldAt.Store(0)
		l.expiryDue.Store(true)
	}
}
