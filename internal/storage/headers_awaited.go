package storage

import (
	"maps"
	"math"
	"slices"
	"time"
)

// A leader whose own epoch is wrong would tell its followers to drop the evidence. So a truncation
// at a batch in doubt waits for its comparison, which does not queue behind the others: those may
// take hours.

// maxTruncationDelay bounds defersAt.
const maxTruncationDelay = 2 * time.Second

// Awaited is an offset in doubt that a truncation waits for.
type Awaited struct {
	Log    *Log
	Offset int64
}

func (d *headerDoubts) has(offset int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.ranges, func(r offsetRange) bool { return r.first <= offset && offset < r.end })
}

// DefersTruncation reports whether a leader should not yet give a follower the end of its last epoch,
// from [Log.EndOffsetForEpoch]. The follower's log ends at followerEnd, or that is -1.
func (l *Log) DefersTruncation(end EpochEnd, epoch int32, followerEnd int64) bool {
	return l.defersAt(end.EndOffset) ||
		end.Epoch < epoch && l.defersAt(end.EndOffset-1) || // the batch before it may be in the follower's epoch
		end.EndOffset >= 0 && l.lacksAny(end.EndOffset, followerEnd)
}

// defersAt reports whether a truncation waits for the comparison of the batch at an offset.
func (l *Log) defersAt(offset int64) bool {
	if !l.doubts.has(offset) {
		return false
	}
	now := l.dir().now()
	l.doubts.deferredAt.CompareAndSwap(nil, &now)
	if since := l.doubts.deferredAt.Load(); since == nil || now.Sub(*since).Abs() >= maxTruncationDelay {
		return false
	}
	l.await(offset)
	return true
}

// lacksAny reports whether one of the offsets [first, end) is damaged, after verifying the first
// MiB of them. A leader then truncates no follower there. If a corrupt epoch is all that has
// diverged, the follower may have the last intact copy; otherwise it could not fetch past the damage.
func (l *Log) lacksAny(first, end int64) bool {
	if first = max(first, l.start.Load()); first >= end {
		return false
	}
	if s, err := l.Read(first, 1<<20, end, true); err == nil { // an error is recorded as damage
		s.Release()
	}
	return slices.ContainsFunc(l.Damage(), func(d Damage) bool { return max(d.First, first) < min(d.End, end) })
}

func (l *Log) await(offset int64) {
	d := l.dir()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.awaited == nil {
		d.mu.awaited = map[Awaited]struct{}{}
	}
	d.mu.awaited[Awaited{l, offset}] = struct{}{}
}

// TakeAwaited returns the work for [Comparer.CompareAwaited] since the last call.
func (m *Manager) TakeAwaited() (all []Awaited) {
	for _, d := range m.dirs {
		d.mu.Lock()
		all, d.mu.awaited = slices.AppendSeq(all, maps.Keys(d.mu.awaited)), nil
		d.mu.Unlock()
	}
	return all
}

// NewAwaitedComparer returns a Comparer without a rate limit, for [Comparer.CompareAwaited].
func (m *Manager) NewAwaitedComparer(cancel <-chan struct{}) *Comparer {
	return &Comparer{m, newPace(math.MaxInt64), cancel}
}

// CompareAwaited is Compare for the batches on both sides of an awaited offset. While they stay in
// doubt and the truncation waits, TakeAwaited returns the offset again. It may run beside another
// Comparer's Compare, which is left to save the result.
func (c *Comparer) CompareAwaited(a Awaited, peers []Peer, leaderEpoch int32) {
	l := a.Log
	if l.ready() != nil || !l.doubts.has(a.Offset) {
		return
	}
	run := comparison{Comparer: c, log: l, peers: peers, leaderEpoch: leaderEpoch}
	for r := (offsetRange{max(a.Offset-1, l.start.Load()), a.Offset + 1}); !r.empty(); {
		r.first = run.step(r)
	}
	if !l.defersAt(a.Offset) && !l.doubts.has(a.Offset) {
		l.doubts.deferredAt.Store(nil) // the log's other doubts get a wait of their own
	}
}
