package loss

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// Most losses are found during startup, before the broker can ask another for the time. A wrong
// time would hide the loss from the operator, and from the transactions that it affects. So the
// time of a new entry is checked every restampInterval, for restampPeriod.
const (
	restampInterval = time.Second
	restampPeriod   = 5 * time.Minute
	// maxStampError exceeds the error of a time that was taken from other brokers.
	maxStampError = time.Minute
)

// checkTimes corrects the times of new entries until ctx ends.
func (l *Ledger) checkTimes(ctx context.Context) {
	for {
		select {
		case <-l.stamped:
		case <-ctx.Done():
			return
		}
		for l.hasRecent() {
			_ = l.restamp(ctx) // Run reports ZooKeeper's errors
			if !pacing.Sleep(ctx, restampInterval) {
				return
			}
		}
	}
}

// hasRecent reports whether any entry's time is still being checked.
func (l *Ledger) hasRecent() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.mu.recent) > 0
}

// findMisdated returns the right timestamps for the wrong ones that this broker has recently stored.
func (l *Ledger) findMisdated() map[int64]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.mu.recent, func(_ int64, noted time.Time) bool { return time.Since(noted) > restampPeriod })

	corrections := map[int64]int64{}
	for stored, noted := range l.mu.recent {
		if right := l.stamp(noted); right.Sub(time.UnixMilli(stored)).Abs() > maxStampError {
			corrections[stored] = right.UnixMilli()
		}
	}
	return corrections
}

// restamp replaces the lists in which this broker has stored a wrong time. After an error, the
// next call tries again.
func (l *Ledger) restamp(ctx context.Context) error {
	corrections := l.findMisdated()
	if len(corrections) == 0 {
		return nil
	}

	l.syncing.Lock()
	defer l.syncing.Unlock()
	if err := l.syncLocked(ctx); err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(l.syncing.nodes)) {
		entries := slices.Clone(l.syncing.nodes[path])
		for i, entry := range entries {
			if right, wrong := corrections[entry.Timestamp]; wrong && entry.Broker == l.broker {
				entries[i].Timestamp = right
			}
		}
		if err := l.replaceLocked(ctx, path, entries); err != nil {
			return err
		}
	}

	l.mu.Lock()
	maps.DeleteFunc(l.mu.recent, func(stored int64, _ time.Time) bool { return corrections[stored] != 0 })
	l.mu.Unlock()
	return l.syncLocked(ctx)
}

// replaceLocked stores a changed list under a new name, because brokers watch only the names.
func (l *Ledger) replaceLocked(ctx context.Context, path string, entries []znode.Loss) error {
	if slices.Equal(entries, l.syncing.nodes[path]) {
		return nil
	}
	_, err := l.zk.Multi(ctx,
		zookeeper.DeleteOp(path, zookeeper.AnyVersion),
		zookeeper.CreateOp(znode.LossPrefix(entries[0].Parent()), znode.EncodeLosses(entries), zookeeper.PersistentSequential))
	return err
}
