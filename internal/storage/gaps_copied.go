package storage

import (
	"math"
	"slices"
	"sort"

	"barnabas/internal/protocol/wire"
)

// A gap in doubt is served, so followers and repairs copy it. Nothing waits: the copy inherits the
// doubt, and compares the gap in turn. Its gap is no evidence of compaction, since it is only the
// source's. It can be anywhere in a segment.

// GapDoubter is a Peer that reports Log.DoubtedGaps for its whole log.
type GapDoubter interface {
	DoubtedGaps() ([]wire.DoubtedGap, error)
}

func doubtedGapsOf(p Peer) ([]wire.DoubtedGap, error) {
	if d, ok := p.(GapDoubter); ok {
		return d.DoubtedGaps()
	}
	return nil, nil
}

// DoubtedGaps returns the gaps in doubt that end in (after, upTo]. Call it before Compaction, which
// changes when one of them turns out to be a loss.
func (l *Log) DoubtedGaps(after, upTo int64) (gaps []wire.DoubtedGap) {
	_ = l.ready() // a log that cannot be loaded serves no records either
	for _, end := range l.doubts.gaps.all() {
		if after < end && end <= upTo {
			gaps = append(gaps, wire.DoubtedGap{End: end, Inherited: l.doubts.gaps.isInherited(end)})
		}
	}
	return gaps
}

// GapsSettled reports whether the log is loaded and has no gap in doubt.
func (l *Log) GapsSettled() bool { return l.readyLoaded() == nil && len(l.doubts.gaps.all()) == 0 }

// InheritGaps records that the log is about to copy gaps that their source doubts.
func (l *Log) InheritGaps(gaps []wire.DoubtedGap) error {
	if len(gaps) == 0 {
		return nil
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if err := l.readyLoaded(); err != nil {
		return err
	}
	for _, g := range gaps {
		l.doubts.gaps.inherit(g.End)
	}
	l.queueComparison()
	return l.saveTxnSums()
}

// behind reports whether a peer has committed records beyond the log's end.
func (c *comparison) behind() bool {
	return slices.ContainsFunc(c.peers, func(p Peer) bool {
		batches, _ := c.fetch(p, c.log.EndOffset())
		return len(batches) > 0 && batches[0].LastOffset() >= c.log.EndOffset()
	})
}

// noteGap accounts for the offsets [from, end) that a peer lacks, of which those below limit are copied.
func (s *splice) noteGap(p Peer, from, end, limit int64) {
	if s == nil {
		return
	}
	gaps := s.peers[p].doubted
	last := int64(math.MinInt64)
	for _, g := range gaps[endsAbove(gaps, from):endsAbove(gaps, max(from, end))] {
		last = min(g.End, limit)
		s.inherited = append(s.inherited, wire.DoubtedGap{End: last})
	}
	if last > from {
		s.replaced = append(s.replaced, offsetRange{from, last})
	}
}

// endsAbove returns the index of the first of some ascending gaps that ends above an offset.
func endsAbove(gaps []wire.DoubtedGap, offset int64) int {
	return sort.Search(len(gaps), func(i int) bool { return gaps[i].End > offset })
}

// inheritGaps precedes the first swap. What the log has in the peers' gaps may be the only copy.
func (s *splice) inheritGaps(l *Log) error {
	for _, gap := range s.replaced {
		if err := l.setOwnAside(gap); err != nil {
			return err
		}
	}
	return l.InheritGaps(s.inherited)
}
