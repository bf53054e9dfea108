package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// If recovery has truncated every replica at another corrupt batch, no log is complete. So
// while a partition has no leader, a replica copies the batches that it was truncated at from
// the others, appends its own intact ones after them (storage.Log.Resume), and reports its log
// again. The controller delays the election while that makes progress (invariant 20).
//
// A follower does the same when it cannot fetch past its leader's damage: it may have the last
// copy. If those records have diverged, the next fetch shows that.

const (
	minResumeBackoff = 50 * time.Millisecond
	maxResumeBackoff = time.Second
	// resumeTimeout bounds a fetch, so that a hung peer leaves time to ask the others.
	resumeTimeout = 2 * time.Second
	// resumeSteps is how many appends one log gets before the others have their turn.
	resumeSteps = 16
)

// resumeState is a follower's part in that.
type resumeState struct {
	stuck atomic.Bool // a fetch has failed on the leader's log
	// In this leader epoch it resumes only from this offset on, so that it does not append
	// diverged records again after truncating them. Guarded by Partition.role.
	epoch int32
	from  int64
}

// stuckAtLeader gives the log one turn.
func (p *Partition) stuckAtLeader() {
	if p.log.HasCuts() {
		p.resumed.stuck.Store(true)
		p.m.wakeResumer()
	}
}

func (m *Manager) wakeResumer() {
	select {
	case m.resumeWanted <- struct{}{}:
	default:
	}
}

// reportEndLocked returns the log end for an election, and adds to the response whether
// it may still move.
func (m *Manager) reportEndLocked(p *Partition, resp *kmsg.LeaderAndISRResponseTopicPartition) (wire.LogEnd, error) {
	p.role.RLock()
	defer p.role.RUnlock()
	delete(m.mu.resuming, p)
	if v := p.view.Load(); v.leaderless() && len(v.Replicas) > 1 && m.cluster != nil && m.cluster.NotifyLogDirEvent != nil {
		cut, err := p.log.Cut(v.LeaderEpoch)
		if err != nil {
			m.events.Warn("failed to read the records that recovery had truncated", "partition", p.TopicPartition.String(), "err", err)
		}
		if cut != wire.CutNone {
			end, err := p.log.CutEnd(v.LeaderEpoch)
			if err != nil {
				end.Epoch = -1 // the election waits
			}
			resp.UnknownTags.Set(wire.CutTag, cut.Encode(end))
			m.mu.resuming[p] = true
			m.wakeResumer()
		}
	}
	return p.log.LogEnd()
}

func (v *View) leaderless() bool { return v.Role == Follower && v.LeaderID < 0 }

// resumeLogs resumes the logs that were reported with a cut or are stuck, until ctx ends.
func (m *Manager) resumeLogs(ctx context.Context) {
	var retry <-chan time.Time
	for backoff := minResumeBackoff; ; backoff = min(2*backoff, maxResumeBackoff) {
		select {
		case <-m.resumeWanted:
			backoff = minResumeBackoff
		case <-retry:
		case <-ctx.Done():
			return
		}
		m.mu.Lock()
		maps.DeleteFunc(m.mu.resuming, func(p *Partition, _ bool) bool { return !p.view.Load().leaderless() })
		parts := slices.Collect(maps.Keys(m.mu.resuming))
		m.mu.Unlock()
		for _, p := range m.table.all() {
			if p.resumed.stuck.Swap(false) {
				if cut, _ := p.log.Cut(p.view.Load().LeaderEpoch); cut != wire.CutNone { // the fetcher tries again
					parts = append(parts, p)
				}
			}
		}
		slices.SortFunc(parts, func(a, b *Partition) int { return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index)) })
		if retry = nil; len(parts) > 0 {
			m.resumeEach(ctx, parts)
			retry = time.After(backoff)
		}
	}
}

// resumeEach gives each log a turn, and has the controller ask for new reports.
func (m *Manager) resumeEach(ctx context.Context, parts []*Partition) {
	peers := map[int32]*repairPeer{}
	grew, notified := false, time.Now()
	for i, p := range parts {
		v, first := p.view.Load(), p.log.EndOffset()
		steps := 0
		for steps < resumeSteps && p.resumeStep(ctx, v, peers) {
			steps++
		}
		if steps > 0 {
			grew = grew || v.leaderless()
			m.events.Info("restored records that recovery had truncated", "partition", p.TopicPartition.String(), "first_offset", first, "log_end_offset", p.log.EndOffset())
		}
		if grew && (i+1 == len(parts) || time.Since(notified) >= maxResumeBackoff) {
			m.cluster.NotifyLogDirEvent(ctx)
			grew, notified = false, time.Now()
		}
	}
	for _, r := range peers {
		r.conn.Close()
	}
}

// resumeStep reports whether it has appended anything.
func (p *Partition) resumeStep(ctx context.Context, v *View, peers map[int32]*repairPeer) bool {
	at, err := p.log.LogEnd()
	if err != nil || p.view.Load().LeaderEpoch != v.LeaderEpoch || ctx.Err() != nil {
		return false
	}
	if p.resume(v.LeaderEpoch, nil) {
		return true
	}
	for _, id := range without(v.Replicas, []int32{p.m.o.BrokerID}) {
		if peers[id] == nil {
			peers[id] = p.newRepairPeer(ctx, id)
		}
		fetch, cancel := context.WithTimeout(ctx, resumeTimeout)
		peers[id].p, peers[id].ctx = p, fetch // the partitions share the connection, and its failure
		set, err := peers[id].fetchAfter(at, v.LeaderEpoch)
		cancel()
		if err == nil && len(set) > 0 && p.resume(v.LeaderEpoch, set) {
			return true
		}
	}
	return false
}

// resume calls storage.Log.Resume unless the leader epoch has ended.
func (p *Partition) resume(epoch int32, set []byte) bool {
	p.role.Lock()
	defer p.role.Unlock()
	v, end := p.view.Load(), p.log.EndOffset()
	if v.Role != Follower || v.LeaderEpoch != epoch || p.resumed.epoch == epoch && end < p.resumed.from {
		return false
	}
	// The fetcher checks the records for divergence when it finds that the log end has moved.
	if !v.leaderless() && slices.Contains(v.ISR, p.m.o.BrokerID) {
		return false
	}
	grew, err := p.log.Resume(set, epoch)
	if grew {
		p.resumed.epoch, p.resumed.from = epoch, p.log.EndOffset()
	}
	if err != nil {
		p.m.events.Warn("failed to restore records that recovery had truncated", "partition", p.TopicPartition.String(), "err", err)
	}
	if grew && v.leaderless() && p.log.DoubtsLastEpoch() {
		p.doubtsEpoch = true
		p.unconfirmed.Store(true)
	}
	return grew
}
