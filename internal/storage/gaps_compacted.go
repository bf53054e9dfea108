package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"sync"
)

// A gap between segments that compaction may have left stays in doubt until the keys that each peer
// has in it were followed through the logs (gaps_keys.go). It is served meanwhile. The cleaner does not
// merge the segments around it, because only the end of a segment can become Damage. The doubt
// outlasts the repair, which may have copied from a peer with the same gap.
//
// These doubts are saved in txnSumsFile, before any digest that covers the gap.
const gapLine = "gap: %d\n" // base offset of the segment after it

// gapDoubts are a log's gaps, by the offset at which they end. Its mutex is a leaf.
type gapDoubts struct {
	mu sync.Mutex
	// open has, for each gap in doubt, the names of the peers that show no loss.
	open    map[int64][]string
	settled map[int64]bool // since the log was loaded
}

// add puts a gap in doubt unless it is settled, and reports whether the doubt is new.
func (d *gapDoubts) add(end int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.open[end]; known || d.settled[end] {
		return false
	}
	if d.open == nil {
		d.open, d.settled = map[int64][]string{}, map[int64]bool{}
	}
	d.open[end] = nil
	return true
}

func (d *gapDoubts) all() []int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.open))
}

func (d *gapDoubts) has(end int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.open[end]
	return ok
}

// clearedBy reports whether a peer has shown no loss in a gap that is in doubt.
func (d *gapDoubts) clearedBy(end int64, p Peer) bool {
	name := p.String()
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Contains(d.open[end], name)
}

func (d *gapDoubts) clear(end int64, p Peer) {
	name := p.String()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[end] = append(d.open[end], name)
}

func (d *gapDoubts) settle(end int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.open, end)
	d.settled[end] = true
}

// sources returns the peers that may repair a hole: not those whose own gap made it look like compaction.
func (d *gapDoubts) sources(hole extent, peers []Peer) []Peer {
	if rest := slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return d.clearedBy(hole.end, p) }); len(rest) > 0 {
		return rest
	}
	return peers
}

func (d *gapDoubts) appendTo(data []byte) []byte {
	for _, end := range d.all() {
		data = fmt.Appendf(data, gapLine, end)
	}
	return data
}

func (l *Log) loadGapDoubts(text []byte) {
	for line := range bytes.Lines(text) {
		var end int64
		if _, err := fmt.Sscanf(string(line), gapLine, &end); err == nil {
			l.doubtGapBefore(end)
		}
	}
}

func (l *Log) doubtGapBefore(end int64) {
	if l.doubts.gaps.add(end) {
		l.queueComparison()
	}
}

// doubtUnlistedGaps puts the gaps of a log without a manifest in doubt that no digest explains. The
// scrubber may be days away.
func (l *Log) doubtUnlistedGaps(segs []*segment) {
	digests := l.readOffsetSums()
	for i, s := range segs[:len(segs)-1] {
		if end := segs[i+1].base; !digests[s.base].endAt(s.size.Load(), end) && s.endsBefore(end) {
			l.doubtGapBefore(end)
		}
	}
}

// endAt reports whether the digests are those of a segment with a size, whose successor begins at end.
func (all offsetSums) endAt(size, end int64) bool {
	return len(all) > 0 && all[len(all)-1] == offsetSum{from: size, to: size, offsets: uint64(end)}
}

// keepsGap reports whether the cleaner must not merge a segment with its successor, which begins at end.
func (r *cleanerRun) keepsGap(s *segment, end int64) bool {
	l := r.job.log
	// readKeys has put the batches before such gaps in doubt, in the segments that it has read.
	if (s.base < r.job.firstDirty || !l.doubts.empty()) && s.endsBefore(end) {
		gap, size := l.gapAfter(s, end), s.size.Load() // an empty segment has no digest
		if l.doubts.has(gap.first-1) || l.doubts.has(end-1) || size > 0 && !l.offsetSumsOf(s).endAt(size, end) {
			l.doubtGapBefore(end)
		}
	}
	return l.doubts.gaps.has(end)
}

// gapAfter returns the offsets between the last batch of a segment, or the log start offset, and end.
func (l *Log) gapAfter(s *segment, end int64) offsetRange {
	from := max(s.base, l.start.Load())
	if from >= end || !s.endsBefore(end) {
		return offsetRange{}
	}
	return offsetRange{from + int64(sort.Search(int(end-1-from), func(n int) bool { return s.endsBefore(from + int64(n) + 1) })), end}
}

// segmentBefore returns the segment whose successor begins at an offset, or nil.
func (l *Log) segmentBefore(end int64) *segment {
	segs := *l.segments.Load()
	if i := floorSegment(segs, end); i > 0 && segs[i].base == end {
		return segs[i-1]
	}
	return nil
}

// compareGaps settles as many of the gaps in doubt as it can, and reports whether none is left.
func (c *comparison) compareGaps() bool {
	l, doubts := c.log, &c.log.doubts.gaps
	ends, changes := doubts.all(), l.changes.Load()
	if len(ends) == 0 || l.Damaged() { // what the damage hides would look lost too
		return len(ends) == 0
	}
	var gaps []offsetRange
	l.maintenance.Lock() // so that no segment is being replaced
	for _, end := range ends {
		var gap offsetRange
		if s := l.segmentBefore(end); s != nil {
			gap = l.gapAfter(s, end)
		}
		if gap.empty() {
			doubts.settle(end)
		} else {
			gaps = append(gaps, gap)
		}
	}
	l.maintenance.Unlock()
	lost, lastSkip := map[int64]int{}, int64(0) // lost counts the peers that show a loss
	certain := map[int64]bool{}
	for _, p := range c.peers {
		rest := slices.DeleteFunc(slices.Clone(gaps), func(gap offsetRange) bool { return doubts.clearedBy(gap.end, p) })
		for len(rest) > 0 {
			s, err := c.searchGaps(p, rest)
			if l.changes.Load() != changes {
				return false
			}
			rest, lastSkip = rest[len(s.gaps):], max(lastSkip, s.lastSkip)
			if errors.Is(err, errUndecided) {
				if len(s.gaps) == 1 && s.end == 0 && len(rest) > 0 && c.responds(p) {
					continue // it may have deleted or lost only these offsets
				}
				break
			}
			if err == nil {
				s.addCertain(certain)
			}
			for _, gap := range s.gaps { // records that cannot be decoded prove nothing, now or later
				if err == nil && s.lost[gap.end] {
					lost[gap.end]++
				} else if err != nil || !s.undecided {
					doubts.clear(gap.end, p)
				}
			}
		}
	}
	for _, gap := range gaps {
		against := len(slices.DeleteFunc(slices.Clone(c.peers), func(p Peer) bool { return !doubts.clearedBy(gap.end, p) }))
		// Otherwise those peers may have missed a tombstone, as Kafka's followers can.
		if 2*lost[gap.end] > len(c.peers) || lost[gap.end] > against && certain[gap.end] {
			continue
		}
		if lost[gap.end]+against == len(c.peers) {
			if doubts.settle(gap.end); lost[gap.end] > 0 {
				l.dir().events.Warn("a minority of the replicas has records in a gap that compaction does not explain; not copying them",
					"partition", l.tp.String(), "first_offset", gap.first, "end_offset", gap.end)
			}
		}
		delete(lost, gap.end)
	}
	return l.recordGaps(slices.Sorted(maps.Keys(lost)), lastSkip, changes) == nil && len(doubts.all()) == 0
}

func (c *comparison) responds(p Peer) bool {
	_, err := p.Compaction()
	return err == nil
}

// recordGaps makes the gaps that end at the lost offsets Damage, and lists the segments, so that the next
// load doubts no settled gap. The log has all records from lastSkip on.
func (l *Log) recordGaps(lost []int64, lastSkip int64, changes uint64) error {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.readyLoaded() != nil || l.changes.Load() != changes {
		return errAborted
	}
	if len(lost) > 0 {
		l.changes.Add(1) // a compaction in progress would replace the segments
		l.doubts.rejections.Add(1)
		// Whoever left these gaps has not noted which tombstones and markers expired.
		c := l.storedCompaction()
		c.Expired = max(c.Expired, lastSkip)
		if err := l.saveCompaction(c); err != nil {
			return err
		}
	}
	for _, end := range lost {
		if s := l.segmentBefore(end); s != nil {
			if err := l.markShortHeld(s, end); err != nil {
				return err
			}
		}
	}
	return l.saveManifest()
}
