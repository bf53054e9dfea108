package replica

import (
	"context"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

// Tombstones and markers expire only when every assigned replica has them, but a
// replica can be added or rolled back later. If it held a key or an open transaction
// and then copied a range whose tombstone or marker is gone, it would keep them
// forever. So a follower compares its log with the leader's wire.Compaction before it
// appends across a gap (invariant 11). Once per leader epoch is enough: nothing more
// expires until it is in the ISR.

// compactionCheck is how far a follower has compared its log with the leader's.
type compactionCheck int8

const (
	compactionUnchecked compactionCheck = iota
	compactionInherited                 // it may append up to the first gap
	compactionVerified                  // it may append anything
)

// neededCheck returns the check that must precede the append of d.
func (c *followed) neededCheck(d *partitionData) compactionCheck {
	switch log := c.p.log; {
	case c.checked == compactionVerified || len(d.set) == 0:
		return compactionUnchecked
	case hasGap(d), c.at.start == c.at.end && d.offset < d.hw && log.Config().Compact:
		return compactionVerified
	case d.offset < log.Compaction().Cleaned: // which may not hold for this leader
		return compactionInherited
	}
	return compactionUnchecked
}

// hasGap reports whether the leader's cleaner may have removed records from the
// fetched range. It is never true for a follower that is in sync.
func hasGap(d *partitionData) bool {
	next := d.offset
	for s := record.Split(d.set); s.Next(); {
		b := s.Batch()
		if b.Magic() < 2 { // a compressed message has no record count
			return d.offset < d.hw
		}
		if b.LastOffset()-next >= int64(b.Count()) {
			return true
		}
		next = b.NextOffset()
	}
	return false
}

// checkCompaction runs the checks that the last fetch has asked for.
func (f *fetcher) checkCompaction(ctx context.Context) {
	list := f.unchecked
	if f.unchecked = nil; len(list) == 0 {
		return
	}
	ends, err := f.epochEnds(ctx, list)
	for i, c := range list {
		switch {
		case err != nil:
			f.retry(c, err)
		case ends[i].code != wire.None:
			f.handleOffsetError(c, ends[i].code)
		default:
			f.applyCompaction(c, ends[i].compaction)
		}
	}
}

func (f *fetcher) applyCompaction(c *followed, leader wire.Compaction) {
	err := c.p.following(c.epoch, func(log *storage.Log) error {
		if c.needs == compactionVerified && log.EndOffset() < leader.Expired {
			if err := c.p.rewind(log, leader); err != nil {
				return err
			}
		}
		c.at = positionOf(log)
		return log.InheritCompaction(leader)
	})
	if err != nil {
		f.handleLogError(c, err)
		return
	}
	c.checked = c.needs
	f.ready(c)
}

// maxRewinds bounds the search for an offset at which no transaction is open.
const maxRewinds = 8

// rewind truncates the log until none of its records needs a tombstone or marker that
// the leader has removed.
func (p *Partition) rewind(log *storage.Log, leader wire.Compaction) error {
	end := log.EndOffset()
	for round := 0; log.StartOffset() < log.EndOffset(); round++ {
		target, open := log.FirstOpenTransaction()
		if log.Compaction().Cleaned < leader.Expired || open && round >= maxRewinds {
			target = 0
		} else if !open {
			break
		}
		target = max(target, log.StartOffset())
		p.setFollowerHW(log, min(p.hw.Load(), target)) // first, or storage reports a loss of committed records
		if err := log.TruncateTo(target); err != nil {
			return err
		}
	}
	if log.EndOffset() < end {
		p.m.events.Warn("replica has missed expired tombstones or transaction markers; copying records again", "partition", p.TopicPartition.String(),
			"old_log_end_offset", end, "log_end_offset", log.EndOffset(), "expired_below", leader.Expired)
	}
	return nil
}
