package storage

import (
	"cmp"
	"slices"
)

// A file that was added to a partition directory can begin within a segment. Reads would then take
// the added file's batches, and a repair would cut the segment short. So if that segment is known
// to be this log's, the added file is set aside.

// setAsideIntruders does that while the log loads, and returns the remaining segments.
func (l *Log) setAsideIntruders(segs []*segment, m manifest) ([]*segment, error) {
	for i := 1; i < len(segs) && !l.copying; i++ {
		added := l.intruder(segs, i, m)
		if added < 0 {
			continue
		}
		s, d := segs[added], l.dir()
		aside, err := l.hold(s, fingerprintAbsent)
		if s.close(); err != nil {
			return nil, err
		}
		d.log.Warn("setting aside a segment file that overlaps another segment", "partition", l.tp.String(), "segment", s.base, "saved_to", aside)
		if err := d.fs.SyncDir(l.path()); err != nil {
			return nil, err
		}
		segs = slices.Delete(segs, added, added+1)
		i = max(added-1, 0)
	}
	return segs, nil
}

// intruder returns i or i-1 if those segments overlap and that one was added, and otherwise -1.
func (l *Log) intruder(segs []*segment, i int, m manifest) int {
	before, s := segs[i-1], segs[i]
	covered := l.covers(before, s.base, m)
	precedesLog := i == 1 && l.epochs.firstOffset(-1) == s.base && l.found.start != s.base && (len(m.entries) == 0 || m.entries[0].base == s.base)
	if !covered && !(precedesLog && l.covers(s, s.base, m)) {
		return -1
	}
	if first, _, _, _ := s.firstBatch(); first < 0 || !before.reaches(first) { // only its name is wrong; see fixName
		return -1
	}
	if covered && before.base <= m.end() {
		return i
	}
	// No manifest has the earlier one. It can be the added one, and end at the log end by chance.
	switch last, end := segs[len(segs)-1], l.found.recovery; {
	case covered && (!last.reaches(end-1) || last.reaches(end)): // only the earlier one ends there
	case precedesLog:
		return i - 1
	case i > 1 && segs[i-2].reaches(s.base-1) && segs[i-2].endsBefore(s.base+1):
		return i - 1
	case i > 1 && (segs[i-2].reaches(before.base) || segs[i-2].endsBefore(before.base)):
		return -1 // neither continues the previous segment
	}
	return i
}

// covers reports whether a segment reaches an offset, and is as the manifest or a clean shutdown left it.
func (l *Log) covers(s *segment, offset int64, m manifest) bool {
	if s.base < m.end() {
		i, listed := slices.BinarySearchFunc(m.entries, s.base, func(e manifestEntry, base int64) int { return cmp.Compare(e.base, base) })
		return listed && offset < m.entries[i].end && s.size.Load() == m.entries[i].size && s.reaches(offset) && !s.foreign()
	}
	end := l.found.recovery
	unexpected := !l.dir().cleanAt.IsZero() && (l.found.listed || !l.found.clean) // Kafka's logs have no manifest
	return unexpected && l.found.known && offset < end && s.reaches(end-1) && s.endsBefore(end+1) && !s.skipsOffsets()
}

// reaches reports whether a segment certainly has a valid batch at or after an offset.
func (s *segment) reaches(offset int64) bool {
	at, ok, err := s.locate(offset, s.size.Load())
	return ok && err == nil && s.validAt(at.pos)
}
