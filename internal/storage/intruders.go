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
		s := segs[i]
		if !l.covers(segs[i-1], s.base, m) {
			continue
		}
		if first, _, _, _ := s.firstBatch(); first < 0 || !segs[i-1].reaches(first) { // only its name is wrong; see fixName
			continue
		}
		d, aside := l.dir(), l.foreignName(s)
		d.log.Warn("setting aside a segment file that begins within another segment", "partition", l.tp.String(), "segment", s.base, "saved_to", aside)
		if err := l.moveSegment(s, aside); err != nil {
			return nil, err
		}
		if err := d.fs.SyncDir(l.path()); err != nil {
			return nil, err
		}
		segs = slices.Delete(segs, i, i+1)
		i--
	}
	return segs, nil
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
