package lag

import (
	"context"
	"errors"
	"io"
	"slices"

	"barnabas/internal/protocol/record"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// fewOffsets is the size of a backlog that may well be only markers and aborted records.
const fewOffsets = 1000

// search is how far the search for a record has come.
type search struct {
	offset    int64
	found     bool
	timestamp int64 // the largest of the batch that was found; not positive if it is unknown
}

// advance skips markers, aborted records and the gaps of compaction, up to end. It reads only the
// headers of batches. After an error, another call continues the search.
func (s *search) advance(ctx context.Context, log replica.Records, end int64) error {
	for !s.found && s.offset < end {
		if err := ctx.Err(); err != nil {
			return err
		}
		header, err := readHeader(log, s.offset, end)
		if err != nil || len(header) == 0 {
			return err
		}

		// The old message formats have no transactions.
		if len(header) < record.BatchHeaderSize || header.Magic() < 2 {
			s.found = true
			return nil
		}

		s.offset = max(s.offset, header.BaseOffset())
		s.timestamp = header.MaxTimestamp()
		if s.found, err = isDelivered(log, header, s.offset); err != nil {
			return err
		}
		if !s.found {
			s.offset = max(s.offset+1, header.NextOffset())
		}
	}
	return nil
}

// readHeader returns the beginning of the batch that has an offset, or nothing if none precedes end.
func readHeader(log replica.Records, offset, end int64) (record.Batch, error) {
	slice, err := log.Read(offset, record.BatchHeaderSize, end, true)
	if err != nil {
		return nil, err
	}
	defer slice.Release()

	header := make([]byte, record.BatchHeaderSize)
	n, err := slice.ReadAt(header, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return header[:n], err
}

// isDelivered reports whether a read_committed consumer gets records from the batch at an offset.
func isDelivered(log replica.Records, header record.Batch, offset int64) (bool, error) {
	if header.Control() || header.Count() == 0 {
		return false, nil
	}
	if !header.Transactional() {
		return true, nil
	}

	aborted, err := log.AbortedTransactions(offset, offset+1)
	if err != nil {
		return false, err
	}
	isOfBatch := func(t storage.AbortedTxn) bool { return t.ProducerID == header.ProducerID() }
	return !slices.ContainsFunc(aborted, isOfBatch), nil
}
