package segment

import (
	"slices"

	"barnabas/internal/protocol/record"
)

const (
	// smallestWrite is the least that a disk writes whole or not at all.
	smallestWrite = 512
	// minUnwritten is the shortest part of a sector that counts. An intact batch
	// begins with up to seven zeros, and a marker ends in as many.
	minUnwritten = 8
)

// CorruptBatch describes a batch that has failed its check.
type CorruptBatch struct {
	// Unwritten is set if one of its sectors is all zeros. A power loss leaves that, since a
	// file's size can reach the disk before its data. A flipped bit does not.
	Unwritten bool
	// Transactional is false if the header is unreadable.
	Transactional bool
}

// ExamineCorrupt reads the corrupt batch at a position, to find out whether it looks like a write that
// a power loss cut short, and whether it belongs to a transaction.
func (s *Segment) ExamineCorrupt(pos int64) (CorruptBatch, error) {
	var batch CorruptBatch
	ref, err := s.File.Acquire()
	if err != nil {
		return batch, err
	}
	defer ref.Release()
	size := s.Size.Load()
	buf := make([]byte, smallestWrite)

	end := min(pos+record.BatchHeaderSize, size)
	sc := Scan(ref.File, pos, size, buf)
	if hasHeader, _ := sc.Step(); hasHeader { // an I/O error comes again below
		end = sc.Next
		batch.Transactional = sc.Header.Transactional()
	}
	for pos < end && !batch.Unwritten {
		// The first sector also has the end of the previous batch, which an earlier write may have saved.
		next := min(pos-pos%smallestWrite+smallestWrite, size)
		part := buf[:next-pos]
		if _, err := ref.File.ReadAt(part, pos); err != nil {
			return batch, err
		}
		batch.Unwritten = len(part) >= minUnwritten && slices.Max(part) == 0
		pos = next
	}
	return batch, nil
}
