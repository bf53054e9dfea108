package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
)

const (
	// The search for a retried batch reads firstBackfillBytes of the log, and then four times as much in each
	// round, up to maxBackfillBytes. Other producers' batches can lie between those that one has in flight.
	firstBackfillBytes = 1 << 20
	maxBackfillBytes   = 1 << 30
	// backfillAge exceeds the time for which clients retry (delivery.timeout.ms defaults
	// to two minutes).
	backfillAge = 10 * time.Minute
)

// A snapshot holds only the last batch of each producer, but a client that was
// disconnected by a shutdown retries all unacknowledged batches. The earlier ones are
// backfilled from the log at such a retry, or before records are removed, so
// that startup reads nothing for them.

// findDuplicateLocked returns the stored batch that a client's batch repeats. If the snapshot may have omitted
// that one, it searches the log backward, with mu released and busy blocking appends.
func (l *Log) findDuplicateLocked(b record.Batch) (producerstate.Batch, bool) {
	for window := int64(firstBackfillBytes); ; window *= 4 {
		p := l.mu.producers
		if old, found := p.Duplicate(b); found {
			return old, true
		}
		end, may := p.MayRepeat(b)
		if !may {
			return producerstate.Batch{}, false
		}

		segs := l.segments.All()
		l.mu.busy = true
		l.mu.Unlock()
		found := producerstate.New()
		from, err := before(segs, end, window)
		if err == nil {
			err = l.applyBatches(found, segs, from, end)
		}
		l.warnOfFailedBackfill(err)
		l.mu.Lock()
		l.mu.busy = false
		l.mu.idle.Broadcast()

		p.Backfill(found, end)
		if err != nil || from <= segs[0].Base || window >= maxBackfillBytes {
			p.EndBackfill(b.ProducerID())
		}
	}
}

// backfillBeforeRemoval backfills before records below an offset are removed, if a client may still
// retry them. The caller holds maintenance, so the log only grows meanwhile, and appends need not wait.
func (l *Log) backfillBeforeRemoval(below int64) error {
	l.mu.Lock()
	p := l.mu.producers
	segs, end := l.segments.All(), p.OmittedBelow()
	l.mu.Unlock()

	below = min(below, end)
	if below <= segs[0].Base {
		return nil
	}

	// Record timestamps are set by clients, so use the files'.
	from := below
	for _, s := range slices.Backward(segs[:segment.Floor(segs, below-1)+1]) {
		info, err := l.dir().FS().Stat(s.Path())
		if err != nil && from == below {
			return err
		}
		if err != nil || l.dir().now().Sub(info.ModTime()) > backfillAge {
			break
		}
		from = s.Base
	}
	if from == below {
		return nil
	}

	found := producerstate.New()
	l.warnOfFailedBackfill(l.applyBatches(found, segs, from, end))

	l.lockIdle()
	defer l.mu.Unlock()
	p.Backfill(found, end)
	p.NoteRecentRead()
	return nil
}

// warnOfFailedBackfill only logs an error, since a fetch of the unreadable batches reports it.
func (l *Log) warnOfFailedBackfill(err error) {
	if err != nil {
		l.dir().log.Warn("failed to read earlier batches for duplicate detection", "partition", l.tp.String(), "err", err)
	}
}

// applyBatches applies the producers' batches of the offsets [from, end) to p, without markers.
func (l *Log) applyBatches(p *producerstate.State, segs []*segment.Segment, from, end int64) error {
	err := l.eachBatch(segs, from, func(_ *segment.Segment, sc *segment.Scanner) error {
		h := sc.Header
		if h.BaseOffset() >= end {
			return io.EOF
		}
		if h.HasProducerID() && !h.Control() {
			p.Apply(h, producerstate.Marker{})
		}
		return nil
	})
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// before returns an indexed offset at least the given number of bytes before offset,
// or the log's first offset.
func before(segs []*segment.Segment, offset, bytes int64) (int64, error) {
	for i := segment.Floor(segs, offset-1); i >= 0; i-- {
		s := segs[i]
		size := s.Size.Load()
		if at, ok, err := s.Locate(offset, size); err != nil {
			return 0, err
		} else if ok {
			size = at.Pos
		}
		if bytes -= size; bytes > 0 {
			continue
		}
		if err := s.CheckIndexes(); err != nil {
			return 0, err
		}
		from := s.Base
		_, err := s.Offsets.Search(func(e []byte) bool {
			low := int64(binary.BigEndian.Uint32(e[4:])) <= -bytes
			if low {
				from = max(from, s.Base+int64(binary.BigEndian.Uint32(e)))
			}
			return low
		})
		return from, err
	}
	return segs[0].Base, nil
}
