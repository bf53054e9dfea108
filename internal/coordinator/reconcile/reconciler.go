package reconcile

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/loss"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// sweepInterval is how long a transaction is open, at least, before it is asked about without a loss.
	sweepInterval = 30 * time.Second
	// The pauses between sweeps while a transaction is unresolved.
	firstRetry   = 50 * time.Millisecond
	longestRetry = 2 * time.Second
)

// Options configure a Reconciler. All fields are required.
type Options struct {
	BrokerID     int32
	Losses       loss.Transactions
	Replicas     *replica.Manager
	Metadata     *metadata.Cache
	Coordinators *coordinator.Runtime[*txn.Machine]
	ZooKeeper    *zookeeper.Client
	// Request sends a request to another broker.
	Request func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
	// RunsKafka reports whether a broker is known not to be Barnabas.
	RunsKafka func(broker int32) bool
	// WriteMarker appends a marker, regardless of invariant 1. It calls done once, from any goroutine.
	WriteMarker func(m coordinator.Marker, p wire.TopicPartition, done func(wire.Code))
	Logger      *slog.Logger
}

// Reconciler reconciles the open transactions of one broker's leaders.
type Reconciler struct {
	o       Options
	elected wakeup.Signal // wakes Run

	firstSeen map[key]time.Time // of the transactions that were open at the last sweep; owned by Run

	mu struct {
		sync.Mutex
		unresolved map[key]finding // as of the last sweep
		aborted    []aborted       // the latest last
	}
}

// key identifies an open transaction.
type key struct {
	wire.TopicPartition
	producer int64
	start    int64 // its first offset
}

// finding is an open transaction with what is known of it.
type finding struct {
	txn.Open
	start   int64
	verdict txn.Verdict
}

func (f *finding) key() key { return key{f.Partition, f.ID, f.start} }

// New returns a Reconciler. It enforces invariant 1 at once, and Run does the rest.
func New(o Options) *Reconciler { return &Reconciler{o: o, elected: wakeup.NewSignal()} }

// lostBefore returns the leader epoch before which a leader's log may have lost records, or 0.
func (r *Reconciler) lostBefore(p *replica.Partition) int32 {
	if r.o.Losses.Empty() || p == nil {
		return 0
	}
	v := p.View()
	if v.Role != replica.Leader {
		return 0
	}
	entry, ok := r.o.Losses.Of(p.TopicPartition, p.Log().TopicID())
	if !ok || entry.LeaderEpoch > v.LeaderEpoch {
		return 0
	}
	return entry.LeaderEpoch
}

// beganBefore reports whether an open transaction may have records from before a leader epoch.
// Those below the log start offset have no epoch any more, and no marker can make them visible.
func beganBefore(p *replica.Partition, open storage.ProducerInfo, epoch int32) bool {
	if epoch == 0 {
		return false
	}
	first := max(open.TxnStart, p.Log().StartOffset())
	return first < p.Log().EndOffset() && p.Log().EpochForOffset(first) < epoch
}

// Waits reports whether a partition must reject a producer id's records and markers for now, and
// returns the epoch of its suspect transaction. Without a loss it costs one atomic load. r may be nil.
func (r *Reconciler) Waits(tp wire.TopicPartition, producer int64) (epoch int16, waits bool) {
	if r == nil || r.o.Losses.Empty() {
		return 0, false
	}
	p := r.o.Replicas.Partition(tp)
	lostBefore := r.lostBefore(p)
	if lostBefore == 0 {
		return 0, false
	}
	open, ok := p.Log().OpenTransaction(producer)
	if !ok || !beganBefore(p, open, lostBefore) || p.WriteMode() != replica.Writable {
		return 0, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return open.Epoch, r.mu.unresolved[key{tp, producer, open.TxnStart}].verdict.Outcome != unsupported
}

// StableAtSuspect reports whether a suspect transaction holds a leader's last stable offset at stable,
// below its high watermark. That ends only when the transaction's marker is replicated.
func (r *Reconciler) StableAtSuspect(p *replica.Partition, stable, highWatermark int64) bool {
	if stable >= highWatermark || p.WriteMode() != replica.Writable {
		return false
	}
	return beganBefore(p, storage.ProducerInfo{TxnStart: stable}, r.lostBefore(p))
}

// LostBelow is txn.Config.LostBelow for a partition of __transaction_state.
func (r *Reconciler) LostBelow(partition int32) int64 {
	p := r.o.Replicas.Partition(wire.TopicPartition{Topic: topicname.Transactions, Partition: partition})
	epoch := r.lostBefore(p)
	if epoch == 0 {
		return 0
	}
	return p.Log().EndOffsetForEpoch(epoch - 1).EndOffset
}

// LostAt is txn.Config.LostAt.
func (r *Reconciler) LostAt(tp wire.TopicPartition) (int64, bool) {
	entry, ok := r.o.Losses.Latest(tp)
	return entry.Timestamp, ok
}

// RoleChanged has a new leader's transactions examined, if there is any loss. It does not block.
func (r *Reconciler) RoleChanged(p *replica.Partition) {
	if r.o.Losses.Empty() || p.View().Role != replica.Leader {
		return
	}
	r.elected.Wake()
}

// Run reconciles until ctx ends.
func (r *Reconciler) Run(ctx context.Context) {
	retry := firstRetry
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-r.o.Losses.Changed():
			r.tellCoordinators()
			retry = firstRetry
		case <-r.elected:
			retry = firstRetry
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		if r.sweep(ctx) {
			timer.Reset(sweepInterval)
		} else {
			timer.Reset(retry)
			retry = pacing.Double(retry, longestRetry)
		}
		// The pause lets a failover of many partitions cost few sweeps.
		pacing.Sleep(ctx, firstRetry)
	}
}

// tellCoordinators applies the losses to the loaded coordinators. The others do that when they load.
func (r *Reconciler) tellCoordinators() {
	led, _ := r.o.Coordinators.Led()
	for _, partition := range led {
		c := make(result, 1)
		r.o.Coordinators.Do(partition, c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			m.ApplyLosses(now, out)
			out.Reply(c, nil)
		})
	}
}

// sweep examines the open transactions once, and reports whether it has resolved them all.
func (r *Reconciler) sweep(ctx context.Context) bool {
	coordinatorLost := r.o.Losses.HasTopic(topicname.Transactions)
	found := r.findOpen(coordinatorLost)
	for batch := range slices.Chunk(found, maxQuestions) {
		var q question
		for _, f := range batch {
			q.Transactions = append(q.Transactions, f.Open)
		}
		responses := r.ask(ctx, q)
		for i := range batch {
			batch[i].verdict = responses.decide(i, batch[i].Open, coordinatorLost)
		}
	}
	r.writeMarkers(ctx, found)
	unresolved := map[key]finding{}
	for _, f := range found {
		if _, open := r.stillOpen(f); open && f.verdict.Outcome != txn.Running {
			unresolved[f.key()] = f
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.unresolved = unresolved
	return len(unresolved) == 0
}

// findOpen returns the transactions to ask about.
func (r *Reconciler) findOpen(coordinatorLost bool) (found []finding) {
	if r.o.Losses.Empty() && r.o.Metadata.Topic(topicname.Transactions) == nil {
		return nil // the cluster has never had a transaction
	}

	now := time.Now()
	firstSeen := map[key]time.Time{}
	for _, p := range r.o.Replicas.Partitions() {
		if p.View().Role != replica.Leader || p.WriteMode() != replica.Writable {
			continue
		}
		lostBefore := r.lostBefore(p)
		for _, open := range p.Log().OpenTransactions(coordinatorLost || lostBefore > 0) {
			f := finding{start: open.TxnStart,
				ID: open.ID, Epoch: open.Epoch,
				Partition: p.TopicPartition,
				Suspect:   beganBefore(p, open, lostBefore)}

			since, seen := r.firstSeen[f.key()]
			if !seen {
				since = now
			}
			firstSeen[f.key()] = since
			if f.Suspect || coordinatorLost || now.Sub(since) >= sweepInterval {
				found = append(found, f)
			}
		}
	}

	r.firstSeen = firstSeen
	return found
}

// stillOpen reports whether a transaction is open, and its partition still led here.
func (r *Reconciler) stillOpen(f finding) (storage.ProducerInfo, bool) {
	p := r.o.Replicas.Partition(f.Partition)
	if p == nil || p.View().Role != replica.Leader || p.WriteMode() != replica.Writable {
		return storage.ProducerInfo{}, false
	}
	open, ok := p.Log().OpenTransaction(f.ID)
	return open, ok && open.TxnStart == f.start && open.Epoch == f.Epoch
}

// writeMarkers ends the transactions that have a verdict. A failure leaves one for the next sweep.
func (r *Reconciler) writeMarkers(ctx context.Context, found []finding) {
	var results []result
	for _, f := range found {
		commit := f.verdict.Outcome == txn.Commit

		// The transaction may have ended while its coordinator was asked. A marker could then end the next one.
		open, ok := r.stillOpen(f)
		if !ok || !commit && f.verdict.Outcome != txn.Abort {
			continue
		}

		marker := coordinator.Marker{
			ID: f.ID, Epoch: f.verdict.Epoch,
			Commit: commit,
			// The partition's own value can neither be fenced nor fence the real coordinator.
			CoordinatorEpoch: max(open.CoordinatorEpoch, 0),
			Bumped:           f.verdict.Epoch > f.Epoch,
		}

		c := make(result, 1)
		results = append(results, c)
		r.o.WriteMarker(marker, f.Partition, func(code wire.Code) {
			if code == wire.None {
				r.noteEnded(f)
			}
			c.Respond(code)
		})
	}

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, c := range results {
		await(ctx, c)
	}
}
