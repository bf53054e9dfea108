package storage

import "time"

// A replica that misses a tombstone keeps the deleted key forever, and one that
// misses a transaction marker takes the producer's next marker for it. So the
// cleaner removes neither until every replica has them (invariant 18).

// tombstoneVerdict is what one cleaner pass does with expired tombstones and markers.
type tombstoneVerdict int8

const (
	tombstonesUnchecked tombstoneVerdict = iota
	tombstonesRemoved
	tombstonesRetained
)

// mayRemoveTombstones asks once per pass, at the first expired tombstone or marker.
// The pass covers only records that were committed before it began.
func (r *cleanerRun) mayRemoveTombstones() bool {
	if r.tombstones == tombstonesUnchecked {
		l := r.job.log
		if ask := r.k.m.o.FullyReplicated; ask == nil || ask(l.tp) {
			r.tombstones = tombstonesRemoved
			l.tombstonesHeldAt.Store(0)
		} else {
			r.tombstones = tombstonesRetained
			if l.tombstonesHeldAt.Swap(r.now) == 0 {
				l.dir().events.Info("retaining expired tombstones and transaction markers until all replicas are in sync", "partition", l.tp.String())
			}
		}
	}
	return r.tombstones == tombstonesRemoved
}

// releaseTombstones marks a log dirty once its retained tombstones may be removed,
// so that they go without further appends.
func (k *cleaner) releaseTombstones(l *Log, now time.Time) {
	at := l.tombstonesHeldAt.Load()
	if at == 0 || now.Sub(time.UnixMilli(at)).Abs() < max(k.m.config.Load().Duration("log.cleaner.backoff.ms"), time.Second) {
		return
	}
	if l.tombstonesHeldAt.CompareAndSwap(at, now.UnixMilli()) && k.m.o.FullyReplicated(l.tp) {
		l.tombstonesHeldAt.Store(0)
		l.cleaned.Store(-1)
	}
}
