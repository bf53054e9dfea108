package storage

import (
	"cmp"
	"errors"
	"io/fs"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/segment"
)

// A batch is undated if it has no timestamp, or a backdated one (config.Topic.IsBackdated). A segment of such
// batches stays for retention.ms from its last write. But one that also has a real timestamp expires by that,
// however new the others are. With log.retention.by.arrival.enable, a roll therefore keeps undated batches
// apart from a timestamp that has used up much of its retention.

const (
	// agedDivisor gives the part of retention.ms that undated records may lose. Beside a steady producer
	// with timestamps, they lose less, and nothing is rolled.
	agedDivisor = 10
	// Producers of both kinds that take turns would get a segment for each batch. So a log has
	// separationBurst such rolls at once, and separationsPerRetention more during each retention.ms.
	separationBurst         = 20
	separationsPerRetention = 100
)

func isUndated(c *config.Topic, timestamp, now int64) bool {
	return timestamp < 0 || c.IsBackdated(timestamp, now)
}

// isAged reports whether undated records would expire early in a segment with this largest timestamp. They
// would not if the retention is so short that every segment stays for all of it after its last write.
func isAged(c *config.Topic, timestamp, now int64) bool {
	if !c.ByArrival || !c.Delete || c.RetentionMs < 0 || now-timestamp <= c.RetentionMs/agedDivisor {
		return false
	}
	return !isUndated(c, timestamp, now) && c.ArrivalHoldMs(timestamp, now) < c.RetentionMs
}

// shortensUndated reports whether a segment and a set with these largest timestamps belong apart.
func shortensUndated(c *config.Topic, inSegment, inSet, now int64) bool {
	return isAged(c, inSegment, now) && isUndated(c, inSet, now) || isAged(c, inSet, now) && isUndated(c, inSegment, now)
}

// maySeparateLocked bounds the rate of these rolls. mu.undatedRolls is the time at which the log has
// earned back all that it has made.
func (l *Log) maySeparateLocked(c *config.Topic, now int64) bool {
	return l.mu.undatedRolls-now <= (separationBurst-1)*(c.RetentionMs/separationsPerRetention)
}

// countSeparationLocked precedes each roll for a set.
func (l *Log) countSeparationLocked(seg *segment.Segment, c *config.Topic, sum segment.Summary, now int64) {
	if shortensUndated(c, seg.MaxTimestamp.Load(), sum.MaxTs, now) && l.maySeparateLocked(c, now) {
		l.mu.undatedRolls = max(l.mu.undatedRolls, now) + c.RetentionMs/separationsPerRetention
	}
}

// splitUndated cuts a follower's set where its undated batches begin or end, if its largest timestamp is aged.
// A follower that catches up gets in one set what its leader has kept apart, and may lead when they expire.
// It returns nil for a set that can stay whole.
func (l *Log) splitUndated(set []byte, sum segment.Summary) (runs [][]byte) {
	c, now := l.config.Load(), l.dir().now().UnixMilli()
	if l.copying || !isAged(c, sum.MaxTs, now) {
		return nil
	}

	start, end, undated := 0, 0, false
	for s := record.Split(set); s.Next(); end += len(s.Batch()) {
		was := undated
		undated = isUndated(c, s.Batch().MaxTimestamp(), now)
		if end > 0 && undated != was {
			runs = append(runs, set[start:end])
			start = end
		}
	}
	if start == 0 {
		return nil
	}
	return append(runs, set[start:])
}

// writeRuns writes the runs of a set one by one. After an error, the earlier ones stay. They get their
// fsync here, because the caller does not commit a set that has failed, and its next fetch acknowledges them.
func (l *Log) writeRuns(runs [][]byte, whole segment.Summary) (info AppendInfo, err error) {
	for i, run := range runs {
		sum, err := segment.Summarize(run, false)
		if err == nil {
			info, err = l.writeChecked(run, sum)
		}
		if err != nil && i > 0 {
			return info, cmp.Or(l.syncForCommit(l.EndOffset()), err)
		} else if err != nil {
			return info, err
		}
	}
	info.FirstOffset, info.MaxTimestamp = whole.First, whole.MaxTs
	return info, nil
}

// keepModTime gives a segment's file its earlier modification time, by which retention expires
// records without timestamps. Only a file's owner may do that, and some file systems cannot. The
// later time then merely delays retention.
func (d *logDir) keepModTime(name string, t time.Time) error {
	err := d.FS().SetModTime(name, t)
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		d.log.Debug("failed to keep the modification time", "file", name, "err", err)
		return nil
	}
	return err
}

// correctModTime follows a write to a segment without timestamps. If the machine's clock is behind,
// the segment would otherwise expire as soon as that is corrected.
func (d *logDir) correctModTime(s *segment.Segment) {
	now := d.now()
	stamp := d.stamp(now)
	if !stamp.After(now) {
		return
	}

	if err := d.keepModTime(s.Path(), stamp); err != nil { // the write itself has succeeded
		d.events.Warn("failed to correct the modification time", "file", s.Path(), "err", err)
	}
}
