package api

import (
	"errors"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
)

// A client of version 1 that takes one record at a time would get each batch once for every record in it.
// It gets a batch of that record alone instead.
const (
	// smallBatch is the size up to which a batch is sent as it is.
	smallBatch = 1 << 10
	// largestExtracted bounds the memory that a response holds, which no budget covers.
	largestExtracted = 32 << 10
)

var errRecordFound = errors.New("the record was found")

// extractLocked replaces the batch of a result's one locked record with a smaller one, if it can.
func (f *shareFetch) extractLocked(r *shareResult) {
	slice := &r.fetched.Slice
	locked := r.fetched.Ranges
	if len(locked) != 1 || locked[0].First != locked[0].Last || slice.Len <= smallBatch {
		return
	}

	f.b.Limits.Conversions.Enter()
	defer f.b.Limits.Conversions.Leave()
	batch := make(record.Batch, slice.Len)
	if n, _ := slice.ReadAt(batch, 0); n < len(batch) { // sending the slice reports the error
		return
	}

	r.extracted = extractRecord(batch, locked[0].First)
	if r.extracted != nil {
		slice.Release()
		*slice = storage.Slice{}
	}
}

// extractRecord returns a batch with only the record at an offset. It returns nil if that saves
// little, or if the batch is corrupt, which a new checksum would hide.
func extractRecord(batch record.Batch, offset int64) record.Batch {
	if batch.Check() != nil || batch.Count() <= 1 {
		return nil
	}

	options := record.BatchOptions{BaseOffset: offset, LeaderEpoch: batch.LeaderEpoch()}
	if batch.TimestampType() == record.LogAppendTime {
		options.AppendTime = batch.MaxTimestamp()
	}
	builder := record.NewBuilder(options)
	err := batch.Each(0, func(r *record.Record) error {
		if r.Offset != offset {
			return nil
		}
		builder.AppendRecord(r)
		return errRecordFound
	})
	if !errors.Is(err, errRecordFound) || builder.Size() > min(largestExtracted, len(batch)/2) {
		return nil
	}

	single, _ := builder.Build() // which fails only for a codec
	return single
}
