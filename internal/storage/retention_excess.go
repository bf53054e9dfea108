package storage

import (
	"barnabas/internal/config"
	"barnabas/internal/storage/segment"
)

// This file tells operators why a log is larger than its retention. Nothing here deletes, loads a log or
// waits for maintenance.

// minExcess is the least that is worth a report.
const minExcess = 8 << 20

// SegmentExcess describes a log in which one segment keeps records far beyond their retention, because
// it also has records that must stay.
type SegmentExcess struct {
	Bytes int64 // beyond the retention; an estimate for retention.ms
	// Needed is how much must be appended before retention.bytes deletes the segment. It is 0 for retention.ms.
	Needed int64
}

// SegmentExcess returns false for a log whose size is about what its retention allows. It does so too for
// tiered and internal topics, whose segments no operator should empty.
func (l *Log) SegmentExcess() (SegmentExcess, bool) {
	c := l.config.Load()
	if !c.Delete || c.RemoteStorage || holdsBrokerState(l.tp.Topic) {
		return SegmentExcess{}, false
	}
	if l.state.Load() == unloaded {
		return l.idleExcess(c)
	}
	if l.readyLoaded() != nil {
		return SegmentExcess{}, false
	}

	_, kept, size := l.splitExpired(c)
	if len(kept) == 0 {
		return SegmentExcess{}, false
	}
	if excess, far := l.excessBySize(c, kept[0].Size.Load(), size); far {
		return excess, true
	}
	return l.excessByTime(c, kept[0])
}

// idleExcess judges a log that is not loaded, as after the restart of a full broker, by its total size.
// With more than two segments, that says too little about the first.
func (l *Log) idleExcess(c *config.Topic) (SegmentExcess, bool) {
	if c.RetentionBytes < 0 {
		return SegmentExcess{}, false
	}
	stats, ok := l.Stats()
	if !ok || stats.Segments > 2 {
		return SegmentExcess{}, false
	}

	// The first segment was full when a second one began, and may be from before segment.bytes was lowered.
	limit := int64(c.SegmentBytes)
	first := max(min(stats.Size, limit), stats.Size-limit)
	return l.excessBySize(c, first, stats.Size)
}

// excessBySize takes the size of the first segment that retention keeps, and that of the log from there on.
func (l *Log) excessBySize(c *config.Topic, first, total int64) (SegmentExcess, bool) {
	if c.RetentionBytes < 0 {
		return SegmentExcess{}, false
	}
	tolerated := c.RetentionBytes / 2
	if l.DiskFull() {
		tolerated = 0
	}
	far := first-c.RetentionBytes >= max(tolerated, minExcess)
	return SegmentExcess{Bytes: total - c.RetentionBytes, Needed: max(c.RetentionBytes-(total-first), 0)}, far
}

// excessByTime requires a record of twice the age of retention.ms, which Kafka's defaults never keep.
func (l *Log) excessByTime(c *config.Topic, s *segment.Segment) (SegmentExcess, bool) {
	clock := l.dir().now()
	if c.RetentionMs < 0 || s.Size.Load() < minExcess || !l.dir().policy.TrustsClock(clock) {
		return SegmentExcess{}, false
	}

	oldest := int64(-1)
	l.withAppendLock(func() {
		if !l.mu.busy { // a truncation changes it without the lock
			oldest = s.FirstTimestamp
		}
	})
	now, newest := clock.UnixMilli(), s.MaxTimestamp.Load()
	if oldest < 0 || newest <= oldest || (now-oldest)/2 <= c.RetentionMs {
		return SegmentExcess{}, false
	}
	if newest > now+maxClockSkew.Milliseconds() { // FutureTimestamp names the cause
		return SegmentExcess{}, false
	}
	if now-newest > c.RetentionMs { // it stays for its arrival, and smaller segments would too
		return SegmentExcess{}, false
	}

	// This assumes that the records arrived at an even rate.
	expired := float64(now-c.RetentionMs-oldest) / float64(newest-oldest)
	bytes := int64(min(expired, 1) * float64(s.Size.Load()))
	return SegmentExcess{Bytes: bytes}, bytes >= minExcess
}

// splitExpired divides a loaded log into the segments that are beyond its limits, without reading them,
// and the others, whose size it returns too.
func (l *Log) splitExpired(c *config.Topic) (expired, kept []*segment.Segment, size int64) {
	segs, now := l.segments.All(), l.dir().now().UnixMilli()
	for _, s := range segs {
		size += s.Size.Load()
	}

	for i, s := range segs {
		newest := s.MaxTimestamp.Load()
		big := c.RetentionBytes >= 0 && size-s.Size.Load() >= c.RetentionBytes
		old := c.RetentionMs >= 0 && newest >= 0 && now-newest > c.RetentionMs
		if old && !big {
			kept, err := l.keepsForArrival(s, now)
			old = err == nil && !kept
		}
		if !big && !old {
			return segs[:i], segs[i:], size
		}
		size -= s.Size.Load()
	}
	return segs, nil, 0
}

// RetentionAwaitsTransaction reports whether an open transaction keeps an expired segment (invariant 41).
func (l *Log) RetentionAwaitsTransaction() bool {
	c := l.config.Load()
	if !l.rollsByRetention(c) || l.state.Load() != loaded || l.LowOnSpace() {
		return false
	}

	expired, kept, _ := l.splitExpired(c)
	end := l.segments.End()
	if len(kept) > 0 {
		end = kept[0].Base
	}
	return len(expired) > 0 && l.isUnstableBelow(end)
}

// SpareBytes returns how much the logs of this one's directory can grow before they reject appends.
func (l *Log) SpareBytes() int64 {
	if l.DiskFull() {
		return 0
	}
	return l.dir().space.Spare()
}
