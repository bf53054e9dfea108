package storage

import (
	"io"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/segment"
)

// lostOffsets counts the offsets of an accepted loss that an installed rewrite lacks. In a
// compacted log, a peer that dropped them first has supplied them as a gap.
func (r *rewrite) lostOffsets() (lost int64) {
	if r.lost > 0 || !r.sparse {
		return r.lost
	}
	l := r.log
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	for _, s := range r.group {
		d := s.Damage.Load()
		if d == nil {
			continue
		}
		for _, h := range d.Holes {
			first, end := max(h.First, r.hole.First, l.segments.Start()), min(h.End, r.hole.End)
			if i := slices.IndexFunc(l.acceptedLoss, func(a wire.Loss) bool { return a.First < end && a.End > first }); i >= 0 && first < end {
				lost += l.absentOffsets(max(first, l.acceptedLoss[i].First), min(end, l.acceptedLoss[i].End))
			}
		}
	}
	return lost
}

// absentOffsets counts the offsets in [first, end) that no batch spans.
func (l *Log) absentOffsets(first, end int64) int64 {
	n := end - first
	_ = l.eachBatch(l.segments.All(), first, func(_ *segment.Segment, sc *segment.Scanner) error { // readers report errors
		if sc.Header.BaseOffset() >= end {
			return io.EOF
		}
		n -= max(min(sc.Header.NextOffset(), end)-max(sc.Header.BaseOffset(), first), 0)
		return nil
	})
	return n
}
