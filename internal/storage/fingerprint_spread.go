package storage

import (
	"errors"
	"slices"

	"barnabas/internal/protocol/wire"
)

// A foreign segment that is longer than the right one has records that no peer contradicts. These
// checks keep them from spreading before the segment has been compared, and from outlasting its repair.

// ErrOtherRecords is returned by [Log.CheckContinues].
var ErrOtherRecords = errors.New("it has other records at this log's last offsets")

// CheckContinues fails if a peer that claims to continue this log has another record in place of one of
// the last batch. Then one of the two has a foreign segment.
func (l *Log) CheckContinues(p Peer) error {
	end := l.EndOffset()
	own, err := l.sampleAt(max(end-1, l.start.Load()), end)
	if err != nil || len(own) == 0 { // a damaged log is no evidence
		return nil
	}
	b := firstBatchOf(p, end-1)
	if v, ok := firstShared(own, sampleIn(b)); ok && !v.same && b.LeaderEpoch() == own[0].LeaderEpoch() {
		return ErrOtherRecords
	}
	return nil
}

// WithholdsUnconfirmed reports whether a follower would copy records of an earlier process that may be
// foreign, and have not been compared yet. That requires a log that loading had to recover.
func (l *Log) WithholdsUnconfirmed(followerEnd int64) bool {
	return l.uncompared.Load() && followerEnd < l.endAfterRecovery.Load()
}

// dropForeignTail lets the repair of an overruled segment leave a gap for its offsets beyond the log end of
// the last clean shutdown. This log never had them, so a leader would wait for them in vain.
func (l *Log) dropForeignTail(s *segment) {
	if d := s.damage.Load(); d != nil && l.found.clean && l.found.known {
		if h := d.holes[0]; h.first <= l.found.recovery && l.found.recovery < h.end && h.end == l.endAfterRecovery.Load() {
			l.AcceptLoss(wire.Loss{First: l.found.recovery, End: h.end})
		}
	}
}

// foreignTail counts the offsets of a rewrite that dropForeignTail has given up. They are no loss.
func (r *rewrite) foreignTail() int64 {
	if l := r.log; r.group[0].fingerprints().foreignBelow > 0 && l.found.clean && l.found.known && r.hole.end == l.endAfterRecovery.Load() {
		return max(r.hole.end-max(l.found.recovery, r.hole.first), 0)
	}
	return 0
}

// reloadForeignProducers rebuilds the producer state after the repair of a segment that the peers have
// overruled, if recovery may have replayed its batches. Their sequence numbers would make new ones duplicates.
func (r *rewrite) reloadForeignProducers() error {
	l, s := r.log, r.group[0]
	if s.fingerprints().foreignBelow == 0 || r.hole.first > s.base {
		return nil
	}
	return l.exclusive(func() error {
		if r.end < min(l.found.recovery, l.loadedEnd) {
			return nil
		}
		l.mu.Lock()
		l.mu.snapshots = slices.DeleteFunc(l.mu.snapshots, func(p pendingSnapshot) bool { return p.offset > s.base })
		l.mu.Unlock()
		if err := errors.Join(l.removeSnapshots(func(offset int64) bool { return offset > s.base }), l.dir().syncDir(l.path())); err != nil {
			return err
		}
		return l.reloadProducers(*l.segments.Load(), l.tail.end.Load())
	})
}
