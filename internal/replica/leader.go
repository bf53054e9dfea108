package replica

import (
	"cmp"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
)

// FollowerFetch is a follower's position, from its Fetch request.
type FollowerFetch struct {
	Replica     int32
	BrokerEpoch int64 // -1 if absent
	Offset      int64 // its log end offset
	LogStart    int64
	LeaderEpoch int32           // the follower's current leader epoch; -1 if absent
	Session     FollowerSession // nil without a fetch session
	Pipelined   bool            // later records may be in flight
}

// Follows returns an error code unless the fetching broker is an assigned replica. The
// leader's assignment may be older than the follower's
// (Partition.followerReplicaOrThrow).
func (p *Partition) Follows(f *FollowerFetch) wire.Code {
	if slices.Contains(p.view.Load().Replicas, f.Replica) && f.Replica != p.m.o.BrokerID {
		return wire.None
	}
	if f.LeaderEpoch >= 0 {
		return wire.UnknownLeaderEpoch
	}
	return wire.NotLeaderOrFollower
}

// Withholds reports whether a follower must retry its fetch, because a wire.FetchFence has to be
// withdrawn first. The caller has read the log end offset, and sends nothing beyond it.
// It holds no lock of the partition: the first fetch of an absent follower waits for an fsync.
func (p *Partition) Withholds(follower int32) bool {
	return p.m.o.Withholds != nil && p.m.o.Withholds(p.TopicPartition, follower)
}

// Fetched records a follower's position, read when the leader's log end offset was
// leo. The high watermark may advance, and the follower may join the ISR.
func (p *Partition) Fetched(f *FollowerFetch, leo int64) {
	old := p.view.Load()
	if old.Role != Leader || f.LeaderEpoch >= 0 && f.LeaderEpoch != old.LeaderEpoch {
		return
	}

	now, end := p.m.o.Now(), p.log.CommitEnd()
	p.mu.Lock()
	v := p.view.Load() // under the lock, so that a proposal uses the current partition epoch
	p.suspectLocked(f)
	if v.Role != Leader || v.LeaderEpoch != old.LeaderEpoch || !p.mu.isr.fetched(f.Replica, f.Offset, f.LogStart, leo, now) {
		p.mu.Unlock()
		return
	}

	if f.Pipelined {
		p.mu.isr.pursue(f.Replica, f.Offset, leo, now)
	}
	p.mu.isr.setSession(f.Replica, f.Session, f.BrokerEpoch)
	moved := p.commitLocked(end, now)
	change := p.expandLocked(v, p.hw.Load())
	p.mu.Unlock()

	if !p.m.fetched.Load() { // spares the shared cache line
		p.m.fetched.Store(true)
	}
	if moved {
		p.raised()
		p.notifyCommitted()
	}
	p.m.submit(change)

	if end < f.Offset { // end was read during an fsync that the follower did not wait for
		p.advance(p.log.CommitEnd(), 0)
	}
}

// Nearest chooses a consumer's preferred read replica: of the in-sync followers that
// satisfy near and have the offset, the one with the highest log end offset, then the
// most recently caught up (RackAwareReplicaSelector). It returns false if the leader
// should serve the consumer.
func (p *Partition) Nearest(offset int64, near func(broker int32) bool) (int32, bool) {
	if p.view.Load().Role != Leader {
		return -1, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var best *follower
	for i := range p.mu.isr.followers {
		f := &p.mu.isr.followers[i]
		if f.end < offset || f.start > offset || !slices.Contains(p.mu.isr.committed, f.id) || !near(f.id) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(f.end, best.end), f.caughtUp.Compare(best.caughtUp), cmp.Compare(f.id, best.id)) > 0 {
			best = f
		}
	}
	if best == nil {
		return -1, false
	}
	return best.id, true
}

// LowWatermark returns the minimum log start offset of the leader and its live
// followers, for DeleteRecords. It returns false until every member of the ISR has
// reported one.
func (p *Partition) LowWatermark(alive func(int32) bool) (int64, bool) {
	low := p.log.SavedStart()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.mu.isr.followers {
		f := &p.mu.isr.followers[i]
		if alive != nil && !alive(f.id) {
			continue
		}
		if f.start < 0 && !p.mu.isr.inMaximal(f.id) {
			continue // it does not fetch, as on a full disk, and so counts like one that is down
		}
		if f.start < 0 {
			return -1, false
		}
		low = min(low, f.start)
	}
	return low, true
}

// FollowersBelow returns the in-sync followers of a leader whose logs start below an offset, and the lowest of those starts.
func (p *Partition) FollowersBelow(offset int64) (ids []int32, lowest int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.view.Load().Role != Leader {
		return nil, offset
	}

	lowest = offset
	for _, f := range p.mu.isr.followers {
		if 0 <= f.start && f.start < offset && p.mu.isr.inMaximal(f.id) {
			ids = append(ids, f.id)
			lowest = min(lowest, f.start)
		}
	}
	return ids, lowest
}

// Inactive reports whether a follower has stopped replicating from this leader: it is
// outside the maximal ISR, and has not fetched in this leader epoch or for
// replica.lag.time.max.ms. lastFetch is no earlier than its last fetch.
func (p *Partition) Inactive(id int32) (inactive bool, lastFetch time.Time) {
	now, lag := p.m.o.Now(), p.m.o.LagTime()
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.mu.isr.followers, func(f follower) bool { return f.id == id })
	if i < 0 || p.view.Load().Role != Leader {
		return false, lastFetch
	}
	f := &p.mu.isr.followers[i]
	if lastFetch = f.fetched; f.session != nil && f.session.LastFetch().After(lastFetch) {
		lastFetch = f.session.LastFetch()
	}
	return !p.mu.isr.inMaximal(id) && (!f.hasFetched || now.Sub(lastFetch) > lag), lastFetch
}
