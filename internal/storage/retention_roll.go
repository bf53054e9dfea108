package storage

import (
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/vfs"
)

// Retention deletes whole segments, so one of 1 GiB can fill a disk that the retention would fit. With
// log.roll.by.retention.enable, the retention check rolls the active segment early, and a later check
// deletes it by the usual rules. Appends do no more work for that.
//
// A large segment also gave readers time that the retention did not promise. Those who cannot read
// sooner keep it: an open transaction, and the backup (invariant 41).

// rollsByRetention reports whether the rules of this file apply. An internal topic is exempt even if it
// has lost its configs, since its large segments may then be all that keeps its state.
func (l *Log) rollsByRetention(c *config.Topic) bool {
	return c.RollByRetention && !holdsBrokerState(l.tp.Topic)
}

func holdsBrokerState(topic string) bool {
	return topicname.IsInternal(topic) || topic == wire.SchemasTopic
}

// rollEarly rolls an active segment that has outgrown the retention. It reads the topic's limits and not
// an expiry, because a follower must roll too: it frees only whole segments below its leader's start.
func (l *Log) rollEarly(now int64) error {
	c := l.config.Load()
	if !l.rollsByRetention(c) || l.state.Load() != loaded || l.segments.ActiveSize() < config.MinEarlyRoll {
		return nil
	}
	d := l.dir()
	if d.space.Exhausted() { // the closed segment's indexes and snapshot would not fit
		return nil
	}
	byTime := c.RetentionMs >= 0 && (d.space.Low() || d.policy.TrustsClock(time.UnixMilli(now)))

	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() != nil {
		return nil
	}
	l.lockIdle()
	defer l.mu.Unlock()

	active := l.segments.Active()
	size := active.Size.Load()
	large := c.RetentionBytes >= 0 && size >= c.EarlyRollBytes()
	old := byTime && now-firstTimeLocked(active) > c.RetentionMs
	if size < config.MinEarlyRoll || !large && !old { // a truncation may have come first
		return nil
	}

	// Without space for a file the log stays as it is, and the next check tries again.
	if err := l.rollLocked(l.segments.End(), now); !vfs.NoSpace(err) {
		return err
	}
	return nil
}

// firstTimeLocked returns the time of a segment's first batch in ms. For a batch without a timestamp, and in a
// segment that was inactive when it was loaded, it returns a later time.
func firstTimeLocked(s *segment.Segment) int64 {
	if s.FirstTimestamp >= 0 {
		return s.FirstTimestamp
	}
	return s.Created
}

// awaitsReaders reports whether a segment that ends at an offset must stay although it has expired.
func (l *Log) awaitsReaders(s *segment.Segment, end, now int64) (bool, error) {
	if !l.rollsByRetention(l.config.Load()) || l.LowOnSpace() {
		return false, nil
	}
	if l.isUnstableBelow(end) {
		return true, nil
	}

	d := l.dir()
	if d.backupLag == nil {
		return false, nil
	}
	lag := d.backupLag(l.tp.Topic).Milliseconds()
	if lag == 0 || s.Size.Load() == 0 {
		return false, nil
	}

	// Clients choose the timestamps, so only the file tells when the last record arrived.
	info, err := d.FS().Stat(s.Path())
	if err != nil {
		if s.Damage.Load() != nil { // the backup cannot read a missing file either
			return false, nil
		}
		return false, segment.Stale(err)
	}

	// A file from a clock that was far ahead must not stay until that time comes.
	age := now - info.ModTime().UnixMilli()
	return -lag < age && age < lag, nil
}

// isUnstableBelow reports whether a transaction that began below an offset keeps read_committed
// consumers from reading up to there. Unlike LastStableOffset, it may be called with maintenance held.
func (l *Log) isUnstableBelow(offset int64) bool {
	first := l.unstable.Load()
	return first >= 0 && max(first, l.segments.Start()) < offset
}
