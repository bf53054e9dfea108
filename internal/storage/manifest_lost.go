package storage

import (
	"io/fs"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
)

// A log without a manifest may have lost it, along with segments, or may never have had one.
// Compaction and retention leave the same gaps as a loss, so offsets count as missing only on
// two pieces of evidence: the gap, and one of
//
//   - the log's entry in log-start-offset-checkpoint, which shows that it had a manifest,
//   - the indexes of a segment that no broker was deleting,
//   - a peer that has the records (gaps_compare.go),
//   - a first leader epoch before the first segment, where no retention applies.

// maxBatchRecords is taken to exceed the offsets of any batch.
const maxBatchRecords = 1 << 20

// abandonedIndexes returns the base offsets of the orphaned indexes that no interrupted deletion
// or swap explains.
func abandonedIndexes(entries []fs.DirEntry, orphans []string) (bases []int64) {
	for _, name := range orphans {
		stem, suffix, _ := strings.Cut(name, ".")
		base, _ := parseOffsetName(name, "."+suffix)
		if !slices.Contains(bases, base) && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			return strings.HasPrefix(e.Name(), stem+logSuffix) || strings.HasSuffix(e.Name(), swapSuffix)
		}) {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return bases
}

// inferAbsentManifest is inferManifest for a log that has no such file. firstEpoch is where the
// first checkpointed leader epoch starts, or -1. raised reports that txnSumsFile has a startSum.
func (l *Log) inferAbsentManifest(segs []*segment, f listing, firstEpoch int64, raised bool) manifest {
	found, clean := &l.found, !l.dir().cleanAt.IsZero()
	noted := found.listed && found.start == 0
	lost := found.listed && !f.withdrawn && (noted || clean || raised)
	first, orphans, policy := segs[0].base, f.abandoned, l.config.Load()
	if !clean && !l.dir().sameCache { // a power loss may have kept any part of a deletion
		orphans = nil
	}
	switch {
	case lost && clean:
		first = found.listedStart
	case lost && len(orphans) > 0 && orphans[0] < first:
		first = max(min(firstEpoch, orphans[0]), found.listedStart)
	case lost && noted && firstEpoch < 0 && l.dir().sameCache && len(segs) > 1 && epochAt(segs, first).epoch >= 0:
		first = found.listedStart // the epochs were saved after the first batch, so that file was removed too
	case lost && (noted && firstEpoch >= 0 || len(segs) > 1 && segs[1].base <= found.recovery): // either offset may lag
		first = max(firstEpoch, found.listedStart)
	case firstEpoch < 0 || f.withdrawn:
	case clean && (firstEpoch == found.start && firstEpoch > 0 || found.startDoubt == startCorrupt),
		len(orphans) > 0 && orphans[0] < first && firstEpoch < first,
		// Nothing else is left that could show a deletion, so these count even after a power loss.
		found.startDoubt == startCorrupt && len(f.abandoned) > 0 && f.abandoned[0] < first && firstEpoch < first,
		policy.Compact && !policy.Delete && firstEpoch < first: // a cleaner keeps the first segment's name
		first = firstEpoch
	}
	listable := false // empty segments alone make no manifest
	for i, s := range segs[:len(segs)-1] {
		listable = listable || s.size.Load() > 0 && segs[i+1].base <= found.recovery
	}
	// A raised start offset has an entry anyway, and a crash may have preceded the first manifest.
	m := l.inferManifest(segs, first, orphans, lost && listable && (noted || clean))
	if len(m.entries) > 0 && !f.compacted && m.cleaned > 0 && !l.copying {
		// Nothing shows which tombstones have expired, and the repair must not revive their keys.
		c := wire.Compaction{Expired: min(m.cleaned, segs[len(segs)-1].base)}
		if l.writeCompaction(c) != nil { // the disk is full, or has gone offline
			l.compaction.Store(&c)
		}
	}
	return m
}

// inferUnlisted completes a manifest that ends at an offset, if it is older than the log, as when a
// backup was copied over the directory. A clean shutdown lists all inactive segments that are not empty.
func (l *Log) inferUnlisted(segs []*segment, end int64) []manifestEntry {
	i := floorSegment(segs, end-1) + 1
	if !l.found.listed || l.dir().cleanAt.IsZero() || l.copying || end < 0 || i >= len(segs) ||
		!slices.ContainsFunc(segs[i:len(segs)-1], func(s *segment) bool { return s.size.Load() > 0 }) {
		return nil
	}
	return l.inferManifest(segs[i:], segs[i].base, nil, true).entries
}

// inferManifest stands in for a lost manifest. It lists the offsets that are evidently missing, as
// segments that are a byte short: those from first to the first segment, those from the base offset
// of an orphaned index on and, with gaps, those between durable segments that nothing explains.
func (l *Log) inferManifest(segs []*segment, first int64, orphans []int64, gaps bool) manifest {
	if l.mayBeCompacted() && !l.copying {
		l.doubtUnlistedGaps(segs)
	}
	m := manifest{cleaned: l.cleaned.Load()}
	add := func(bases []int64, end int64) {
		for i, base := range bases {
			next := end
			if i+1 < len(bases) {
				next = bases[i+1]
			}
			m.entries = append(m.entries, manifestEntry{base, next, anySize})
		}
	}
	between := func(after, end int64) []int64 {
		return slices.DeleteFunc(slices.Clone(orphans), func(base int64) bool { return base <= after || base >= end })
	}
	if end := segs[0].base; max(first, l.found.start) < end {
		bases := between(max(first, l.found.start), end)
		if first <= l.found.start { // DeleteRecords may have put it within a batch
			first = max(l.found.start-maxBatchRecords, 0)
		}
		add(slices.Insert(bases, 0, first), end)
	}
	if !gaps && len(orphans) == 0 {
		return m
	}
	digests := l.readOffsetSums()
	for i, s := range segs[:len(segs)-1] {
		end := segs[i+1].base
		bases := slices.DeleteFunc(between(s.base, end), func(base int64) bool { return !s.endsBefore(base + 1) })
		if len(bases) > 0 {
			end = bases[0]
		}
		if gaps && end <= l.found.recovery && s.endsBefore(end) && !l.explainsGap(segs[i:], end, digests[s.base]) {
			m.entries = append(m.entries, manifestEntry{s.base, end, s.size.Load() + 1})
		}
		add(bases, segs[i+1].base)
	}
	return m
}

// endsBefore reports whether a segment certainly has no batch that reaches the offset before end.
func (s *segment) endsBefore(end int64) bool {
	_, ok, err := s.locate(end-1, s.size.Load())
	return !ok && err == nil
}

// explainsGap reports whether compaction or an accepted loss has left the gap between the last
// batch of segs[0] and end. sums are that segment's digests.
func (l *Log) explainsGap(segs []*segment, end int64, sums offsetSums) bool {
	s, size := segs[0], segs[0].size.Load()
	if n := len(sums) - 1; n >= 0 && sums[n].from == size && sums[n].to == size {
		return int64(sums[n].offsets) >= end
	}
	if l.wasDamaged(s) {
		return false
	}
	if l.mayBeCompacted() && (size == 0 || end <= l.cleaned.Load() && !l.hasOffsetSums.Load()) {
		return true // an empty segment has no digest, and other brokers' cleaners write none
	}
	if size == 0 {
		s = segs[1]
	}
	return s.skipsOffsets()
}

// mayBeCompacted reports whether the log's settings or files show that it is or was compacted.
func (l *Log) mayBeCompacted() bool {
	return l.config.Load().Compact || l.cleaned.Load() >= 0 || l.storedCompaction() != wire.Compaction{}
}

// skipsOffsets reports whether a record is absent before a segment's last offset. Messages before
// v2 do not show that, and faults of the file are left to readers.
func (s *segment) skipsOffsets() (skips bool) {
	buf := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(buf)
	next := s.base
	_ = s.eachBatch(s.base, *buf, func(_ *segment, sc *scanner) error {
		h := sc.header
		if skips = h.Magic() >= 2 && (h.BaseOffset() > next || int64(h.Count()) < h.NextOffset()-h.BaseOffset()); skips {
			return errBatchFound
		}
		next = h.NextOffset()
		return nil
	})
	return skips
}

// mayHaveLostManifest reports whether an idle log that lists no segments should be loaded, because
// it may lack some. files are its segments, and entries all its files.
func (l *Log) mayHaveLostManifest(files []scrubTarget, entries []fs.DirEntry) bool {
	var bases []int64
	for _, f := range files {
		bases = append(bases, f.base)
	}
	return len(orphanedIndexes(entries, bases)) > 0 ||
		l.found.listed && (len(bases) > 1 || len(bases) == 1 && bases[0] > l.found.listedStart)
}
