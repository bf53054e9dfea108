package replica

import (
	"slices"
	"time"
)

// follower is a leader's state for another replica (Kafka's cluster.Replica).
type follower struct {
	id          int32
	hasFetched  bool  // has fetched since it left the ISR, or since the epoch began
	rejected    bool  // it was kept out of the ISR or cut off, and has not advanced since
	rejections  int   // in this leader epoch
	end         int64 // log end offset; -1 until it fetches in this epoch
	start       int64 // log start offset
	caughtUp    time.Time
	fetched     time.Time       // time of the last fetch
	endAtFetch  int64           // the leader's log end offset at that time
	brokerEpoch int64           // -1 if unknown
	session     FollowerSession // nil without a fetch session

	// goal is the log end offset that the leader had at goalAt; see pursue.
	goal   int64
	goalAt time.Time

	move leaderMove
}

// FollowerSession is a follower's fetch session. An incremental fetch implies that the
// fetch offsets of the partitions it omits are unchanged.
type FollowerSession interface {
	LastFetch() time.Time
}

// markCaughtUp advances caughtUp to the session's last fetch. The follower must be at
// the log end offset.
func (f *follower) markCaughtUp() {
	if f.session == nil {
		return
	}
	if last := f.session.LastFetch(); last.After(f.caughtUp) {
		f.caughtUp = last
	}
}

// isrState is a leader's decision logic for ISR membership and the high watermark
// (Kafka's Partition and PartitionState). It has no lock or clock.
type isrState struct {
	local     int32
	followers []follower       // the other assigned replicas
	committed []int32          // the ISR stored in ZooKeeper
	pending   []int32          // the proposed ISR, or nil
	min       int32            // min.insync.replicas
	alive     func(int32) bool // reports whether a broker is registered; nil means all are
	failing   func(int32) bool // see Manager.SetFailing; nil means none is
}

// reset begins a leader epoch. ISR members count as caught up now, which gives them
// replica.lag.time.max.ms to fetch.
func (s *isrState) reset(local int32, replicas, isr []int32, minISR int32, now time.Time) {
	*s = isrState{local: local, committed: slices.Clone(isr), min: minISR, alive: s.alive, failing: s.failing}
	for _, id := range replicas {
		if id == local {
			continue
		}
		f := follower{id: id, end: -1, start: -1, endAtFetch: -1, brokerEpoch: -1}
		if slices.Contains(isr, id) {
			f.caughtUp = now
		}
		s.followers = append(s.followers, f)
	}
}

// renew begins a new epoch of the same leader. The followers' offsets remain valid and
// are kept, so that the high watermark need not wait for each to fetch again
// (Replica.resetReplicaState). A follower that the controller has removed from the ISR is
// forgotten: it may be dead but registered, and must not count as caught up.
func (s *isrState) renew(local int32, replicas, isr []int32, minISR int32, leo int64, now time.Time) {
	old, removed := s.followers, without(s.committed, isr)
	s.reset(local, replicas, isr, minISR, now)
	for i := range s.followers {
		f := &s.followers[i]
		for j := range old {
			if o := &old[j]; o.id == f.id && o.end >= 0 && !slices.Contains(removed, f.id) {
				f.end, f.start, f.brokerEpoch, f.session = o.end, o.start, o.brokerEpoch, o.session
				f.endAtFetch, f.fetched = leo, now
			}
		}
	}
}

func (s *isrState) isAlive(id int32) bool { return s.alive == nil || s.alive(id) }

// propose records a proposed ISR. A follower being removed can rejoin only after
// another fetch, which may precede the response.
func (s *isrState) propose(isr []int32) {
	for i := range s.followers {
		if f := &s.followers[i]; slices.Contains(s.committed, f.id) && !slices.Contains(isr, f.id) {
			f.hasFetched = false
		}
	}
	s.pending = isr
}

// commit records the committed ISR and clears the proposal.
func (s *isrState) commit(isr []int32) { s.committed, s.pending = slices.Clone(isr), nil }

// ineligible records that the controller rejected isr. The high watermark ignores the
// rejected followers until they fetch at a new offset.
func (s *isrState) ineligible(isr []int32) {
	for i := range s.followers {
		if f := &s.followers[i]; slices.Contains(isr, f.id) && !slices.Contains(s.committed, f.id) {
			f.caughtUp, f.rejected = time.Time{}, true
			f.rejections++
		}
	}
}

// appending is called before the leader's log end offset advances from leo.
func (s *isrState) appending(leo int64) {
	for i := range s.followers {
		if f := &s.followers[i]; f.end == leo {
			f.markCaughtUp()
		}
	}
}

// maximal returns the size of the ISR, including pending additions.
func (s *isrState) maximal() int { return max(len(s.committed), len(s.pending)) }

// minISR returns min.insync.replicas, capped at the replication factor.
func (s *isrState) minISR() int { return min(int(s.min), len(s.followers)+1) }

// underMin reports whether acks=all must be rejected.
func (s *isrState) underMin() bool { return len(s.committed) < s.minISR() }

// solo reports whether the high watermark depends on the leader alone.
func (s *isrState) solo() bool {
	return len(s.followers) == 0 && len(s.committed) == 1 && s.pending == nil
}

// inMaximal reports whether a replica is in the ISR or being added to it. A pending
// shrink does not count: until it is committed, a leader may still be elected from the
// larger set.
func (s *isrState) inMaximal(id int32) bool {
	return slices.Contains(s.committed, id) || slices.Contains(s.pending, id)
}

// highWatermark returns the new high watermark, never less than current. It is the
// minimum log end offset of the leader, the maximal ISR and the live, caught-up
// followers outside it; without the latter, a returning replica might never reach it.
// It does not advance while the ISR is below min.insync.replicas (KAFKA-15583).
func (s *isrState) highWatermark(leo, current int64, now time.Time, lag time.Duration) int64 {
	if s.underMin() {
		return current
	}
	hw := leo
	for i := range s.followers {
		f := &s.followers[i]
		if s.inMaximal(f.id) || s.aboutToJoin(f, now, lag) {
			hw = min(hw, f.end)
		}
	}
	return max(hw, current)
}

// aboutToJoin reports whether a follower outside the ISR is worth waiting for.
func (s *isrState) aboutToJoin(f *follower, now time.Time, lag time.Duration) bool {
	caughtUp := f.end >= 0 && !f.rejected && now.Sub(f.caughtUp) <= lag
	failing := s.failing != nil && s.failing(f.id)
	return caughtUp && !failing && s.isAlive(f.id)
}

// fetched records a follower's fetch at offset, when the leader's log end offset was
// leo. It returns false for an unknown follower.
func (s *isrState) fetched(id int32, offset, start, leo int64, now time.Time) bool {
	for i := range s.followers {
		f := &s.followers[i]
		if f.id != id {
			continue
		}
		if offset >= leo {
			f.caughtUp = now
		} else if f.endAtFetch >= 0 && offset >= f.endAtFetch && f.fetched.After(f.caughtUp) {
			f.caughtUp = f.fetched
		}
		f.rejected = f.rejected && offset == f.end
		f.end, f.start, f.fetched, f.endAtFetch, f.hasFetched = offset, start, now, leo, true
		return true
	}
	return false
}

// pursue tracks the progress of a follower that pipelines its fetches. Under steady load
// each of its offsets is a round trip old, and so below the log end offset at its
// previous fetch. It is measured against one such offset until it has reached that.
func (s *isrState) pursue(id int32, offset, leo int64, now time.Time) {
	for i := range s.followers {
		f := &s.followers[i]
		if f.id != id || !f.goalAt.IsZero() && offset < f.goal {
			continue
		}
		if f.goalAt.After(f.caughtUp) {
			f.caughtUp = f.goalAt
		}
		f.goal, f.goalAt = leo, now
	}
}

// setSession records a follower's fetch session and broker epoch.
func (s *isrState) setSession(id int32, session FollowerSession, brokerEpoch int64) {
	for i := range s.followers {
		if f := &s.followers[i]; f.id == id {
			f.session, f.brokerEpoch = session, brokerEpoch
		}
	}
}

// toExpand reports whether a follower may join the ISR: it has reached the high
// watermark and the start of this leader epoch, and no change is pending.
func (s *isrState) toExpand(id int32, hw, epochStart int64) bool {
	if s.pending != nil || s.inMaximal(id) {
		return false
	}
	for i := range s.followers {
		if f := &s.followers[i]; f.id == id {
			return f.hasFetched && f.end >= hw && f.end >= epochStart
		}
	}
	return false
}

// expansion returns the ISR with all followers that may join it now, or nil.
func (s *isrState) expansion(hw, epochStart int64) []int32 {
	var add []int32
	var next *follower // the candidate with the fewest rejections
	rejections := 0
	for i := range s.followers {
		if f := &s.followers[i]; s.toExpand(f.id, hw, epochStart) && s.isAlive(f.id) {
			add, rejections = append(add, f.id), rejections+f.rejections
			if next == nil || f.rejections < next.rejections {
				next = f
			}
		}
	}
	if rejections > 0 {
		add = []int32{next.id} // one ineligible follower fails a whole proposal, so they take turns
	}
	if add == nil {
		return nil
	}
	return append(slices.Clone(s.committed), add...)
}

// shrunk returns the ISR without its lagging followers, or nil if there are none.
func (s *isrState) shrunk(leo int64, now time.Time, lag time.Duration) []int32 {
	out := s.toShrink(leo, now, lag)
	if out == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.committed), func(id int32) bool { return slices.Contains(out, id) })
}

// dropLagging returns the ISR without one follower, or nil unless that lags and enough
// remain. The high watermark will not wait for its return, although it caught up recently.
func (s *isrState) dropLagging(id int32, leo int64, now time.Time, lag time.Duration) []int32 {
	if int32(len(s.committed)) <= s.min || !slices.Contains(s.toShrink(leo, now, lag), id) {
		return nil
	}
	s.followers[slices.IndexFunc(s.followers, func(f follower) bool { return f.id == id })].rejected = true
	return without(s.committed, []int32{id})
}

// toShrink returns the members of the ISR that have fallen behind for longer
// than replica.lag.time.max.ms.
func (s *isrState) toShrink(leo int64, now time.Time, lag time.Duration) []int32 {
	if s.pending != nil {
		return nil
	}
	var out []int32
	for i := range s.followers {
		f := &s.followers[i]
		if slices.Contains(s.committed, f.id) && f.end != leo && now.Sub(f.caughtUp) > lag {
			out = append(out, f.id)
		}
	}
	return out
}

// afterAppend returns the state of a produce request that waits for offset
// (exclusive).
func (s *isrState) afterAppend(hw, offset int64) ackState {
	switch {
	case hw < offset:
		return ackWaits
	case s.maximal() < s.minISR():
		return ackTooFew
	default:
		return ackDone
	}
}

// ackState is the state of a produce request with acks=all.
type ackState int8

const (
	ackWaits  ackState = iota
	ackDone            // replicated
	ackTooFew          // replicated, but the ISR is below min.insync.replicas now
)
