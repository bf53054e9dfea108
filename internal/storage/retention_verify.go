package storage

import (
	"errors"
	"io"
	"time"
)

// verifiedLargest is segment.largest, compared with the batches: the time index has no
// checksum, and retention deletes by it. The caller holds maintenance.
func (l *Log) verifiedLargest(s *segment) (int64, error) {
	largest, err := s.largest(l.dir().fs)
	if err != nil || !s.timeUnverified || s.maxOffset.Load() < 0 {
		return largest, err
	}
	// The index names the batch with the largest timestamp, usually the last one.
	found, err := s.largestValidFrom(s.maxOffset.Load())
	if err == nil && found != largest {
		found, err = s.largestValidFrom(s.base)
	}
	var corrupt *CorruptionError
	switch {
	case errors.As(err, &corrupt), s.damage.Load() != nil, err == nil && found < 0:
		return largest, nil // the index knows more than the file
	case err != nil:
		return 0, err
	case s.active.Load(): // appends own its index
		s.timeUnverified = found != largest
		return found, nil
	case found != largest:
		l.dir().log.Warn("corrupt time index; rebuilding it from the log", "file", s.name(timeIndexSuffix), "timestamp", largest, "largest_timestamp", found)
		if err := s.rebuildIndexes(); err != nil {
			return 0, err
		}
		s.knownMax.Store(false)
	}
	s.timeUnverified = false
	return found, nil
}

// largestValidFrom returns the largest timestamp of the batches from an offset on, or -1. It
// fails unless their checksums are valid.
func (s *segment) largestValidFrom(offset int64) (int64, error) {
	window, scratch := scanBuffers.Get().(*[]byte), scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	defer scanBuffers.Put(scratch)
	largest, next := int64(-1), int64(-1)
	size := s.size.Load()
	err := s.eachBatch(offset, *window, func(_ *segment, sc *scanner) error {
		if next = sc.next; sc.header.MaxTimestamp() <= largest {
			return nil
		}
		if err := sc.check(*scratch); err != nil {
			return s.corrupt(-1, sc.pos, err)
		}
		largest = sc.header.MaxTimestamp()
		return nil
	})
	if err == nil && next >= 0 && next < size {
		err = s.corrupt(-1, next, errTorn)
	}
	return largest, err
}

// ExpiredBefore reports whether retention would delete all readable records below an
// offset if a segment began there, as it may on another replica.
func (l *Log) ExpiredBefore(offset int64, now time.Time) bool {
	c := l.config.Load()
	if !c.Delete || l.ready() != nil {
		return false
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	if l.state.Load() != loaded {
		return false
	}
	window := scanBuffers.Get().(*[]byte)
	defer scanBuffers.Put(window)
	largest, kept := int64(-1), int64(0)
	segs := *l.segments.Load()
	at := floorSegment(segs, offset)
	for i, s := range segs {
		var err error
		switch size := max(s.size.Load(), s.expected); {
		case i < at:
			var t int64
			t, err = l.verifiedLargest(s)
			largest = max(largest, t)
		case i == at:
			err = s.eachBatch(s.base, *window, func(_ *segment, sc *scanner) error {
				if sc.header.BaseOffset() >= offset {
					return io.EOF
				}
				largest, size = max(largest, sc.header.MaxTimestamp()), size-(sc.next-sc.pos)
				return nil
			})
			fallthrough
		default:
			kept += size
		}
		if err != nil && err != io.EOF {
			return false
		}
	}
	return c.RetentionBytes >= 0 && kept >= c.RetentionBytes ||
		c.RetentionMs >= 0 && largest >= 0 && now.UnixMilli()-largest > c.RetentionMs
}
