package storage

import (
	"time"

	"barnabas/internal/storage/segment"
)

// maxClockSkew is how far in the future a timestamp may be without a warning.
const maxClockSkew = time.Hour

// FutureTimestamp is a segment that blocks cleanup, of itself and of all later
// segments, because one of its records has a timestamp in the future (KAFKA-6482).
type FutureTimestamp struct {
	Segment   string // the file
	Timestamp int64  // the segment's largest, in ms
	EndOffset int64  // the offset after the segment
	Setting   string // the topic config that cannot take effect
}

// FutureTimestamp returns the first such segment, as of the last retention check.
func (l *Log) FutureTimestamp() *FutureTimestamp {
	found := l.future.Load()
	if found != nil && found.EndOffset <= l.segments.Start() {
		return nil // DeleteRecords has removed it, and retention does not visit an empty log
	}
	return found
}

// checkFutureTimestamp looks at the segments that retention and compaction wait for,
// and warns once per segment. The caller holds maintenance.
func (l *Log) checkFutureTimestamp(now int64) {
	c, segs := l.config.Load(), l.segments.All()
	inspect := func(i int, setting string) *FutureTimestamp {
		if segs[i].Size.Load() == 0 {
			return nil
		}
		largest, err := segs[i].Largest(l.dir().FS())
		if err != nil || largest <= now+maxClockSkew.Milliseconds() {
			return nil
		}
		found := &FutureTimestamp{Segment: segs[i].Path(), Timestamp: largest, EndOffset: l.segments.End(), Setting: setting}
		if i+1 < len(segs) {
			found.EndOffset = segs[i+1].Base
		}
		return found
	}

	var found *FutureTimestamp
	if c.Delete && c.RetentionMs >= 0 {
		found = inspect(0, "retention.ms")
	}
	if found == nil && c.Compact && c.MinCompactionLagMs > 0 {
		for i := max(segment.Floor(segs, l.cleaned.Load()), 0); i < len(segs) && found == nil; i++ {
			found = inspect(i, "min.compaction.lag.ms")
		}
	}

	if old := l.future.Swap(found); found != nil && (old == nil || old.Segment != found.Segment) {
		l.dir().events.Warn("log cleanup blocked by a record timestamp in the future", "partition", l.tp.String(),
			"segment", found.Segment, "max_timestamp", found.Timestamp, "blocked_setting", found.Setting)
	}
}
