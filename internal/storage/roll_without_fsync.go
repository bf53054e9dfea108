package storage

import (
	"errors"

	"barnabas/internal/storage/segment"
)

// SetReplicated records whether the partition has other replicas.
func (l *Log) SetReplicated(replicated bool) { l.replicated.Store(replicated) }

// followsTornTail reports whether a gap before s, found by recovery, is due to a power
// loss. The other offsets guard against a stale mark, left by another broker's run.
func (ld *loader) followsTornTail(s *segment.Segment) bool {
	l := ld.log
	d := l.dir()
	return l.mark().Exists() && !d.sameCache && d.cleanAt.IsZero() && s.Base > max(l.mark().Offset(), l.found.recovery, l.cleaned.Load())
}

// endAtTornTail removes the segments from index i on.
func (ld *loader) endAtTornTail(segs []*segment.Segment, i int, end int64) ([]*segment.Segment, int64, error) {
	if segment.AllEmpty(segs[i:]) {
		return ld.dropEmpty(segs, i, end)
	}
	return ld.quarantineFrom(segs, i, end, false, errors.New("a power loss dropped unsynced records before it"))
}

// allowGapsBelow raises the mark to at least offset, a segment's base, before the
// segments below it are rewritten. The caller holds maintenance.
func (l *Log) allowGapsBelow(offset int64) error {
	if !l.mark().Exists() || l.mark().Offset() >= offset {
		return nil
	}
	end, err := l.syncHeld(nil)
	if err != nil {
		return err
	}
	return l.mark().Raise(offset, end)
}

// syncBeforeDeletion precedes the deletion of the segments below base. If a power loss
// dropped the name of the segment at base, the log would start beyond its records, or
// again at zero. The caller holds maintenance.
func (l *Log) syncBeforeDeletion(base int64) error {
	if !l.mark().Exists() {
		if l.flushed.Load() > base {
			return nil
		}
		return l.files().Sync()
	}
	if l.flushed.Load() <= base {
		if _, err := l.syncHeld(nil); err != nil {
			return err
		}
	}
	if err := l.allowGapsBelow(base); err == nil || !l.dir().Online() {
		return err
	}
	l.blockAppends() // the disk is full, and the deletion frees space
	defer l.unblockAppends()
	return l.dropMark()
}

// dropMark syncs the inactive segments and removes the mark. The caller holds
// maintenance and has blocked appends.
func (l *Log) dropMark() error {
	if !l.mark().Exists() {
		return nil
	}
	if l.flushed.Load() < l.segments.Active().Base || l.files().Unsynced() { // or a crash could restore a lower mark alone
		if _, err := l.syncHeld(nil); err != nil {
			return err
		}
	}
	return l.mark().Drop()
}

// updateMark completes a checkpoint that began when the active segment was at base.
// last is as in checkpointHeld.
func (l *Log) updateMark(base, end int64, last bool) error {
	if last {
		return l.dropMark()
	}
	if end == base && !l.mark().Exists() { // the active segment may have no file yet
		return nil
	}
	if !l.replicated.Load() && !l.mark().Exists() { // its rolls wait for no fsync anyway
		return nil
	}
	err := l.mark().Raise(base, end)
	if !l.dir().Online() { // a full disk does not fail the checkpoint
		return err
	}
	return nil
}

// needsMark reports whether the log is halfway to a roll that would wait for an fsync.
func (l *Log) needsMark(segmentBytes int32) bool {
	if l.mark().Durable() || !l.replicated.Load() {
		return false
	}
	halfway := l.segments.ActiveSize() > int64(segmentBytes)/2
	return halfway && l.mark().Request()
}

// errOverGap means that a follower's set would leave a gap, which the mark rules out.
var errOverGap = errors.New("append over a gap")

// appendOverGap is the slow path of AppendFollower, taken by a replica that catches up
// on a compacted log.
func (l *Log) appendOverGap(set []byte, sum segment.Summary) (AppendInfo, error) {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := l.readyLoaded(); err != nil {
		return AppendInfo{}, err
	}
	l.blockAppends()
	err := l.dropMark()
	l.unblockAppends()
	if err != nil {
		return AppendInfo{}, err
	}
	sum.OverGap = true
	l.lockIdle()
	defer l.mu.Unlock()
	return l.appendFollowerLocked(set, sum)
}

// syncBeforeRoll makes the active segment of a replicated or fsynced log without a mark durable
// before another follows it. Appends are blocked and mu is not held.
func (l *Log) syncBeforeRoll() error {
	if !l.rollNeedsSync() {
		return nil
	}
	s := l.segments.Active()
	if err := l.files().SyncSegment(s); err != nil || l.flushed.Load() > s.Base { // then its directory entry is durable
		return err
	}
	return l.files().Sync()
}

func (l *Log) rollNeedsSync() bool {
	unsynced := l.segments.Active().Size.Load() > 0 && l.flushed.Load() < l.segments.End()
	gapMatters := l.replicated.Load() || l.SyncsEachAppend() // no power loss may leave a sign of loss in the latter
	return unsynced && gapMatters && !l.mark().Durable()
}
