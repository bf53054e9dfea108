package storage

import "errors"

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
