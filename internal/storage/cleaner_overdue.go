package storage

import (
	"math"
	"time"

	"barnabas/internal/storage/segment"
)

// CompactionDelay is why a log has records that are older than max.compaction.lag.ms and not compacted.
type CompactionDelay int8

// The delays.
const (
	NotDelayed CompactionDelay = iota
	CleanerDisabled
	InActiveSegment // which only an append rolls
	BehindOpenTransaction
	CleanerBehind // it is busy, has failed on the log, or lacks disk space
)

// CompactionDelay reports whether a log is past its max.compaction.lag.ms. A log that is not
// loaded counts as on time, so that idle logs stay closed.
func (m *Manager) CompactionDelay(l *Log, now time.Time) CompactionDelay {
	c, b := l.config.Load(), m.config.Load()
	bounded := c.Compact && c.MaxCompactionLagMs < math.MaxInt64/2
	if !bounded || l.state.Load() != loaded || !l.dir().Online() {
		return NotDelayed
	}
	// The cleaner looks only this often, so a shorter delay is how it normally works.
	lag := c.MaxCompactionLagMs + min(b.Int64("log.cleaner.backoff.ms"), math.MaxInt64/2)
	segments := l.segments.All()
	oldest := max(segment.Floor(segments, max(l.cleaned.Load(), l.segments.Start())), 0)
	switch {
	case !segments[oldest].Overdue(lag, now.UnixMilli()):
		return NotDelayed
	case !b.Bool("log.cleaner.enable"):
		return CleanerDisabled
	case oldest == len(segments)-1:
		return InActiveSegment
	case l.UnstableRecords() > 0 && l.LastStableOffset() < segments[oldest+1].Base:
		return BehindOpenTransaction
	}
	return CleanerBehind
}
