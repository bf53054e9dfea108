package mirror

import (
	"errors"
	"iter"
	"math"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/segment"
)

// PrepareBatches returns the batches of a source as a link appends them, or the reason why any log would
// reject them. It needs no log.
func PrepareBatches(set []byte) ([]byte, error) {
	set, err := wholeBatches(set)
	if err != nil {
		return nil, err
	}

	for s := record.Split(set); s.Next(); {
		if err := s.Batch().Check(); err != nil {
			return nil, err
		}
	}
	_, err = segment.Summarize(set, false)
	return set, err
}

// splitForSegments divides whole batches into sets whose offsets fit the 31 bits of a segment's index.
// A log rolls only between appends, and compaction can leave neighboring batches further apart than that.
func splitForSegments(set []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		from := 0
		for s := record.Split(set); s.Next(); {
			overflows := s.Batch().LastOffset()-record.Batch(set[from:]).BaseOffset() > math.MaxInt32
			if !overflows || s.Position() == from {
				continue
			}

			if !yield(set[from:s.Position()]) {
				return
			}
			from = s.Position()
		}
		yield(set[from:])
	}
}

// wholeBatches drops a partial batch at the end, and converts messages from before Kafka 0.11:
// they have no leader epoch, without which followers cannot detect divergence.
func wholeBatches(set []byte) ([]byte, error) {
	s, old := record.Split(set), false
	for s.Next() {
		old = old || s.Batch().Magic() < 2
	}
	if err := s.Err(); err != nil && !errors.Is(err, record.ErrTorn) {
		return nil, err
	}
	if !old {
		return set[:s.Whole()], nil
	}
	var converted []byte
	for s = record.Split(set); s.Next(); {
		b, err := convertUp(s.Batch())
		if err != nil {
			return nil, err
		}
		converted = append(converted, b...)
	}
	return converted, nil
}

// convertUp checks a batch, and rebuilds a message of format 0 or 1 as a batch of format 2 with the same
// offsets and codec. A message without records results in nil.
func convertUp(b record.Batch) (record.Batch, error) {
	if err := b.Check(); err != nil || b.Magic() >= 2 {
		return b, err
	}
	var builder *record.Builder
	err := b.Each(0, func(r *record.Record) error {
		if builder == nil {
			o := record.BatchOptions{BaseOffset: r.Offset, Codec: b.Codec()}
			if b.TimestampType() == record.LogAppendTime {
				o.AppendTime = b.MaxTimestamp()
			}
			builder = record.NewBuilder(o)
		}
		builder.AppendRecord(r)
		return nil
	})
	if err != nil || builder == nil {
		return nil, err
	}
	return builder.Build()
}
