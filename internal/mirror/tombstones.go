package mirror

import (
	"errors"
	"strconv"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
)

var errConfigsUnread = errors.New("the source's delete.retention.ms has not been read yet")

// checkTombstones precedes the copy of records that the source has compacted. It stops the partition if the
// source may have removed a tombstone or marker that a local record needs. That is so if the copy has been
// behind for longer than delete.retention.ms. It exempts a restore, a log that is empty or not compacted here,
// and a leader's first pass from an empty log.
func (c *partitionCopy) checkTombstones(now time.Time) error {
	settings := c.Log().Config()
	if !settings.Compact || c.r.link.Once || c.empty() {
		return nil
	}

	c.mu.Lock()
	complete := latest(c.mu.complete, latest(c.mu.began, c.mu.newest))
	firstPass := c.mu.initial
	c.mu.Unlock()
	if firstPass { // or it might never end
		return nil
	}

	// A topic that was taken over can have a longer retention than its source, whose cleaner decides.
	t := c.r.agent.state().Topics[c.Topic]
	if t.WasTakenOver() && t.Configs == nil {
		return errConfigsUnread
	}
	retention := settings.DeleteRetentionMs
	if atSource, err := strconv.ParseInt(t.Configs["delete.retention.ms"], 10, 64); err == nil {
		retention = min(retention, atSource)
	}

	if now.Sub(complete).Milliseconds() <= retention || sharedWithin(t.Shared, c.Index, c.Log().EndOffset(), retention, now) {
		return nil
	}
	c.stop(plan.MissedTombstones)
	return errors.New(plan.MissedTombstones)
}

// sharedWithin reports whether a log with this end is known to lack only records that are younger than a
// retention (ms).
func sharedWithin(p state.SharedPoint, partition int32, end, retention int64, now time.Time) bool {
	copied := p.Offsets[partition] // 0 if the logs may differ anywhere
	if p.At == 0 || copied == 0 || end < copied {
		return false
	}
	age := now.UnixMilli() - p.At // negative if a clock is wrong
	return age >= 0 && age <= min(retention, p.DeleteRetentionMs)
}

// completeAtEnd returns when a writable topic last had all records of its source, as before a drill.
// It leaves out the partitions for which that is not known.
func completeAtEnd(t state.TopicNode) state.SharedPoint {
	if t.Ended == 0 || t.Failover == nil {
		return state.SharedPoint{At: t.Ended, Offsets: t.Copied}
	}

	p := state.SharedPoint{At: t.Ended, Offsets: map[int32]int64{}}
	for i, shortfall := range t.Failover {
		switch {
		case shortfall.MissedCut:
			continue
		case t.Cut != 0:
			p.At = min(p.At, t.Cut)
		case shortfall.Lag == 0:
			p.At = min(p.At, t.Ended-int64(shortfall.LagSeconds*1000)-freshFor.Milliseconds())
		default:
			continue
		}
		p.Offsets[int32(i)] = t.Copied[int32(i)]
	}
	return p
}
