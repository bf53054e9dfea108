package storage

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"barnabas/internal/protocol/wire"
)

// A peer that has live records in a gap shows either a loss, or that it has missed their tombstones, as
// Kafka's followers can. The gap is filled if the logs rule that out (gapSearch.certainLosses). Otherwise
// those peers must outnumber the replicas that have the gap, or may have it; all copies of one replica's gap
// count as one. In a tie, as with two replicas, it is filled unless they have evidently missed other
// tombstones. Records that are not copied are set aside.

// gapVotes is what the peers have shown of a gap in one comparison.
type gapVotes struct {
	offsetRange
	lost    []Peer // those that show a loss
	copies  int    // how many show none, but have inherited the gap
	certain bool
}

// CompareGaps compares a log's gaps in doubt with the peers now, at full speed, until cancel is closed.
// If it returns nil, what those that have responded hold in the gaps is explained, set aside or Damage.
func (m *Manager) CompareGaps(l *Log, peers []Peer, cancel <-chan struct{}) error {
	if err := l.ready(); err != nil {
		return err
	}
	c := comparison{Comparer: &Comparer{m, newPace(math.MaxInt64), cancel}, log: l, peers: peers}
	return c.decideGaps()
}

// compareGaps settles as many of the gaps in doubt as it can, and reports whether none is left.
func (c *comparison) compareGaps() bool {
	return c.decideGaps() == nil && len(c.log.doubts.gaps.all()) == 0
}

func (c *comparison) decideGaps() error {
	l, doubts := c.log, &c.log.doubts.gaps
	changes := l.changes.Load()
	if len(doubts.all()) == 0 {
		return nil
	}
	if l.Damaged() { // what the damage hides would look lost too
		return errUndecided
	}
	gaps, failure := c.gapsToCompare()
	lastSkip := int64(0)
	for _, p := range c.peers {
		if lastSkip = max(lastSkip, c.poll(p, gaps, changes)); l.changes.Load() != changes {
			return errAborted
		}
	}
	var lost []int64
	stale := c.staleInTies(gaps, lastSkip)
	for _, g := range gaps {
		margin := c.margin(g)
		if g.certain || margin > 0 || margin == 0 && slices.ContainsFunc(g.lost, func(p Peer) bool { return stale[p] == nil }) {
			lost = append(lost, g.end)
			continue
		}
		if len(g.lost) > 0 {
			if err := c.setPeersAside(g.lost[0], g.offsetRange); err != nil {
				failure = cmp.Or(failure, err)
				continue
			}
		}
		tied := margin == 0 && slices.ContainsFunc(g.lost, func(p Peer) bool { return stale[p] != errMissedTombstones })
		if !tied && len(g.lost)+g.copies+doubts.votes(g.end, c.peers) == len(c.peers) {
			doubts.settle(g.end)
		}
	}
	return cmp.Or(l.recordGaps(lost, lastSkip, changes), failure)
}

// gapsToCompare settles the doubts that no gap is left of, and returns the others' gaps. It omits the inherited
// ones while the log catches up, because it lacks the records that explain them.
func (c *comparison) gapsToCompare() (gaps []*gapVotes, failure error) {
	l, doubts := c.log, &c.log.doubts.gaps
	ends := doubts.all()
	if slices.ContainsFunc(ends, doubts.isInherited) && c.behind() {
		ends, failure = slices.DeleteFunc(ends, doubts.isInherited), errUndecided
	}
	l.maintenance.Lock() // so that no segment is being replaced
	defer l.maintenance.Unlock()
	for _, end := range ends {
		if doubts.isInherited(end) && end > l.tail.end.Load() {
			continue // it is yet to be copied
		}
		switch gap, _, _, err := l.gapBefore(end); {
		case err != nil:
			failure = err
		case gap.empty():
			doubts.settle(end)
		default:
			if n := len(gaps) - 1; n >= 0 { // replicas end their segments at different offsets
				gap.first = max(gap.first, gaps[n].end)
			}
			gaps = append(gaps, &gapVotes{offsetRange: gap})
		}
	}
	return gaps, failure
}

// poll adds a peer's votes on the gaps that it has not cleared yet. It returns gapSearch.lastSkip.
func (c *comparison) poll(p Peer, gaps []*gapVotes, changes uint64) (lastSkip int64) {
	doubts := &c.log.doubts.gaps
	rest := slices.DeleteFunc(slices.Clone(gaps), func(g *gapVotes) bool { return doubts.votes(g.end, []Peer{p}) > 0 })
	if len(rest) == 0 {
		return 0
	}
	// A peer that is still copying could inherit a gap and fill it between the two requests for its doubts.
	caughtUp := c.hasCommitted(p, rest[len(rest)-1].end)
	before, err := doubtedGapsOf(p)
	if err != nil {
		return 0
	}
	var cleared []*gapVotes
	for len(rest) > 0 {
		s, err := c.searchGaps(p, rangesOf(rest))
		if c.log.changes.Load() != changes {
			return 0
		}
		searched := rest[:len(s.gaps)]
		rest, lastSkip = rest[len(s.gaps):], max(lastSkip, s.lastSkip)
		if errors.Is(err, errUndecided) {
			if len(s.gaps) == 1 && s.end == 0 && len(rest) > 0 && c.responds(p) {
				continue // it may have deleted or lost only these offsets
			}
			break
		}
		certain := s.certainLosses()
		for _, g := range searched { // records that cannot be decoded prove nothing, now or later
			if err == nil && s.lost[g.end] {
				g.lost, g.certain = append(g.lost, p), g.certain || certain[g.end]
				doubts.unclear(g.end, p) // it may have filled a gap that it had inherited
			} else if err != nil || !s.undecided {
				cleared = append(cleared, g)
			}
		}
	}
	after, err := doubtedGapsOf(p) // it may have copied or filled a gap meanwhile
	if err != nil || !caughtUp {
		return lastSkip
	}
	for _, g := range cleared {
		copied := inheritsWithin(before, g.offsetRange) || inheritsWithin(after, g.offsetRange)
		if doubts.clear(g.end, p, !copied); copied {
			g.copies++
		}
	}
	return lastSkip
}

// hasCommitted reports whether a peer serves its log up to an offset.
func (c *comparison) hasCommitted(p Peer, end int64) bool {
	batches, _ := c.fetch(p, end-1)
	return len(batches) > 0 || reached(p, end-1, end)
}

func inheritsWithin(gaps []wire.DoubtedGap, r offsetRange) bool {
	return slices.ContainsFunc(gaps[endsAbove(gaps, r.first):endsAbove(gaps, r.end)], func(g wire.DoubtedGap) bool { return g.Inherited })
}

func rangesOf(gaps []*gapVotes) (ranges []offsetRange) {
	for _, g := range gaps {
		ranges = append(ranges, g.offsetRange)
	}
	return ranges
}

func (c *comparison) responds(p Peer) bool {
	_, err := p.Compaction()
	return err == nil
}

// margin returns by how many the peers that show a loss outnumber the replicas that may have come by the gap
// independently.
func (c *comparison) margin(g *gapVotes) int {
	against := len(c.peers) - len(g.lost) - g.copies
	if !c.log.doubts.gaps.isInherited(g.end) {
		against++
	}
	return len(g.lost) - max(against, 1)
}

var errMissedTombstones = errors.New("the peer has missed tombstones")

// staleInTies returns errMissedTombstones for the peers in a tie that also have live records in the gaps within the
// segments next to it, which no lost file explains. Another error means that this is unknown.
func (c *comparison) staleInTies(gaps []*gapVotes, lastSkip int64) map[Peer]error {
	stale := map[Peer]error{}
	for _, p := range c.peers {
		var around []offsetRange
		for i, g := range gaps {
			if g.certain || c.margin(g) != 0 || !slices.Contains(g.lost, p) {
				continue
			}
			before, after := c.log.segmentsAround(g.offsetRange)
			if i > 0 {
				before.first = max(before.first, gaps[i-1].end)
			}
			if after.end = min(after.end, lastSkip); i+1 < len(gaps) {
				after.end = min(after.end, gaps[i+1].first)
			}
			if n := len(around) - 1; n >= 0 {
				before.first = max(before.first, around[n].end)
			}
			around = append(around, slices.DeleteFunc([]offsetRange{before, after}, offsetRange.empty)...)
		}
		for len(around) > 0 && stale[p] == nil {
			s, err := c.searchGaps(p, around)
			if around = around[len(s.gaps):]; errors.Is(err, errUndecided) {
				stale[p] = err
			} else if err == nil && s.revives() {
				stale[p] = errMissedTombstones
			}
		}
	}
	return stale
}

// segmentsAround returns the offsets of the segments on both sides of a gap, or of the one that has it.
func (l *Log) segmentsAround(gap offsetRange) (before, after offsetRange) {
	segs := *l.segments.Load()
	before = offsetRange{max(segs[max(floorSegment(segs, gap.first-1), 0)].base, l.start.Load()), gap.first}
	after = offsetRange{gap.end, math.MaxInt64}
	if i := floorSegment(segs, gap.end) + 1; i < len(segs) {
		after.end = segs[i].base
	}
	return before, after
}
