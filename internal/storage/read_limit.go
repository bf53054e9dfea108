package storage

import "barnabas/internal/storage/segment"

// LimitOf returns an offset that no record of a slice reaches. Unlike Slice.Limit, it is close to the
// slice's end even if much of the segment follows, and so bounds the aborted transactions of a read by
// its own size. The slice may be any log's.
func (l *Log) LimitOf(s Slice) int64 {
	segs := l.segments.All()
	i := segment.Floor(segs, s.Limit-1)
	if s.File == nil || i < 0 || s.File.Handle != &segs[i].File {
		return s.Limit
	}
	end := s.Pos + int64(s.Len)
	if segs[i].Size.Load()-end <= newestBytes { // few transactions fit, so the lookup would not pay
		return s.Limit
	}
	return min(s.Limit, segs[i].OffsetAfter(s.File, s.Pos, end))
}
