package storage

import "barnabas/internal/storage/segment"

// ReadWhole is Read without a partial last batch. next is the offset after the slice,
// or offset if it is empty. upTo must be a log end offset, past or present.
func (l *Log) ReadWhole(offset int64, maxBytes int, upTo int64, minOne bool, slots Slots) (s Slice, next int64, err error) {
	s, err = l.readOrInspect(offset, maxBytes, upTo, minOne, readOptions{wholeFirst: true, slots: slots})
	if err != nil || s.Len == 0 {
		return s, offset, err
	}

	end := s.Pos + int64(s.Len)
	view, segs := l.segments.View(offset, upTo)
	var seg *segment.Segment
	if i := segment.Floor(segs, s.File.Handle.At.Base); i >= 0 && &segs[i].File == s.File.Handle {
		seg = segs[i]
	}
	if seg != nil && seg.Base == view.Base && view.BoundPos == end {
		return s, upTo, nil
	}

	// The scan for the last complete batch starts at the index entry before the slice's end, and goes
	// back by one entry whenever it finds none.
	buf := segment.LookupBuffers.Get()
	defer segment.LookupBuffers.Put(buf)
	for from := end; from > s.Pos; {
		from = max(seg.IndexedBefore(from, slots), s.Pos)
		sc := segment.Scan(s.File.Reader(slots), from, end, *buf)
		for ok := true; ok; {
			if ok, err = sc.Step(); ok {
				next = sc.Header.LastOffset() + 1
			}
		}
		if segment.IsIOError(err) {
			s.Release()
			return Slice{}, offset, err
		}
		if sc.Next > from {
			s.Len, s.Spared = int(sc.Next-s.Pos), s.Spared+int(end-sc.Next)
			return s, next, nil
		}
	}

	s.Release()
	return Slice{Start: s.Start, FirstIncomplete: true}, offset, nil
}
