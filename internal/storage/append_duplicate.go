package storage

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/segment"
)

// confirmDuplicate rejects a transactional batch that has the sequence numbers of a
// stored one but other records. A coordinator that has lost the end of its log issues a
// producer epoch twice, and the new records would be acknowledged and dropped.
func (l *Log) confirmDuplicate(b record.Batch, stored AppendInfo) error {
	if !b.Transactional() || b.MaxTimestamp() == stored.LogAppendTime { // an ordinary retry
		return nil
	}
	s, err := l.Read(stored.FirstOffset, 1, stored.LastOffset+1, true)
	if errors.Is(err, ErrOffsetOutOfRange) {
		return nil // deleted, so there is nothing to compare
	} else if err != nil {
		return err
	}
	defer s.Release()
	if s.Len > 0 { // otherwise compacted, so its transaction has ended and awaits no retry
		old := make(record.Batch, s.Len)
		if _, err := s.ReadAt(old, 0); err != nil {
			return err
		}
		if same, err := segment.SameRecords(old, b); same || err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: producer %d reuses sequence %d of epoch %d for other records", ErrOutOfOrderSequence, b.ProducerID(), b.BaseSequence(), b.ProducerEpoch())
}
