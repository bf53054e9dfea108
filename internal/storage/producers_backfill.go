package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"time"

	"barnabas/internal/storage/producerstate"
	"barnabas/internal/storage/segment"
)

const (
	// backfillBytes is how far before a snapshot's offset the log is scanned.
	backfillBytes = 1 << 20
	// backfillAge exceeds the time for which clients retry (delivery.timeout.ms defaults
	// to two minutes).
	backfillAge = 10 * time.Minute
)

// A snapshot holds only the last batch of each producer, but a client that was
// disconnected by a shutdown retries all unacknowledged batches. The earlier ones are
// backfilled from the log at the first such retry, or before records are removed, so
// that startup reads nothing for them.

// backfillLocked adds the batches that the snapshot omitted to the producer state. It
// reads the log with mu released and busy blocking appends. Unreadable batches are
// skipped; a fetch of them reports the error.
func (l *Log) backfillLocked() {
	p := l.mu.producers
	segs := l.segments.All()
	l.mu.busy = true
	l.mu.Unlock()
	found, err := l.producersBefore(segs, p.Snapshot)
	if err != nil {
		l.dir().log.Warn("failed to read earlier batches for duplicate detection", "partition", l.tp.String(), "err", err)
	}
	l.mu.Lock()
	l.mu.busy = false
	l.mu.idle.Broadcast()
	p.Backfill(found)
}

// backfillBeforeRemoval backfills before records are removed, if a client may still
// retry them.
func (l *Log) backfillBeforeRemoval() error {
	l.mu.Lock()
	segs, upTo := l.segments.All(), l.mu.producers.Snapshot
	idle := l.mu.producers.Len() == 0
	l.mu.Unlock()
	if idle || upTo <= segs[0].Base {
		return nil
	}
	// Record timestamps are set by clients, so use the file's.
	info, err := l.dir().FS().Stat(segs[segment.Floor(segs, upTo-1)].Path())
	if err != nil || l.dir().now().Sub(info.ModTime()) > backfillAge {
		return err
	}
	l.lockIdle()
	defer l.mu.Unlock()
	if l.mu.producers.Snapshot > 0 {
		l.backfillLocked()
	}
	return nil
}

// producersBefore returns the producer state of the last batches before an offset.
func (l *Log) producersBefore(segs []*segment.Segment, upTo int64) (*producerstate.State, error) {
	p := producerstate.New()
	if upTo <= segs[0].Base {
		return p, nil
	}
	from, err := before(segs, upTo, backfillBytes)
	if err == nil {
		err = l.eachBatch(segs, from, func(_ *segment.Segment, sc *segment.Scanner) error {
			h := sc.Header
			if h.BaseOffset() >= upTo {
				return io.EOF
			}
			if h.HasProducerID() && !h.Control() {
				p.Apply(h, producerstate.Marker{})
			}
			return nil
		})
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return p, err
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
