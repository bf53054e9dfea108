package tier

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/tier/catalog"
)

// divergence returns an offset from which the local records [start, end) may differ from the remote
// ones. Leader epochs repeat when ZooKeeper is restored with the disks, so it compares batches too.
// The caller holds writing.
func (l *Log) divergence(ctx context.Context, s *state, start, end int64) (offset int64, found bool, err error) {
	overlap := min(end, s.End)
	if offset, found = s.Divergence(l.localEpochs(), start, end); !found {
		offset = overlap
	}
	if l.committedEpoch != s.view.LeaderEpoch { // so nothing that this leader has appended can be remote
		offset = min(offset, max(s.view.EpochStart, start))
	}

	r := l.waitingReader(ctx, s)
	var shared []catalog.Entry
	for segment, err := range r.segments(start, offset, anyTime) {
		if err != nil {
			return 0, false, err
		}
		shared = append(shared, segment)
	}

	for _, segment := range slices.Backward(shared) {
		last, crc, err := r.lastBatch(segment, min(offset, segment.End))
		if err != nil {
			return 0, false, err
		}
		if last < start {
			continue
		}
		switch same, err := l.hasBatch(last, crc); {
		case errors.Is(err, storage.ErrDamaged): // an earlier segment decides
		case err != nil || same:
			return offset, offset < overlap, err
		default:
			offset = max(segment.Base, start)
		}
	}
	return offset, offset < overlap, nil
}

// lastBatch returns the last offset and CRC of the batch with which a segment reaches end, or -1.
func (r reader) lastBatch(segment catalog.Entry, end int64) (last int64, crc uint32, err error) {
	if segment.Last < end {
		return segment.Last, segment.LastCRC, nil
	}
	for c, err := range r.chunks(end-1, end, anyTime) {
		if err != nil {
			return -1, 0, err
		}
		e, err := r.batches(c)
		if err != nil {
			return -1, 0, err
		}
		last = -1
		for batches := record.Split(e.value.([]byte)); last < end-1 && batches.Next(); {
			last, crc = batches.Batch().LastOffset(), batches.Batch().CRC()
		}
		if r.l.m.chunks.unpin(e, true); last >= end-1 {
			return last, crc, nil
		}
	}
	return -1, 0, nil
}

// hasBatch reports whether the local log has a batch with this last offset and CRC.
func (l *Log) hasBatch(last int64, crc uint32) (bool, error) {
	end := l.local.EndOffset()
	slice, err := l.local.Read(min(last, end), 1, end, true)
	if err != nil || slice.Len == 0 {
		return false, err
	}
	defer slice.Release()
	batch := make(record.Batch, slice.Len)
	if _, err := slice.ReadAt(batch, 0); err != nil {
		return false, err
	}
	if err := batch.Check(); err != nil {
		return false, storage.ErrDamaged
	}
	return batch.LastOffset() == last && batch.CRC() == crc, nil
}
