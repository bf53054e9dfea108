package segment

// CorrectLargest returns the timestamp of the last time index entry, raised to what intact batches
// show. The index has no checksum, and a value that is too low would hide the segment from lookups
// by time. One that is too high only costs them a search.
//
// It reads up to two index intervals: that of the entry's offset, and the last one, in case the index has
// lost its last entries.
func (s *Segment) CorrectLargest(timestamp, offset int64) int64 {
	last, err := s.LastIndexed()
	if err != nil || offset < last {
		timestamp = s.LargestNear(offset, timestamp)
	}
	return s.LargestNear(MaxOffset, timestamp)
}

// LargestNear scans the batches from an offset's index entry up to that offset, and returns their
// largest timestamp, or largest if that is greater. It skips a batch that fails its checksum, and stops
// at a corrupt or unreadable header. The reads that need those batches report the errors.
func (s *Segment) LargestNear(offset, largest int64) int64 {
	start, err := s.floor(offset, Ordinary)
	if err != nil {
		return largest
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return largest
	}
	defer ref.Release()
	window := LookupBuffers.Get()
	defer LookupBuffers.Put(window)
	scratch := LookupBuffers.Get()
	defer LookupBuffers.Put(scratch)
	sc := Scan(ref.File, start, s.Size.Load(), *window)
	for {
		if ok, _ := sc.Step(); !ok {
			return largest
		}
		timestamp := sc.Header.MaxTimestamp()
		reached := sc.Header.LastOffset() >= offset
		if timestamp > largest && sc.Check(*scratch) == nil {
			largest = timestamp
		}
		if reached {
			return largest
		}
	}
}
