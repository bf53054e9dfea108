package storage

import (
	"errors"
	"fmt"
	"hash/maphash"

	"barnabas/internal/protocol/record"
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
		if same, err := sameRecords(old, b); same || err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: producer %d reuses sequence %d of epoch %d for other records", ErrOutOfOrderSequence, b.ProducerID(), b.BaseSequence(), b.ProducerEpoch())
}

// sameRecords ignores timestamps and compression, which a retry may change. It compares
// hashes, because only one batch may be decompressed at a time.
func sameRecords(a, b record.Batch) (bool, error) {
	var h maphash.Hash
	add := func(key, value []byte) {
		maphash.WriteComparable(&h, [2]int{len(key), len(value)})
		h.Write(key)
		h.Write(value)
	}
	var sums [2]uint64
	for i, batch := range []record.Batch{a, b} {
		h.Reset()
		err := batch.Each(0, func(r *record.Record) error {
			add(r.Key, r.Value)
			for key, value, ok := r.Headers.Next(); ok; key, value, ok = r.Headers.Next() {
				add(key, value)
			}
			return nil
		})
		if err != nil {
			return false, err
		}
		sums[i] = h.Sum64()
	}
	return sums[0] == sums[1], nil
}
