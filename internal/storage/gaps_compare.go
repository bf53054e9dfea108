package storage

import (
	"math"
	"slices"

	"barnabas/internal/protocol/wire"
)

// A segment that was removed before any manifest listed it leaves a gap like that of a topic that
// was once compacted. The scrubber and reads put such a gap in doubt. It becomes Damage if a peer has
// all its records and nothing shows that either log was ever compacted, so that the copy revives nothing.
// Otherwise the keys decide; see gaps_compacted.go.

// settleGap decides on the gap at the end of a segment, if a doubt that ends at an offset touches it,
// and reports whether that ends the doubt.
func (c *comparison) settleGap(s *segment, offset int64, changes uint64) bool {
	l, segs := c.log, *c.log.segments.Load()
	i := slices.Index(segs, s)
	if i < 0 || i+1 == len(segs) || s.damage.Load() != nil {
		return true
	}
	from, end := max(s.base, l.start.Load()), segs[i+1].base
	if offset = min(offset, end-1); offset < from || !s.endsBefore(offset+1) {
		return true
	}
	if l.mayBeCompacted() {
		l.doubtGapBefore(end)
		return true
	}
	gap, settled := l.gapAfter(s, end), true
	if gap.empty() {
		return false // the segment was replaced
	}
	for _, p := range c.peers {
		has, known := c.hasAll(p, gap)
		if settled = settled && known; !has {
			continue
		}
		for _, s := range segs {
			if !c.pace.wait(int(s.size.Load()/headerScanShare), 0, c.m.o.Now, c.m.stop, c.cancel) {
				return false
			}
			if s.skipsOffsets() {
				l.doubtGapBefore(end)
				return true
			}
		}
		return l.markShort(s, changes) == nil
	}
	if settled {
		l.doubtGapBefore(end)
	}
	return settled
}

// headerScanShare is how much faster than the scrubber a log is searched for signs of compaction:
// the gap is served until that ends.
const headerScanShare = 32

// hasAll reports whether a peer has every record of a range, in the expected leader epochs and in a
// log that is not known to be compacted. If those epochs are a guess, it must continue this log instead.
// It is not known while the peer is down, damaged or behind.
func (c *comparison) hasAll(p Peer, r offsetRange) (has, known bool) {
	guessed := slices.ContainsFunc(c.log.allGuesses(), func(g guess) bool { return g.first < r.end && r.first < g.end })
	if guessed && (&rewrite{log: c.log, hole: extent{first: r.first, end: r.end}}).checkHistory(p, r.first) != nil {
		return false, false
	}
	for next := r.first; next < r.end; {
		batches, _ := c.fetch(p, next)
		if len(batches) == 0 {
			return false, false
		}
		for _, b := range batches {
			if next == r.end {
				break
			}
			if b.Magic() < 2 || b.BaseOffset() > next || b.NextOffset() > r.end || int64(b.Count()) < b.NextOffset()-b.BaseOffset() ||
				!guessed && b.LeaderEpoch() != c.log.epochs.forOffset(b.LastOffset()) {
				return false, true
			}
			next = b.NextOffset()
		}
	}
	state, err := p.Compaction()
	return err == nil && (state == wire.Compaction{} || state.Expired == math.MaxInt64), err == nil
}

// markShort makes the offsets after the last batch of an inactive segment Damage.
func (l *Log) markShort(s *segment, changes uint64) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs := *l.segments.Load()
	i := slices.Index(segs, s)
	if l.readyLoaded() != nil || l.changes.Load() != changes || i < 0 {
		return errAborted
	}
	s.expected = s.size.Load() + 1
	l.truncatedTo.Store(min(l.truncatedTo.Load(), s.base)) // a move copies it again
	if err := l.inspectInactive(s, segs[i+1].base); err != nil {
		return err
	}
	return l.saveManifest()
}
