package segment

import (
	"fmt"
	"hash/maphash"

	"barnabas/internal/protocol/record"
)

// Summary holds the totals of a record set.
type Summary struct {
	First, Last   int64 // offsets; from 0 in a leader's set
	MaxTs         int64
	MaxTsLast     int64 // last offset of the batch with the largest timestamp
	Epoch         int32 // the last batch's
	batches       int
	Producer      bool // a batch has a producer id
	Control       bool
	Transactional bool // a batch belongs to a transaction, or is its marker
	Old           bool // the first batch is of format v0 or v1
	Gaps          bool // offsets are missing between the batches
	OverGap       bool // the set may leave a gap, see appendOverGap
}

// Summarize scans the batch headers of a record set and returns their totals. It returns
// ErrInvalidBatch if the set is empty or its headers rule out an append; it checks no CRC. A leader's
// set must be v2 throughout, and its offsets are counted from 0. A follower's keeps its offsets.
func Summarize(set []byte, leader bool) (Summary, error) {
	sum := Summary{MaxTs: -1, MaxTsLast: -1, Epoch: -1}
	next := int64(0)
	s := record.Split(set)
	for s.Next() {
		b := s.Batch()
		if leader {
			if b.Magic() < 2 || b.LastOffsetDelta() < 0 {
				return sum, fmt.Errorf("%w: not a batch of format v2", ErrInvalidBatch)
			}
			if sum.batches == 0 {
				sum.First = 0
			}
			next += int64(b.LastOffsetDelta()) + 1
			sum.Last = next - 1
		} else {
			// Offsets must increase (invariant 1), but compaction leaves gaps. Only v2 shows a gap, because a
			// compressed message of an older format has the offset of its last record.
			if sum.batches == 0 {
				sum.First, sum.Old = b.BaseOffset(), b.Magic() < 2
			} else if b.BaseOffset() <= sum.Last {
				return sum, fmt.Errorf("%w: %w", ErrInvalidBatch, ErrOrder)
			} else if b.Magic() >= 2 && b.BaseOffset() > sum.Last+1 {
				sum.Gaps = true
			}
			sum.Last = b.LastOffset()
			if sum.Last < sum.First || sum.Last >= MaxOffset {
				return sum, fmt.Errorf("%w: %w", ErrInvalidBatch, ErrOrder)
			}
		}

		if ts := b.MaxTimestamp(); ts > sum.MaxTs {
			sum.MaxTs, sum.MaxTsLast = ts, sum.Last
		}
		sum.Epoch = b.LeaderEpoch()
		sum.Producer = sum.Producer || b.HasProducerID()
		sum.Control = sum.Control || b.Control()
		sum.Transactional = sum.Transactional || b.Transactional()
		sum.batches++
	}
	if err := s.Err(); err != nil {
		return sum, fmt.Errorf("%w: %w", ErrInvalidBatch, err)
	}

	// A leader checks and records the producer state of a set's first batch only. So a batch with a producer id,
	// or a marker, must be alone in its set.
	if sum.batches == 0 || leader && sum.batches > 1 && (sum.Producer || sum.Control) {
		return sum, fmt.Errorf("%w: %d batches", ErrInvalidBatch, sum.batches)
	}
	return sum, nil
}

// SameRecords reports whether two batches have the same keys, values and headers, in the same order. It
// ignores timestamps and compression, which a retry may change, and treats null as empty. It compares hashes,
// because only one batch may be decompressed at a time.
func SameRecords(a, b record.Batch) (bool, error) {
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

// MaxOffset exceeds any real offset; a larger one is corrupt.
const MaxOffset = 1 << 62

// CheckBatch returns ErrOrder if the offsets of the scanner's current batch are invalid or begin below
// end. It also verifies the CRC if the batch ends after the position checkFrom.
func CheckBatch(sc *Scanner, end, checkFrom int64, scratch []byte) error {
	h := sc.Header
	overlaps := h.LastOffset() < end || (h.Magic() >= 2 && h.BaseOffset() < end)
	if overlaps || h.LastOffset() < h.BaseOffset() || h.LastOffset() >= MaxOffset {
		return ErrOrder
	}
	if sc.Next <= checkFrom {
		return nil
	}
	return sc.Check(scratch)
}
