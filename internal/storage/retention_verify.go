package storage

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
)

// Nothing confirms the timestamps of missing or corrupt records: their time index may be lost, or
// rebuilt without them, and they may be newer than their neighbors. So their segment waits for its
// repair for retention.ms, within these limits, and for the shortest time if disk space is low.
const (
	minRepairWait = time.Minute
	maxRepairWait = 24 * time.Hour
)

// exceedsRetention reports whether the first of the segments is older than retention.ms. A damaged
// one must also have been written that long ago. The caller holds maintenance.
func (l *Log) exceedsRetention(segs []*segment.Segment, retentionMs, now int64) (bool, error) {
	s, start := segs[0], l.segments.Start()
	largest, err := l.verifiedLargest(s)
	if err == nil && now-largest > retentionMs && len(segs) > 1 && s.Damage.Load() == nil && s.Foreign() { // and so is the timestamp
		err = l.inspectInactive(s, segs[1].Base)
	}
	damage := s.Damage.Load()
	if damage == nil || err != nil && err != segment.ErrStale {
		return err == nil && now-largest > retentionMs, err
	}
	if err == nil && !slices.ContainsFunc(damage.Holes, func(h segment.Extent) bool { return h.End > max(h.First, start) }) {
		return now-largest > retentionMs, nil // it lacks no record
	}
	wait := max(min(retentionMs, maxRepairWait.Milliseconds()), minRepairWait.Milliseconds())
	if l.dir().space.Low() {
		wait = minRepairWait.Milliseconds()
	}
	if now-max(s.Created, s.DamagedAt) <= wait {
		return false, nil
	}
	for _, s := range segs { // a removed file was written before the next one
		if info, err := l.dir().FS().Stat(s.Path()); err == nil {
			return now-max(largest, info.ModTime().UnixMilli()) > retentionMs, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return false, segment.ErrStale
}

// verifiedLargest is segment.largest, compared with the batches: the time index has no
// checksum, and retention deletes by it. The caller holds maintenance.
func (l *Log) verifiedLargest(s *segment.Segment) (int64, error) {
	largest, err := s.Largest(l.dir().FS())
	if err != nil || !s.TimeUnverified || s.MaxOffset.Load() < 0 {
		return largest, err
	}
	// The index names the batch with the largest timestamp, usually the last one.
	found, err := s.LargestValidFrom(s.MaxOffset.Load())
	if err == nil && found != largest {
		found, err = s.LargestValidFrom(s.Base)
	}
	var corrupt *CorruptionError
	switch {
	case errors.As(err, &corrupt), s.Damage.Load() != nil, err == nil && found < 0:
		return largest, nil // the index knows more than the file
	case err != nil:
		return 0, err
	case s.Active.Load(): // appends own its index
		s.TimeUnverified = found != largest
		return found, nil
	case found != largest:
		l.dir().log.Warn("corrupt time index; rebuilding it from the log", "file", s.Name(layout.TimeIndexSuffix), "timestamp", largest, "largest_timestamp", found)
		if err := s.RebuildIndexes(); err != nil {
			return 0, err
		}
		s.KnownMax.Store(false)
	}
	s.TimeUnverified = false
	return found, nil
}
