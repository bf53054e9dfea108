package replica

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// compareSuspect compares a leader's suspect batch; see storage.Comparer.CompareSuspect.
func (p *Partition) compareSuspect(ctx context.Context, peers []storage.Peer, epoch int32) {
	var whole []storage.Peer
	for _, peer := range peers {
		whole = append(whole, wholeLog{peer.(*repairPeer)})
	}
	comparer, before := p.m.o.Storage.NewAwaitedComparer(ctx.Done()), p.view.Load().Adoptions
	comparer.CompareSuspect(p.log, whole, epoch, func(change func() error) error { return p.changeHistory(epoch, change) })
	if p.view.Load().Adoptions != before {
		p.m.adopted(p)
	}
}

// wholeLog is a peer that serves its uncommitted batches too.
type wholeLog struct{ *repairPeer }

func (w wholeLog) Fetch(offset int64) ([]byte, error) { return w.FetchUncommitted(offset) }

// withholdsSuspect reports whether a follower must ask again, because the leader's log has a batch
// with a suspect header. The follower might copy it, or truncate the right one (invariant 19).
func (p *Partition) withholdsSuspect(follower int32) bool {
	if p.log.EndOffset() == 0 || p.log.LatestEpoch() < 0 || !p.log.HasSuspect() { // LatestEpoch loads the log
		return false
	}
	p.log.KeepDoubtfulTail() // the log may have loaded after the election
	p.mu.Lock()
	v := p.view.Load()
	waits := v.Role == Leader && slices.Contains(v.Replicas, follower) && p.mu.comparison.withholds(&p.mu.isr, follower, p.m.o.Now())
	p.mu.Unlock()
	if waits {
		p.log.AwaitSuspect()
	}
	return waits
}

// withholdsUnconfirmed is withholdsSuspect for a follower that might copy a foreign segment. It
// waits for comparisonWait at most, even outside the ISR.
func (p *Partition) withholdsUnconfirmed(follower int32, end int64) bool {
	if !p.log.WithholdsUnconfirmed(end) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	v, c, now := p.view.Load(), &p.mu.comparison, p.m.o.Now()
	return v.Role == Leader && slices.Contains(v.Replicas, follower) && c.withholds(&p.mu.isr, follower, now) && now.Sub(c.withheld[follower]).Abs() < comparisonWait
}

// changeHistory runs a change to the offset or epoch of a batch that a leader has taken over. To
// the lineage and the coordinators, that is an adoption.
func (p *Partition) changeHistory(epoch int32, change func() error) error {
	defer p.changed()
	p.role.Lock()
	defer p.role.Unlock()
	old := p.view.Load()
	if old.Role != Leader || old.LeaderEpoch != epoch {
		return wire.NotLeaderOrFollower
	}
	end := p.log.EndOffset()
	err := change()
	if err != nil && p.log.EndOffset() == end {
		return errors.Join(err, p.log.AssignEpoch(epoch))
	}
	err, end = errors.Join(err, p.log.AssignEpoch(epoch)), p.log.EndOffset()
	v := *old
	v.EpochStart, v.Adoptions = min(v.EpochStart, end), v.Adoptions+1
	inherited := p.inherit(old, &v)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hw.Load() > end {
		p.hw.Store(p.log.HighWatermark())
	}
	p.setInheritedLocked(inherited)
	p.view.Store(&v)
	return err
}
