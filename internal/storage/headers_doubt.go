package storage

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A batch's CRC omits its offset and leader epoch. Its neighbors determine both, except next
// to a gap, next to a change of epoch, and at the log end. There a second copy does: a digest
// in offsetSumsFile, or an epoch checkpoint with its checksum. Where that is missing or
// disagrees, the offsets are in doubt until they were compared with the peers
// (headers_compare.go). They are served meanwhile.
//
// Doubts are the last lines of txnSumsFile, so they are saved no later than a checksum or
// digest that was taken from the doubtful batches.
const doubtLine = "doubt: %d %d %t\n" // first offset, end offset, whether it is headerDoubts.tail

// offsetRange is the offsets [first, end).
type offsetRange struct{ first, end int64 }

func (r offsetRange) empty() bool { return r.first >= r.end }

// hull returns the smallest range that contains both.
func (r offsetRange) hull(o offsetRange) offsetRange {
	switch {
	case o.empty():
		return r
	case r.empty():
		return o
	}
	return offsetRange{min(r.first, o.first), max(r.end, o.end)}
}

// headerDoubts are the offsets of a log that are in doubt. Its mutex is a leaf.
type headerDoubts struct {
	mu      sync.Mutex
	ranges  []offsetRange // ascending and apart
	tail    offsetRange   // see Log.doubtTail
	certain bool          // the tail is wrong even if it is below the high watermark
	// corrected are the offsets that not all peers have been told about; see headers_corrected.go.
	corrected []offsetRange

	suspect    atomic.Pointer[offsetRange] // see suspect.go
	rejections atomic.Int64
	epochsLost atomic.Bool // the load has found no epoch checkpoint; false again once no doubt is left

	// replaced are the trusted epochs that were replaced with those of the batches, and
	// replacedEarlier those of an earlier load; see epochs_replaced.go.
	replaced, replacedEarlier epochs

	gaps gapDoubts // see gaps_compacted.go

	deferredAt atomic.Pointer[time.Time] // see Log.defersAt; nil again once that doubt is settled
}

func (d *headerDoubts) all() []offsetRange {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.ranges)
}

func (d *headerDoubts) empty() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.ranges) == 0
}

// set puts a range in doubt, or takes it out.
func (d *headerDoubts) set(r offsetRange, doubt bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i, _ := slices.BinarySearchFunc(d.ranges, r.first, func(o offsetRange, first int64) int { return cmp.Compare(o.end, first) })
	j, all := i, r
	for ; j < len(d.ranges) && d.ranges[j].first <= r.end; j++ {
		all = all.hull(d.ranges[j])
	}
	with := []offsetRange{all}
	if !doubt {
		with = []offsetRange{{all.first, r.first}, {r.end, all.end}}
	}
	d.ranges = slices.Replace(d.ranges, i, j, slices.DeleteFunc(with, offsetRange.empty)...)
}

func (d *headerDoubts) setTail(r offsetRange, certain bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.tail, d.certain = r, certain
}

// doubt puts ranges in doubt.
func (l *Log) doubt(ranges ...offsetRange) {
	for _, r := range ranges {
		if r.empty() {
			continue
		}
		l.doubts.set(r, true)
		l.queueComparison()
	}
}

func (l *Log) queueComparison() {
	d := l.dir()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.doubted == nil {
		d.mu.doubted = map[*Log]struct{}{}
	}
	d.mu.doubted[l] = struct{}{}
}

// Doubt has the batch at an offset compared with the peers. It is for a caller with a reason to
// distrust its leader epoch.
func (l *Log) Doubt(offset int64) { l.doubt(offsetRange{offset, offset + 1}) }

// DoubtRange is Doubt for the offsets [first, end).
func (l *Log) DoubtRange(first, end int64) { l.doubt(offsetRange{first, end}) }

// DoubtOverlap puts a batch in doubt if a follower's log ends inside it, at an offset.
func (l *Log) DoubtOverlap(offset int64) {
	if l.ready() != nil || offset <= l.start.Load() {
		return
	}
	if h := epochAt(*l.segments.Load(), offset); h.epoch >= 0 && h.base < offset {
		l.doubt(offsetRange{h.base, h.last + 1})
	}
}

// EndBefore returns the offset after the last batch that is wholly below an offset, as far as one
// segment shows it. A truncation there leaves no gap that a raised offset may have made.
func (l *Log) EndBefore(offset int64) int64 {
	if _, own, _, _ := l.batchesIn(offsetRange{offset, math.MaxInt64}); len(own) > 0 {
		return min(offset, max(own[0].room.first, l.start.Load()))
	}
	return offset
}

// TakeDoubted returns the logs with new work for [Comparer.Compare] since the last call.
func (m *Manager) TakeDoubted() (logs []*Log) {
	for _, d := range m.dirs {
		d.mu.Lock()
		logs, d.mu.doubted = slices.AppendSeq(logs, maps.Keys(d.mu.doubted)), nil
		d.mu.Unlock()
	}
	return logs
}

func (l *Log) appendDoubts(data []byte) []byte {
	for _, r := range l.doubts.all() {
		data = fmt.Appendf(data, doubtLine, r.first, r.end, false)
	}
	if r := l.doubtfulTail(); !r.empty() {
		data = fmt.Appendf(data, doubtLine, r.first, r.end, true)
	}
	return l.doubts.gaps.appendTo(l.appendDamaged(l.appendCorrected(l.doubts.appendReplaced(l.appendSuspect(data)))))
}

func (l *Log) loadDoubts(text io.Reader) {
	for {
		var r offsetRange
		var tail bool
		if _, err := fmt.Fscanf(text, doubtLine, &r.first, &r.end, &tail); err != nil {
			return
		}
		if l.doubt(r); tail {
			l.doubts.setTail(r, false)
		}
	}
}

// inheritDoubts gives a complete copy the log's doubts. The copy has digests for all its gaps,
// so the segments that had none are in doubt too.
func (c *Log) inheritDoubts(l *Log) {
	segs := *l.segments.Load()
	for i, s := range segs {
		end, copies := l.tail.end.Load(), *c.segments.Load()
		if i+1 < len(segs) {
			end = segs[i+1].base
		}
		c.mu.Lock()
		gapped := copies[max(floorSegment(copies, s.base), 0)].gapped
		c.mu.Unlock()
		if gapped && s.size.Load() > 0 && len(l.offsetSumsOf(s)) == 0 {
			l.doubt(offsetRange{s.base, end})
		}
	}
	for _, r := range l.doubts.all() {
		c.doubts.set(r, true)
	}
	c.doubts.gaps.copyFrom(&l.doubts.gaps)
	for _, r := range l.doubts.allCorrected() {
		c.doubts.addCorrected(r)
	}
	c.doubts.setTail(l.doubtfulTail(), false)
	c.doubts.suspect.Store(l.doubts.suspect.Load())
	c.doubts.replacedEarlier.copyFrom(l.doubts.oldestReplaced())
}

// doubtEpochs puts the batches on both sides of a change of epoch in doubt, unless the log
// has it as the trusted entries do, and all that a checkpoint with its checksum had seen in
// another epoch. The log ends at end.
func (l *Log) doubtEpochs(trusted []epochStart, end int64) {
	changed := l.changedEpochs(trusted, end)
	if len(changed) > 0 {
		l.doubts.replaced.replaceBelow(math.MaxInt64, trusted)
	}
	if l.doubts.truncateReplaced(end); len(changed) == 0 {
		return
	}
	if len(trusted) == 0 { // the last epoch may have been lowered to the one before
		l.doubt(offsetRange{end - 1, end})
	}
	for i, start := range changed {
		l.doubt(offsetRange{max(start-1, l.start.Load()), start + 1})
		if was := l.doubts.replaced.forOffset(start); l.epochsMatch && was >= 0 && was != l.epochs.forOffset(start) {
			next := end
			if i+1 < len(changed) {
				next = changed[i+1]
			}
			l.doubt(offsetRange{start, min(next, l.found.recovery)})
		}
	}
}

// doubtGap is called by recovery for the current batch, which follows a gap after the
// offset end. It reports whether the batch is in doubt, because no digest covers it.
func (l *Log) doubtGap(sc *scanner, sums offsetSums, end int64) bool {
	base := sc.header.BaseOffset()
	if slices.ContainsFunc(sums, func(s offsetSum) bool {
		return s.from <= sc.pos && sc.pos < s.to || s == offsetSum{from: sc.pos, to: sc.pos, offsets: uint64(base)}
	}) {
		return false
	}
	l.doubt(offsetRange{max(end-1, 0), base + 1})
	return true
}

// doubtTail is called by recovery for the last batches after a gap that is in doubt. If their
// offsets were raised, a follower would skip records, and could win an election with them. So the
// replica is unverified, reports the log end without them, and fetches them again if it comes to
// follow. A replica that comes to lead keeps them: they may be the only copy.
func (l *Log) doubtTail(r offsetRange) {
	if r.end > max(l.found.recovery, l.hw.Load(), l.cleaned.Load()) {
		l.doubts.setTail(r, false)
	}
}

// doubtfulTail returns the offsets from the gap before the last batch to the log end, while
// doubtTail applies.
func (l *Log) doubtfulTail() offsetRange {
	l.doubts.mu.Lock()
	defer l.doubts.mu.Unlock()
	if r := l.doubts.tail; r.end == l.tail.end.Load() && (r.end > l.hw.Load() || l.doubts.certain) {
		return r
	}
	return offsetRange{}
}

// DropDoubtfulTail sets a last batch aside whose offset or epoch may have been raised. A follower
// calls it before it fetches.
func (l *Log) DropDoubtfulTail() (dropped bool, err error) {
	if err := l.ready(); err != nil {
		return false, err
	}
	r := l.doubtfulTail()
	if r.empty() {
		return false, nil
	}
	r.first = l.EndBefore(r.first) // the batch before may have moved into it since
	l.dir().events.Warn("the last batch may have a wrong offset or leader epoch; fetching it again", "partition", l.tp.String(), "first_offset", r.first, "log_end_offset", r.end)
	return true, l.TruncateTo(r.first)
}
