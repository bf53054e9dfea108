package segment

import "encoding/binary"

// FindEnd prepares the segment for appends: it scans the batches after the last index entry, and sets the
// largest timestamp and the distance from that entry. It returns the offset after the last batch, or -1 if an
// index is missing or invalid or the scan meets a corrupt header. Recovery then diagnoses that. The scan
// checks no CRC.
func (s *Segment) FindEnd() (int64, error) {
	start, ok, err := s.AdoptIndexesUpTo(MaxOffset)
	if err != nil || !ok {
		return -1, err
	}
	if s.Size.Load() == 0 { // its file may not exist
		return s.Base, nil
	}
	ref, err := s.File.Acquire()
	if err != nil {
		return -1, err
	}
	defer ref.Release()
	buf := LookupBuffers.Get()
	defer LookupBuffers.Put(buf)
	s.ReadFirstTimestamp(ref, *buf)

	end := s.Base
	sc := Scan(ref.File, start, s.Size.Load(), *buf)
	for {
		more, err := sc.Step()
		switch {
		case IsIOError(err):
			return -1, err
		case err != nil:
			return -1, nil
		case !more:
			return end, nil
		case sc.Header.LastOffset() < end:
			return -1, nil
		}
		end = sc.Header.LastOffset() + 1
		s.SinceIndex += int32(sc.Size)
		if ts := sc.Header.MaxTimestamp(); ts > s.MaxTimestamp.Load() {
			s.MaxTimestamp.Store(ts)
			s.MaxOffset.Store(sc.Header.LastOffset())
		}
	}
}

// AdoptIndexesUpTo loads the index entries up to an offset and returns the position of the last one,
// from which the caller scans. ok is false if the indexes are missing or invalid.
func (s *Segment) AdoptIndexesUpTo(offset int64) (start int64, ok bool, err error) {
	// After a truncation, these describe batches that are gone.
	s.MaxTimestamp.Store(-1)
	s.MaxOffset.Store(-1)
	s.LastTimeEntry = -1
	s.FirstTimestamp = -1
	s.SinceIndex = 0

	if s.Size.Load() == 0 {
		s.Offsets.Fresh()
		s.Times.Fresh()
		s.KnownMax.Store(true)
		return 0, true, nil
	}
	ok, err = s.AdoptIndexes()
	if err != nil || !ok {
		return 0, false, err
	}
	var entry [TimeEntry]byte
	lastIndexed, start, err := s.keepOffsetEntries(offset, entry[:])
	if err != nil {
		return 0, false, err
	}
	if offset < MaxOffset { // the scan adds the later time entries again
		n, err := s.Times.Search(func(e []byte) bool { return s.timeEntryOffset(e) <= lastIndexed })
		if err != nil {
			return 0, false, err
		}
		s.Times.Keep(n)
	}
	if err := s.adoptLargest(lastIndexed, entry[:]); err != nil {
		return 0, false, err
	}
	s.KnownMax.Store(true)
	return start, true, nil
}

func (s *Segment) offsetEntryOffset(e []byte) int64 {
	return s.Base + int64(binary.BigEndian.Uint32(e))
}

func (s *Segment) timeEntryOffset(e []byte) int64 {
	return s.Base + int64(binary.BigEndian.Uint32(e[8:]))
}

// keepOffsetEntries drops the entries above an offset. It returns the last one that is left, or else
// the beginning of the segment. entry is scratch memory.
func (s *Segment) keepOffsetEntries(upTo int64, entry []byte) (offset, pos int64, err error) {
	n, err := s.Offsets.Search(func(e []byte) bool { return s.offsetEntryOffset(e) <= upTo })
	if err != nil {
		return 0, 0, err
	}
	s.Offsets.Keep(n)
	found, err := s.Offsets.Last(entry)
	if err != nil || !found {
		return s.Base, 0, err
	}
	return s.offsetEntryOffset(entry), positionOf(entry), nil
}

// adoptLargest takes the largest timestamp from the last time entry. entry is scratch memory.
func (s *Segment) adoptLargest(scanFrom int64, entry []byte) error {
	found, err := s.Times.Last(entry)
	if err != nil || !found {
		return err
	}
	offset := s.timeEntryOffset(entry)
	s.LastTimeEntry = TimestampOf(entry)
	s.MaxTimestamp.Store(s.LastTimeEntry)
	s.MaxOffset.Store(offset)
	if offset < scanFrom { // the entry has no checksum, and the caller's scan begins after its batch
		s.MaxTimestamp.Store(s.LargestNear(offset, s.LastTimeEntry))
	}
	return nil
}
