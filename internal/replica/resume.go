package replica

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/record"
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
//
// Once a follower has all of its leader's log, the batches that it could still restore are
// ones that it would have had to truncate. It retires them, or they could appear in an idle
// partition at a later election.

const (
	minResumeBackoff = 50 * time.Millisecond
	maxResumeBackoff = time.Second
	// resumeTimeout bounds a fetch, so that a hung peer leaves time to ask the others.
	resumeTimeout = 2 * time.Second
	// resumeSteps is how many appends one log gets before the others have their turn.
	resumeSteps = 16
	// resumeFetches bounds the responses of one peer that one append may need; see resumeFrom.
	resumeFetches = 4
)

// resumeState is a follower's part in that.
type resumeState struct {
	stuck atomic.Bool // a fetch has failed on the leader's log
	// One more than the leader epoch in which it has reached the high watermark since the last
	// retireCuts, and than the one in which that has nothing left to do.
	caughtUp, retired atomic.Int32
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

// caughtUpWith asks for retireCuts.
func (p *Partition) caughtUpWith(epoch int32) {
	if p.log.HasCuts() && p.resumed.retired.Load() != epoch+1 && p.resumed.caughtUp.Swap(epoch+1) != epoch+1 {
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

// resumeLogs resumes the logs that were reported with a cut or are stuck, and retires the cuts of
// those that have caught up, until ctx ends.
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
		} else if !m.retireEach(ctx) { // which must not delay an election
			retry = time.After(backoff)
		}
	}
}

// retireEach calls retireCuts for the followers that have caught up, and reports whether all are done.
func (m *Manager) retireEach(ctx context.Context) (done bool) {
	peers := map[int32]*repairPeer{}
	done = true
	for _, p := range m.table.all() {
		epoch, v := p.resumed.caughtUp.Swap(0)-1, p.view.Load()
		if epoch < 0 || epoch != v.LeaderEpoch || v.Role != Follower || v.LeaderID < 0 {
			continue
		}
		if !p.retireCuts(ctx, v, peers) {
			p.resumed.caughtUp.CompareAndSwap(0, epoch+1)
			done = false
		}
	}
	for _, r := range peers {
		r.conn.Close()
	}
	return done
}

// retireCuts calls storage.Log.RetireCuts if the leader has no further records: its high watermark
// may be behind committed ones. It returns false if the leader did not respond.
func (p *Partition) retireCuts(ctx context.Context, v *View, peers map[int32]*repairPeer) bool {
	at, err := p.log.LogEnd()
	if cut, _ := p.log.Cut(v.LeaderEpoch); err != nil || cut == wire.CutNone {
		p.resumed.retired.Store(v.LeaderEpoch + 1)
		return true
	}
	set, err := p.fetchToResume(ctx, peers, v.LeaderID, at, v.LeaderEpoch)
	if down := peers[v.LeaderID].down; down != nil && !errors.Is(down, errNothingToAdopt) {
		return false
	}
	if len(set) > 0 {
		return true // the fetcher asks again once it has them
	}
	if p.resumed.retired.Store(v.LeaderEpoch + 1); err != nil {
		return true
	}
	if err := p.log.RetireCuts(); err != nil {
		p.m.events.Warn("failed to rename the records that recovery had truncated", "partition", p.TopicPartition.String(), "err", err)
	}
	return true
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
	return slices.ContainsFunc(without(v.Replicas, []int32{p.m.o.BrokerID}), func(id int32) bool {
		return p.resumeFrom(ctx, peers, id, at, v.LeaderEpoch)
	})
}

// resumeFrom reports whether it has appended a peer's batches. A response ends with a segment, and
// only a later one may show that the peer has the history of the .cut files.
func (p *Partition) resumeFrom(ctx context.Context, peers map[int32]*repairPeer, id int32, at wire.LogEnd, epoch int32) bool {
	var all []byte
	for range resumeFetches {
		set, err := p.fetchToResume(ctx, peers, id, at, epoch)
		if err != nil || len(set) == 0 {
			break
		}
		if all = append(all, set...); p.resume(epoch, all) {
			return true
		}
		for s := record.Split(set); s.Next(); {
			at = wire.LogEnd{Epoch: s.Batch().LeaderEpoch(), Offset: s.Batch().NextOffset()}
		}
	}
	return false
}

// fetchToResume returns the batches that follow a log end on another replica.
func (p *Partition) fetchToResume(ctx context.Context, peers map[int32]*repairPeer, id int32, at wire.LogEnd, epoch int32) ([]byte, error) {
	if peers[id] == nil {
		peers[id] = p.newRepairPeer(ctx, id)
	}
	ctx, cancel := context.WithTimeout(ctx, resumeTimeout)
	defer cancel()
	peers[id].p, peers[id].ctx = p, ctx // the partitions share the connection, and its failure
	return peers[id].fetchAfter(at, epoch)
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
