package storage

// ReadWhole is Read without a partial last batch. next is the offset after the slice,
// or offset if it is empty. upTo must be a log end offset, past or present.
func (l *Log) ReadWhole(offset int64, maxBytes int, upTo int64, minOne bool) (s Slice, next int64, err error) {
	if s, err = l.Read(offset, maxBytes, upTo, minOne); err != nil || s.Len == 0 {
		return s, offset, err
	}
	end := s.Pos + int64(s.Len)
	view, segs := l.published(offset, upTo)
	var seg *segment
	if i := floorSegment(segs, s.File.handle.at.base); i >= 0 && &segs[i].file == s.File.handle {
		seg = segs[i]
	}
	if seg != nil && seg.base == view.base && view.boundPos == end {
		return s, upTo, nil
	}
	buf := lookupBuffers.Get().(*[]byte)
	defer lookupBuffers.Put(buf)
	for from := end; from > s.Pos; {
		from = max(seg.indexedBefore(from), s.Pos)
		sc := scan(s.File.file, from, end, *buf)
		for ok := true; ok; {
			if ok, err = sc.step(); ok {
				next = sc.header.LastOffset() + 1
			}
		}
		if isIOError(err) {
			s.Release()
			return Slice{}, offset, err
		}
		if sc.next > from {
			s.Len, s.Spared = int(sc.next-s.Pos), s.Spared+int(end-sc.next)
			return s, next, nil
		}
	}
	s.Release()
	return Slice{Start: s.Start, FirstIncomplete: true}, offset, nil
}

// indexedBefore returns the position of the last index entry below pos, or 0. s may be nil.
func (s *segment) indexedBefore(pos int64) int64 {
	if s == nil {
		return 0
	}
	var e [offsetEntry]byte
	if ok, err := s.offsets.floor(positionOf, pos-1, e[:]); err != nil || !ok || positionOf(e[:]) >= pos {
		return 0
	}
	return positionOf(e[:])
}
