package loss

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	// Retention is how long a loss is reported unless an operator acknowledges it.
	Retention = 7 * 24 * time.Hour
	// entriesPerNode keeps a znode well below ZooKeeper's limit of 1 MB, even with the longest names.
	entriesPerNode = 1000
	retryBackoff   = time.Second
	pruneInterval  = 10 * time.Minute
)

// parents are the znodes that have the lists.
var parents = []string{znode.Losses, znode.PlainLosses}

// Ledger is one broker's view of the possible losses. It is safe for concurrent use.
type Ledger struct {
	zk     *zookeeper.Client
	broker int32
	stamp  func(time.Time) time.Time
	log    *slog.Logger

	affectsTransactions atomic.Bool // lets the transaction path skip the lock

	noted   wakeup.Signal // wakes Run
	stamped wakeup.Signal // wakes checkTimes
	changed wakeup.Signal // see Transactions.Changed

	syncing struct {
		sync.Mutex
		nodes map[string][]znode.Loss // by path
	}
	mu struct {
		sync.RWMutex
		unsaved map[string][]znode.Loss // by parent
		index   index
		recent  map[int64]time.Time // by timestamp, when an entry was noted; see restamp
	}
}

// New returns an empty Ledger. Sync fills it. stamp turns a reading of time.Now into the
// cluster's time, and must not block.
func New(zk *zookeeper.Client, broker int32, stamp func(time.Time) time.Time, log *slog.Logger) *Ledger {
	l := &Ledger{zk: zk, broker: broker, stamp: stamp, log: log,
		noted: wakeup.NewSignal(), stamped: wakeup.NewSignal(), changed: wakeup.NewSignal()}
	l.mu.unsaved = map[string][]znode.Loss{}
	l.mu.index = newIndex()
	l.mu.recent = map[int64]time.Time{}
	return l
}

// Of returns the latest loss of a partition of the topic with this id.
func (l *Ledger) Of(tp wire.TopicPartition, id wire.UUID) (znode.Loss, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	entry, ok := l.mu.index.all[tp]
	return entry, ok && entry.TopicID == id.String()
}

// Reported returns a partition's latest loss that is not acknowledged, which may be that of a deleted topic.
func (l *Ledger) Reported(tp wire.TopicPartition) (znode.Loss, bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	entry, ok := l.mu.index.reported[tp]
	return entry, ok
}

// Cause says why a partition may have lost records. znode.Loss describes the fields.
type Cause struct {
	Reason             string
	Unclean            bool
	NewMount           bool
	SparesTransactions bool
}

// Note adds a loss that this broker has found. It does not block: Sync or Run saves it.
func (l *Ledger) Note(tp wire.TopicPartition, id wire.UUID, leaderEpoch int32, cause Cause) {
	now := time.Now()
	entry := znode.Loss{
		Topic: tp.Topic, TopicID: id.String(), Partition: tp.Partition, LeaderEpoch: leaderEpoch,
		Broker: l.broker, Timestamp: l.stamp(now).UnixMilli(), Reason: cause.Reason, Unclean: cause.Unclean,
		NewMount: cause.NewMount, Acknowledged: cause.NewMount, SparesTransactions: cause.SparesTransactions,
	}
	l.mu.Lock()
	l.mu.unsaved[entry.Parent()] = append(l.mu.unsaved[entry.Parent()], entry)
	l.mu.index.add(entry)
	l.mu.recent[entry.Timestamp] = now
	l.affectsTransactions.Store(len(l.mu.index.transactions) > 0)
	l.mu.Unlock()
	l.noted.Wake()
	l.stamped.Wake()
	l.changed.Wake()
}

// Sync saves what was noted, and reads and watches the list.
func (l *Ledger) Sync(ctx context.Context) error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	return l.syncLocked(ctx)
}

func (l *Ledger) syncLocked(ctx context.Context) error {
	return l.zk.Retry(ctx, func() error {
		for _, parent := range parents {
			if err := l.saveLocked(ctx, parent); err != nil {
				return err
			}
		}
		return l.readLocked(ctx)
	})
}

// saveLocked may save an entry twice after a connection loss, which changes nothing.
func (l *Ledger) saveLocked(ctx context.Context, parent string) error {
	for {
		l.mu.RLock()
		unsaved := l.mu.unsaved[parent]
		batch := slices.Clone(unsaved[:min(len(unsaved), entriesPerNode)])
		l.mu.RUnlock()
		if len(batch) == 0 {
			return nil
		}
		_, _, err := l.zk.CreateRecursive(ctx, znode.LossPrefix(parent), znode.EncodeLosses(batch), zookeeper.PersistentSequential)
		if err != nil {
			return err
		}
		first := wire.TopicPartition{Topic: batch[0].Topic, Partition: batch[0].Partition}
		l.log.Warn("partitions may have lost acknowledged records",
			"partitions", len(batch), "example", first.String(), "reason", batch[0].Reason, "transactions_intact", batch[0].SparesTransactions)
		l.mu.Lock()
		l.mu.unsaved[parent] = l.mu.unsaved[parent][len(batch):]
		l.mu.Unlock()
	}
}

// watchPaths returns the paths of all lists, each parent's in the order of their creation.
func (l *Ledger) watchPaths(ctx context.Context) (paths []string, err error) {
	for _, parent := range parents {
		_, exists, err := l.zk.ExistsW(ctx, parent)
		var names []string
		if exists {
			names, _, err = l.zk.ChildrenW(ctx, parent)
		}
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			paths = append(paths, parent+"/"+name)
		}
	}
	slices.Sort(paths)
	return paths, nil
}

func (l *Ledger) readLocked(ctx context.Context) error {
	paths, err := l.watchPaths(ctx)
	if err != nil {
		return err
	}
	reads, err := l.zk.GetMany(ctx, paths, false)
	if err != nil {
		return err
	}

	nodes := map[string][]znode.Loss{}
	next := newIndex()
	for i, read := range reads {
		if errors.Is(read.Err, jute.ErrNoNode) {
			return l.readLocked(ctx) // it was replaced, and its entries must not seem gone meanwhile
		}
		entries, err := znode.DecodeLosses(read.Data)
		if read.Err != nil || err != nil {
			l.log.Warn("ignoring an unreadable list of possible losses", "path", paths[i], "err", errors.Join(read.Err, err))
			continue
		}
		nodes[paths[i]] = entries
		for j := range entries {
			entries[j].SparesTransactions = strings.HasPrefix(paths[i], znode.PlainLosses)
			next.add(entries[j])
		}
	}

	l.syncing.nodes = nodes
	l.publish(next)
	return nil
}

func (l *Ledger) publish(next index) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, parent := range parents {
		for _, entry := range l.mu.unsaved[parent] {
			next.add(entry)
		}
	}
	changed := !maps.Equal(next.transactions, l.mu.index.transactions)
	l.mu.index = next
	l.affectsTransactions.Store(len(next.transactions) > 0)
	if changed {
		l.changed.Wake()
	}
}

// Run keeps the ledger current until ctx ends. settled reports whether the partition of an
// entry is deleted, or has all of its replicas in sync. trustsClock reports whether anything may
// be deleted by a time.
func (l *Ledger) Run(ctx context.Context, settled func(znode.Loss) bool, trustsClock func(time.Time) bool) {
	var checking sync.WaitGroup
	defer checking.Wait()
	checking.Go(func() { l.checkTimes(ctx) })

	wake, cancel := l.zk.Subscribe(znode.Losses)
	defer cancel()
	wakePlain, cancelPlain := l.zk.Subscribe(znode.PlainLosses)
	defer cancelPlain()
	prune := time.NewTicker(pruneInterval)
	defer prune.Stop()
	for failing := false; ; {
		var retry <-chan time.Time
		err := l.Sync(ctx)
		if err != nil {
			retry = time.After(retryBackoff)
		}
		if err != nil && !failing && ctx.Err() == nil && l.zk.Connected() {
			l.log.Warn("updating the list of possible losses failed; retrying", "err", err)
		}
		failing = err != nil
		select {
		case <-wake:
		case <-wakePlain:
		case <-l.noted:
		case <-retry:
		case <-prune.C:
			if now := l.stamp(time.Now()); trustsClock(now) {
				l.prune(ctx, now, settled)
			}
		case <-ctx.Done():
			return
		}
	}
}

func expired(entry znode.Loss, now time.Time) bool {
	return now.Sub(time.UnixMilli(entry.Timestamp)) > Retention
}

// Acknowledge ends the report of a topic's losses, or of all if topic is "". It returns the
// number of partitions that were reported.
func (l *Ledger) Acknowledge(ctx context.Context, topic string) (int, error) {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if err := l.zk.Barrier(ctx); err != nil {
		return 0, err
	}
	if err := l.syncLocked(ctx); err != nil {
		return 0, err
	}
	partitions := map[wire.TopicPartition]bool{}
	for _, path := range slices.Sorted(maps.Keys(l.syncing.nodes)) {
		entries := slices.Clone(l.syncing.nodes[path])
		for i, entry := range entries {
			if !entry.Acknowledged && (topic == "" || entry.Topic == topic) {
				entries[i].Acknowledged = true
				partitions[wire.TopicPartition{Topic: entry.Topic, Partition: entry.Partition}] = true
			}
		}
		if err := l.replaceLocked(ctx, path, entries); err != nil {
			return 0, err
		}
	}
	return len(partitions), l.syncLocked(ctx)
}
