package storage

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"sync"
	"time"
)

// A gap between segments that compaction may have left stays in doubt until the keys that each peer
// has in it were followed through the logs (gaps_keys.go, gaps_votes.go). It is served meanwhile, and
// a copy inherits the doubt (gaps_copied.go). The cleaner does not merge the segments around it, so
// that a loss makes no intact batch Damage. The doubt outlasts the repair, which may have copied from a
// peer with the same gap.
//
// These doubts are saved in txnSumsFile, before any digest that covers the gap.
const (
	gapLine          = "gap: %d\n" // its end: the base offset of the segment after it, on the replica that first had it
	inheritedGapLine = "inherited: %d\n"
)

// gapDoubts are a log's gaps, by the offset at which they end. Its mutex is a leaf.
type gapDoubts struct {
	mu      sync.Mutex
	open    map[int64]gapDoubt
	settled map[int64]bool // since the log was loaded
}

type gapDoubt struct {
	inherited bool
	// cleared has the names of the peers that show no loss: true, unless they have inherited the gap.
	cleared map[string]bool
}

// add puts a gap in doubt unless it is settled, and reports whether the doubt is new.
func (d *gapDoubts) add(end int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.open[end]; known || d.settled[end] {
		return false
	}
	d.setLocked(end, false)
	return true
}

// inherit puts a gap in doubt that is copied from a peer, even if an earlier one with its end is settled.
func (d *gapDoubts) inherit(end int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setLocked(end, true)
}

func (d *gapDoubts) setLocked(end int64, inherited bool) {
	if d.open == nil {
		d.open, d.settled = map[int64]gapDoubt{}, map[int64]bool{}
	}
	d.open[end] = gapDoubt{inherited, map[string]bool{}}
}

func (d *gapDoubts) copyFrom(other *gapDoubts) {
	for _, end := range other.all() {
		if other.isInherited(end) {
			d.inherit(end)
		} else {
			d.add(end)
		}
	}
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

func (d *gapDoubts) isInherited(end int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.open[end].inherited
}

// votes returns how many of the peers have shown no loss in a gap, and have not inherited it.
func (d *gapDoubts) votes(end int64, peers []Peer) (n int) {
	for _, p := range peers {
		name := p.String()
		if d.mu.Lock(); d.open[end].cleared[name] {
			n++
		}
		d.mu.Unlock()
	}
	return n
}

func (d *gapDoubts) clear(end int64, p Peer, vote bool) {
	name := p.String()
	d.mu.Lock()
	defer d.mu.Unlock()
	if doubt, ok := d.open[end]; ok { // another Comparer may have settled it
		doubt.cleared[name] = vote
	}
}

func (d *gapDoubts) unclear(end int64, p Peer) {
	name := p.String()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.open[end].cleared, name)
}

func (d *gapDoubts) settle(end int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.open, end)
	d.settled[end] = true
}

// sharedBy reports whether a peer has shown no loss in a gap in doubt that ends within a hole.
func (d *gapDoubts) sharedBy(hole extent, p Peer) bool {
	name := p.String()
	d.mu.Lock()
	defer d.mu.Unlock()
	for end, doubt := range d.open {
		if _, ok := doubt.cleared[name]; ok && hole.first < end && end <= hole.end {
			return true
		}
	}
	return false
}

// sources returns the peers that may repair a hole: not those whose own gap made it look like compaction.
func (d *gapDoubts) sources(hole extent, peers []Peer) []Peer {
	if rest := slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return d.sharedBy(hole, p) }); len(rest) > 0 {
		return rest
	}
	return peers
}

func (d *gapDoubts) appendTo(data []byte) []byte {
	for _, end := range d.all() {
		if d.isInherited(end) {
			data = fmt.Appendf(data, inheritedGapLine, end)
		} else {
			data = fmt.Appendf(data, gapLine, end)
		}
	}
	return data
}

func (l *Log) loadGapDoubts(text []byte) {
	for line := range bytes.Lines(text) {
		var end int64
		if _, err := fmt.Sscanf(string(line), gapLine, &end); err == nil {
			l.doubtGapBefore(end)
		} else if _, err := fmt.Sscanf(string(line), inheritedGapLine, &end); err == nil {
			l.doubts.gaps.inherit(end)
			l.queueComparison()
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
			l.gapsDoubtedAt.Store(l.dir().now().UnixMilli())
		}
	}
}

// maxGapWait is how long after a load [Log.AwaitsGapComparison] can hold.
const maxGapWait = 5 * time.Second

// AwaitsGapComparison reports whether the log has just loaded with gaps that may be lost segments, and
// the other replicas have not settled them yet. A coordinator would take their state for absent.
func (l *Log) AwaitsGapComparison() bool {
	return l.ready() == nil && l.replicated.Load() && !l.GapsSettled() &&
		l.dir().now().Sub(time.UnixMilli(l.gapsDoubtedAt.Load())).Abs() < maxGapWait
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

// gapBefore returns the offsets below end that the segment s lacks, back to its previous batch, and its next batch if
// it has one. The caller holds maintenance.
func (l *Log) gapBefore(end int64) (gap offsetRange, s *segment, next *ownBatch, err error) {
	segs := *l.segments.Load()
	i := floorSegment(segs, end-1)
	if i < 0 || end <= l.start.Load() || end > l.tail.end.Load() {
		return gap, nil, nil, nil
	}
	if s = segs[i]; s.endsBefore(end) {
		return l.gapAfter(s, end), s, nil, nil
	}
	_, own, _, err := l.batchesIn(offsetRange{end - 1, math.MaxInt64})
	if err != nil || len(own) == 0 || own[0].first < end {
		return gap, s, nil, err
	}
	return offsetRange{max(own[0].room.first, l.start.Load()), end}, s, &own[0], nil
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
		// Whoever left these gaps has not noted which tombstones and markers expired. Any change also makes
		// a follower fetch again that has yet to ask whether the gap that it holds is in doubt.
		c := l.storedCompaction()
		c.Expired = max(c.Expired+1, lastSkip)
		if err := l.saveCompaction(c); err != nil {
			return err
		}
	}
	damaged := map[*segment]bool{}
	for _, end := range lost {
		gap, s, next, err := l.gapBefore(end)
		switch {
		case err != nil:
			return err
		case gap.empty():
			continue
		case next == nil:
			s.expected = s.size.Load() + 1
		default: // a hole within a segment needs bytes
			s.rejected = append(s.rejected, next.pos)
		}
		damaged[s] = true
	}
	for _, s := range *l.segments.Load() {
		if !damaged[s] {
			continue
		}
		l.truncatedTo.Store(min(l.truncatedTo.Load(), s.base)) // a move copies it again
		if err := l.seal(s); err != nil {
			return err
		}
		if err := l.inspectInactive(s, l.endOfSegment(s)); err != nil {
			return err
		}
	}
	return l.saveManifest()
}
