package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// A replica whose log has damage (storage.Damage) copies the range from the other
// replicas, in any role, and keeps serving the rest of the log. Until several attempts
// have failed, it also hands leadership over and stays out of the ISR, so that clients
// and reassignments rely on an intact replica. After that it takes part again: if no
// replica has the range, staying out would only cost availability.

const (
	repairInterval   = 250 * time.Millisecond
	maxRepairBackoff = 5 * time.Second
	// stalledBackoff is reached by the fourth failure, later than a race at startup.
	stalledBackoff = 2 * time.Second
)

// repairState is a partition's part in repairs.
type repairState struct {
	// failure is the last failed attempt at the present damage, or nil.
	failure atomic.Pointer[repairFailure]
	// suspect is one more than an offset at which a follower is stuck, or 0.
	suspect atomic.Int64
	// tombstonesHeld is when the cleaner began to wait for replicas to catch up, or nil.
	tombstonesHeld atomic.Pointer[time.Time]
}

type repairFailure struct {
	err     error
	backoff time.Duration
	retryAt time.Time
}

// RepairError returns why the last attempt to repair the log failed, or nil.
func (p *Partition) RepairError() error {
	if f := p.repair.failure.Load(); f != nil {
		return f.err
	}
	return nil
}

func (p *Partition) repairStalled() bool {
	f := p.repair.failure.Load()
	return f != nil && f.backoff >= stalledBackoff
}

// AcceptLoss lets the next repair drop the offsets of a loss that no replica has; see
// storage.Log.AcceptLoss.
func (p *Partition) AcceptLoss(loss wire.Loss) (damaged, changed bool) {
	if p.log == nil {
		return false, false
	}
	damaged, changed = p.log.AcceptLoss(loss)
	if f := p.repair.failure.Load(); changed && f != nil {
		p.repair.failure.CompareAndSwap(f, &repairFailure{err: f.err, backoff: f.backoff}) // retry now
	}
	return damaged, changed
}

// Repairing reports whether the log is damaged, and its repair is not known to fail.
func (p *Partition) Repairing() bool { return p.log != nil && p.log.Damaged() && !p.repairStalled() }

// awaitsRepair reports whether a follower must not fetch, lest it join the ISR.
func (p *Partition) awaitsRepair() bool {
	return p.Repairing() && !slices.Contains(p.view.Load().ISR, p.m.o.BrokerID)
}

// yieldsForDamage reports whether a leader's damage is a reason for another to lead.
func (p *Partition) yieldsForDamage() bool {
	v := p.view.Load()
	if v.Role != Leader || p.m.cluster == nil {
		return false
	}
	damage, hw := p.log.Damage(), p.hw.Load()
	if len(damage) == 0 {
		return false
	}
	others := slices.DeleteFunc(without(v.ISR, []int32{p.m.o.BrokerID}), func(id int32) bool { return !p.m.isAlive(id) })
	if damage[len(damage)-1].End > hw { // no follower can get past it
		return len(others) > 0
	}
	// Neither records of acks=1 nor the minimum ISR are worth a handover.
	return !p.repairStalled() && hw >= p.log.EndOffset() && len(others) >= max(1, int(p.log.Config().MinInsyncReplicas))
}

func (m *Manager) isAlive(id int32) bool { return m.cluster.Alive == nil || m.cluster.Alive(id) }

// suspectLocked notes a follower that fetches an offset again although there were
// records for it: it may have rejected them. A pipelined fetch repeats its offset while
// the records are in flight. The caller holds p.mu.
func (p *Partition) suspectLocked(fetch *FollowerFetch) {
	if fetch.Pipelined {
		return
	}
	for i := range p.mu.isr.followers {
		if f := &p.mu.isr.followers[i]; f.id == fetch.Replica && f.end == fetch.Offset && f.end < f.endAtFetch {
			p.repair.suspect.Store(fetch.Offset + 1)
			p.m.suspects.Store(true)
		}
	}
}

// verifySuspects checks the records that followers are stuck at.
func (m *Manager) verifySuspects() {
	if !m.suspects.Swap(false) {
		return
	}
	for _, p := range m.table.all() {
		if offset := p.repair.suspect.Swap(0) - 1; offset >= 0 && !p.Throttled() {
			p.log.Verify(offset, m.cluster.Config.Load().Int("replica.fetch.max.bytes"))
			p.log.DoubtOverlap(offset)
		}
	}
}

// repairLogs repairs one log at a time, until ctx ends.
func (m *Manager) repairLogs(ctx context.Context) {
	tick := time.NewTicker(repairInterval)
	defer tick.Stop()
	var failed []*Partition
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		m.verifySuspects()
		var due []*Partition
		for _, log := range m.o.Storage.DamagedLogs() {
			if p := m.Partition(log.Partition()); p != nil && p.log == log {
				if f := p.repair.failure.Load(); f == nil || !time.Now().Before(f.retryAt) {
					due = append(due, p)
				}
			}
		}
		if m.cluster.NotifyLogDirEvent != nil && slices.ContainsFunc(due, (*Partition).yieldsForDamage) {
			m.cluster.NotifyLogDirEvent(ctx)
		}
		for _, p := range due {
			if err := p.repairLog(ctx); err != nil && ctx.Err() == nil && p.repairFailed(err) {
				failed = append(failed, p)
			}
		}
		failed = slices.DeleteFunc(failed, func(p *Partition) bool {
			if p.log.Damaged() { // retention and truncation can end it too
				return false
			}
			p.repair.failure.Store(nil)
			return true
		})
	}
}

// repairFailed schedules the next attempt, and reports whether this was the first.
func (p *Partition) repairFailed(err error) (first bool) {
	last, f := p.repair.failure.Load(), &repairFailure{err: err, backoff: repairInterval}
	if last != nil {
		f.backoff = min(2*last.backoff, maxRepairBackoff)
	} else {
		p.m.events.Warn("failed to repair log; retrying with backoff, see barnabas why", "partition", p.TopicPartition.String(), "err", err)
	}
	f.retryAt = time.Now().Add(f.backoff)
	p.repair.failure.Store(f)
	return last == nil
}

func (p *Partition) repairLog(ctx context.Context) error {
	v := p.view.Load()
	if len(v.Replicas) == 1 && !p.log.Config().Compact {
		if err := p.skipRemovedPrefix(); err != nil {
			return err
		}
	}
	var peers []storage.Peer
	var asked []*recordingPeer
	for _, id := range without(v.Replicas, []int32{p.m.o.BrokerID}) {
		peer := &recordingPeer{p.newRepairPeer(ctx, id), map[int64]error{}}
		defer peer.conn.Close()
		if asked = append(asked, peer); id == v.LeaderID {
			peers = slices.Insert(peers, 0, storage.Peer(peer))
		} else {
			peers = append(peers, peer)
		}
	}
	err := p.m.o.Storage.Repair(p.log, peers)
	if err != nil {
		if skipErr := p.skipDeletedRange(asked); skipErr != nil || !p.log.Damaged() {
			return skipErr
		}
	}
	return err
}

// recordingPeer notes the offsets for which a peer returned no batches.
type recordingPeer struct {
	*repairPeer
	unserved map[int64]error // nil for an empty response
}

func (r *recordingPeer) Fetch(offset int64) ([]byte, error) {
	set, err := r.repairPeer.Fetch(offset)
	if len(set) == 0 && err == nil {
		set = r.fetchCommittedHere(offset)
	}
	if len(set) == 0 {
		r.unserved[offset] = err
	}
	return set, err
}

// fetchCommittedHere returns batches above the peer's high watermark that are below this
// replica's, in place of corrupt ones of the same leader epoch. A follower that cannot
// fetch past its leader's damage never learns that they are committed.
func (r *repairPeer) fetchCommittedHere(offset int64) []byte {
	log, hw := r.p.log, r.p.hw.Load()
	epoch := log.EpochForOffset(offset)
	corrupt := func(d storage.Damage) bool { return !d.Missing && d.First <= offset && offset < d.End }
	if offset >= hw || epoch < 0 || !slices.ContainsFunc(log.Damage(), corrupt) {
		return nil
	}
	set, _ := r.fetchAfter(wire.LogEnd{Epoch: epoch, Offset: offset}, -1) // the caller reports the first response
	n := 0
	for s := record.Split(set); s.Next() && s.Batch().LeaderEpoch() == epoch && s.Batch().LastOffset() < hw; {
		n += len(s.Batch())
	}
	return set[:n]
}

// skipDeletedRange moves a leader's log start offset past damage that no peer can supply
// because retention or DeleteRecords has removed it there. Replicas apply retention
// independently, and only followers adopt another's start offset. Intact records before
// the damage go too, but never on the evidence of one follower's disk alone.
func (p *Partition) skipDeletedRange(peers []*recordingPeer) error {
	if p.view.Load().Role != Leader || len(peers) == 0 {
		return nil
	}
	first := p.log.StartOffset()
	start := first
	for _, d := range p.log.Damage() {
		if d.First > start && !p.log.Config().Delete {
			break // intact records would go too
		}
		for offset := range peers[0].unserved {
			if offset < d.First || offset >= d.End {
				continue
			}
			end, followers := p.deletedUpTo(offset, peers)
			if followers > 1 || followers == 1 && (d.First <= start || p.log.ExpiredBefore(d.First, p.m.o.Now())) {
				start = max(start, min(end, d.End, p.hw.Load()))
			}
		}
	}
	if start == first {
		return nil
	}
	p.m.o.Logger.Warn("the other replicas have deleted records that are missing or corrupt here; adopting their log start offset",
		"partition", p.TopicPartition.String(), "first_offset", first, "log_start_offset", start)
	defer p.StartMoved()
	return p.log.RaiseStartOffset(start)
}

// deletedUpTo returns the lowest log start offset of the followers that have deleted an
// offset, and their number, which is 0 if another may still supply it.
func (p *Partition) deletedUpTo(offset int64, peers []*recordingPeer) (start int64, followers int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.mu.isr.followers {
		i := slices.IndexFunc(peers, func(r *recordingPeer) bool { return r.id == f.id })
		if i < 0 {
			return 0, 0
		}
		switch err, asked := peers[i].unserved[offset]; {
		case !asked:
			return 0, 0
		case errors.Is(err, wire.OffsetOutOfRange) && f.start > offset:
			start, followers = min(cmp.Or(start, f.start), f.start), followers+1
		case errors.Is(err, errPeerDamaged):
		case (err == nil || errors.Is(err, wire.OffsetOutOfRange)) && f.end <= offset && !slices.Contains(p.mu.isr.committed, f.id):
			// It cannot replicate past the damage.
		default:
			return 0, 0
		}
	}
	return start, followers
}

// skipRemovedPrefix treats the removal of the oldest segments of a partition's only
// replica as retention, as Kafka does. Reads of them fail with OFFSET_OUT_OF_RANGE.
func (p *Partition) skipRemovedPrefix() error {
	first := p.log.StartOffset()
	start := first
	for _, d := range p.log.Damage() {
		if d.Missing && d.First == start {
			start = d.End
		}
	}
	if start == first {
		return nil
	}
	p.m.o.Logger.Error("the only replica of a partition has lost its oldest segments", "partition", p.TopicPartition.String(), "first_offset", first, "log_start_offset", start)
	defer p.StartMoved()
	return p.log.RaiseStartOffset(start)
}
