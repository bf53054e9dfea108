package replica

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/sys/pacing"
)

// A leader that loses its role fails the waiting writes with NOT_LEADER_OR_FOLLOWER, although its successor may
// have them. A producer without idempotence then stores them twice. So a broker that is about to stop first
// pauses its producers, and lets the followers copy what it has stored (invariant 23).
//
// A leader gets no notice of a preferred election. But it stays in the ISR, and so learns as a follower
// what has become of its last writes; see [Partition.AwaitSuccessor].

// handoverPoll is how often a pause checks the high watermarks.
const handoverPoll = time.Millisecond

// Admission is a leader's decision on a producer that wants to append.
type Admission int8

// The results of [Partition.Admit].
const (
	Admitted Admission = iota // the caller must call [Partition.EndAdmission] after its append
	Paused                    // the leadership may be about to move; ask again
	Closed                    // the broker is stopping, and no follower would get the records
)

// Admit precedes the append of a producer that expects a response.
func (p *Partition) Admit() Admission {
	// The count rises first, so that a pause either sees this append or is seen by it.
	p.admitted.Add(1)
	admission := Admission(p.m.admission.Load())
	if admission == Admitted || !p.view.Load().leadsFollowers() {
		return Admitted
	}
	p.admitted.Add(-1)
	return admission
}

// EndAdmission follows an append that was admitted.
func (p *Partition) EndAdmission() { p.admitted.Add(-1) }

// leadsFollowers reports whether this broker leads, and another could take over.
func (v *View) leadsFollowers() bool { return v.Role == Leader && len(v.ISR) > 1 }

// PauseProducers admits no append to the partitions that have in-sync followers until resume is called.
// It returns once those partitions have committed their records, or when ctx ends.
func (m *Manager) PauseProducers(ctx context.Context) (resume func()) {
	m.admission.CompareAndSwap(int32(Admitted), int32(Paused))

	left := m.table.all()
	ends := map[*Partition]int64{}
	for {
		left = slices.DeleteFunc(left, func(p *Partition) bool { return p.readyForHandover(ends) })
		if len(left) == 0 || !pacing.Sleep(ctx, handoverPoll) {
			return func() { m.admission.CompareAndSwap(int32(Paused), int32(Admitted)) }
		}
	}
}

// readyForHandover reports whether a paused partition has acknowledged all that it can. ends holds the offsets
// at which the logs ended once their admitted appends had: coordinators and acks=0 go on writing.
func (p *Partition) readyForHandover(ends map[*Partition]int64) bool {
	if p.undecided.Load() > 0 { // a follower that has left the ISR would never learn their result
		return false
	}

	v := p.view.Load()
	if !v.leadsFollowers() || len(v.Eligible) > 0 { // with the latter, the high watermark stands still
		return true
	}

	end, known := ends[p]
	if !known {
		if p.admitted.Load() > 0 {
			return false
		}
		end = p.log.EndOffset()
	}
	if p.hw.Load() < end {
		ends[p] = end
		return false
	}
	p.completeAcks() // the goroutine that raised the high watermark may not have got there yet
	return true
}

// StopReplicating precedes the end of the followers' connections. It lets them commit what is stored until ctx ends,
// and then fails every write that needs a follower, which would otherwise hold up the shutdown.
func (m *Manager) StopReplicating(ctx context.Context) {
	m.PauseProducers(ctx)
	m.admission.Store(int32(Closed))
	for _, p := range m.table.all() {
		p.completeAcks()
	}
}

// hasLostFollowers reports whether the high watermark can no longer advance, because of StopReplicating.
func (p *Partition) hasLostFollowers(v *View) bool {
	return len(v.ISR) > 1 && Admission(p.m.admission.Load()) == Closed
}

const (
	// successorWait is how long a former leader waits for its successor's high watermark. On a slow disk, its
	// truncations alone take seconds. So this is the clients' request.timeout.ms, after which they have given up.
	successorWait = 30 * time.Second
	successorPoll = 10 * time.Millisecond
)

// FollowsInSync reports whether this broker replicates from a leader, as a member of a large enough ISR.
func (p *Partition) FollowsInSync() bool {
	v := p.view.Load()
	if p.m.cluster == nil || v.Role != Follower || v.LeaderID < 0 {
		return false
	}
	return slices.Contains(v.ISR, p.m.o.BrokerID) && len(v.ISR) >= int(v.MinISR(p.log.Config()))
}

// AwaitSuccessor reports whether the next leader commits the records below offset that this broker has appended as the
// leader in an epoch. It returns false if they are truncated, or if that is not known in time.
func (p *Partition) AwaitSuccessor(ctx context.Context, epoch int32, offset int64) bool {
	ctx, cancel := context.WithTimeout(ctx, successorWait)
	defer cancel()
	p.undecided.Add(1)
	defer p.undecided.Add(-1)

	for p.FollowsInSync() {
		// The high watermark is read first. After a truncation it would pass other records at the same
		// offsets, but those have a later epoch.
		committed := min(p.hw.Load(), p.log.CommitEnd()) >= offset
		if end := p.log.EndOffsetForEpoch(epoch); end.Epoch != epoch || end.EndOffset < offset {
			return false
		}
		if committed || !pacing.Sleep(ctx, successorPoll) {
			return committed
		}
	}
	return false
}
