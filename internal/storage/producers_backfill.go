package storage

import (
	"encoding/binary"
	"errors"
	"io"
	"time"

	"barnabas/internal/protocol/record"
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

// mayRepeat reports whether b, which matches no cached batch, is out of sequence and
// may repeat a batch that the snapshot omitted.
func (p *producers) mayRepeat(b record.Batch) bool {
	e := p.byID[b.ProducerID()]
	return e != nil && p.lacks(e) && e.epoch == b.ProducerEpoch() && !inSequence(e.batches[e.n-1].lastSeq, b.BaseSequence())
}

// lacks reports whether the log may hold batches of a producer that the snapshot
// omitted.
func (p *producers) lacks(e *producer) bool {
	return e.n > 0 && e.n < cachedBatches && e.batches[0].lastOffset < p.snapshot
}

// backfillLocked adds the batches that the snapshot omitted to the producer state. It
// reads the log with mu released and busy blocking appends. Unreadable batches are
// skipped; a fetch of them reports the error.
func (l *Log) backfillLocked() {
	p := l.mu.producers
	segs := *l.segments.Load()
	l.mu.busy = true
	l.mu.Unlock()
	found, err := l.producersBefore(segs, p.snapshot)
	if err != nil {
		l.dir().log.Warn("failed to read earlier batches for duplicate detection", "partition", l.tp.String(), "err", err)
	}
	l.mu.Lock()
	l.mu.busy = false
	l.mu.idle.Broadcast()
	for id, e := range p.byID {
		if old := found.byID[id]; old != nil && old.epoch == e.epoch && p.lacks(e) {
			e.precede(old.batches[:old.n])
		}
	}
	p.snapshot = 0
}

// backfillBeforeRemoval backfills before records are removed, if a client may still
// retry them.
func (l *Log) backfillBeforeRemoval() error {
	l.mu.Lock()
	segs, upTo := *l.segments.Load(), l.mu.producers.snapshot
	idle := len(l.mu.producers.byID) == 0
	l.mu.Unlock()
	if idle || upTo <= segs[0].base {
		return nil
	}
	// Record timestamps are set by clients, so use the file's.
	info, err := l.dir().fs.Stat(segs[floorSegment(segs, upTo-1)].path())
	if err != nil || l.dir().now().Sub(info.ModTime()) > backfillAge {
		return err
	}
	l.lockIdle()
	defer l.mu.Unlock()
	if l.mu.producers.snapshot > 0 {
		l.backfillLocked()
	}
	return nil
}

// producersBefore returns the producer state of the last batches before an offset.
func (l *Log) producersBefore(segs []*segment, upTo int64) (*producers, error) {
	p := newProducers()
	if upTo <= segs[0].base {
		return p, nil
	}
	from, err := before(segs, upTo, backfillBytes)
	if err == nil {
		err = l.eachBatch(segs, from, func(_ *segment, sc *scanner) error {
			h := sc.header
			if h.BaseOffset() >= upTo {
				return io.EOF
			}
			if h.HasProducerID() && !h.Control() {
				p.apply(h, marker{})
			}
			return nil
		})
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return p, err
}

// precede inserts older batches before the cached ones, as many as fit.
func (e *producer) precede(older []producerBatch) {
	for len(older) > 0 && older[len(older)-1].lastOffset >= e.batches[0].lastOffset {
		older = older[:len(older)-1]
	}
	older = older[max(0, len(older)-(cachedBatches-int(e.n))):]
	copy(e.batches[len(older):], e.batches[:e.n])
	copy(e.batches[:], older)
	e.n += int8(len(older))
}

// before returns an indexed offset at least the given number of bytes before offset,
// or the log's first offset.
func before(segs []*segment, offset, bytes int64) (int64, error) {
	for i := floorSegment(segs, offset-1); i >= 0; i-- {
		s := segs[i]
		size := s.size.Load()
		if at, ok, err := s.locate(offset, size); err != nil {
			return 0, err
		} else if ok {
			size = at.pos
		}
		if bytes -= size; bytes > 0 {
			continue
		}
		if err := s.checkIndexes(); err != nil {
			return 0, err
		}
		from := s.base
		_, err := s.offsets.search(func(e []byte) bool {
			low := int64(binary.BigEndian.Uint32(e[4:])) <= -bytes
			if low {
				from = max(from, s.base+int64(binary.BigEndian.Uint32(e)))
			}
			return low
		})
		return from, err
	}
	return segs[0].base, nil
}
