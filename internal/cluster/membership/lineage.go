package membership

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"barnabas/internal/replica"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// minLineageBackoff is short because a write usually fails only by racing with an ISR change.
const minLineageBackoff = 2 * time.Millisecond

// lineages is the queue of the lineages that this broker's leaders have yet to save.
type lineages struct {
	added wakeup.Signal
	mu    struct {
		sync.Mutex // a leaf, never held over I/O
		queued     map[*replica.Partition]*replica.Inheritance
	}
}

func newLineages() *lineages { return &lineages{added: wakeup.NewSignal()} }

// SaveLineage queues a lineage for SaveLineages. It does not block.
func (m *Member) SaveLineage(in *replica.Inheritance) {
	l := m.lineages
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.queued == nil {
		l.mu.queued = map[*replica.Partition]*replica.Inheritance{}
	}
	l.mu.queued[in.Partition] = in
	l.added.Wake()
}

// SaveLineages writes the queued lineages to their partitions' znodes until ctx ends.
func (m *Member) SaveLineages(ctx context.Context) {
	var list []*replica.Inheritance
	var retry <-chan time.Time
	for backoff := minLineageBackoff; ; {
		select {
		case <-ctx.Done():
			return
		case <-m.lineages.added:
			backoff = minLineageBackoff
		case <-retry:
		}
		m.lineages.mu.Lock()
		for _, in := range m.lineages.mu.queued {
			list = append(list, in)
		}
		m.lineages.mu.queued = nil
		m.lineages.mu.Unlock()
		list = slices.DeleteFunc(list, func(in *replica.Inheritance) bool { return !in.Current() })
		if list, retry = m.writeLineages(ctx, list), nil; len(list) > 0 {
			retry = time.After(backoff)
			backoff = pacing.Double(backoff, retryBackoff)
		}
	}
}

// writeLineages returns the lineages to retry. Each write is conditional on a state that
// still has its leader epoch (invariant 12).
func (m *Member) writeLineages(ctx context.Context, list []*replica.Inheritance) (failed []*replica.Inheritance) {
	if len(list) == 0 {
		return nil
	}

	paths := make([]string, len(list))
	for i, in := range list {
		paths[i] = znode.StatePath(in.Partition.Topic, in.Partition.Index)
	}
	barrier := m.zk.GoBarrier()
	states, err := m.zk.GetManySmall(ctx, paths)
	if err != nil || barrier(ctx) != nil {
		return list // Run logs ZooKeeper's state
	}

	calls := make([]*zookeeper.Call, len(list))
	for i, in := range list {
		if s, err := znode.DecodePartitionState(states[i].Data); err != nil || s.LeaderEpoch != in.LeaderEpoch || s.Leader != m.id {
			continue // a request of the controller follows
		}
		p := in.Partition
		calls[i] = m.zk.Go(zookeeper.MultiOp(
			zookeeper.CheckOp(paths[i], states[i].Stat.Version),
			zookeeper.SetOp(znode.PartitionPath(p.Topic, p.Index), znode.EncodeLineage(p.Log().TopicID(), in.Lineage), zookeeper.AnyVersion)))
	}

	for i, call := range calls {
		if call == nil {
			continue
		}
		switch _, err := call.Wait(ctx); {
		case err == nil:
			list[i].Saved()
		case errors.Is(err, jute.ErrNoAuth):
			m.log.Warn("saving a lineage failed", "partition", list[i].Partition.TopicPartition.String(), "err", err)
			list[i].Saved() // waiting cannot help
		default:
			failed = append(failed, list[i])
		}
	}
	return failed
}
