package storage

import "slices"

// Missing offsets that no manifest had listed may have filled any number of segments. Their repair
// ends the new segment once it is full, and leaves the rest to a placeholder.

// maxRepairedSegment leaves room for one more response below the maximum size of a segment.
const maxRepairedSegment = 1 << 30

// full reports whether the new segment should end before the hole does.
func (r *rewrite) full() bool {
	unknownSize := r.hole.pos == r.hole.limit && r.hole.end == r.end && r.listed == r.hole.limit+1
	return unknownSize && !r.sparse && len(r.accepted) == 0 && r.size >= min(int64(r.log.config.Load().SegmentBytes), maxRepairedSegment)
}

// endAt moves the offsets of the hole from a batch boundary on to a placeholder. The old segment
// keeps the whole hole, for readers that have not seen the placeholder.
func (r *rewrite) endAt(offset int64) error {
	l, s := r.log, r.group[0]
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs, at, err := r.current()
	if err != nil {
		return err
	}
	if err := l.saveManifest(); err != nil {
		return err
	}
	m := l.manifest
	i := slices.Index(m.entries, manifestEntry{s.base, r.end, r.listed})
	if i < 0 {
		return errAborted
	}
	// First, because a segment within a listed one would void that entry.
	m.entries = slices.Concat(m.entries[:i], []manifestEntry{{s.base, offset, r.listed}, {offset, r.end, anySize}}, m.entries[i+1:])
	if err := l.writeManifest(m); err != nil {
		l.dir().fail(err)
		return err
	}
	rest, err := l.placeholder(offset, segs[at+1])
	if err != nil {
		l.dir().fail(err)
		return err
	}
	rest.expected = anySize
	rest.damage.Store(&segmentDamage{holes: []extent{{first: offset, end: r.end}}})
	r.end, r.hole.end = offset, offset
	r.damage = &segmentDamage{intact: r.damage.intact, unreadable: r.damage.unreadable, holes: append(slices.Clone(r.damage.holes[:len(r.damage.holes)-1]), r.hole)}
	l.mu.Lock()
	l.publish(slices.Insert(slices.Clone(*l.segments.Load()), at+1, rest))
	l.mu.Unlock()
	r.changes = l.changes.Add(1)
	return nil
}
