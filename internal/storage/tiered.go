package storage

import (
	"errors"
	"path/filepath"
	"strings"

	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/snapshot"
)

// SegmentSizes yields the base offset and size of each segment of a loaded log.
func (l *Log) SegmentSizes(yield func(base, size int64) bool) {
	for _, s := range l.segments.All() {
		if !yield(s.Base, s.Size.Load()) {
			return
		}
	}
}

// Limits are limits of retention. -1 is none.
type Limits struct {
	Ms, Bytes int64
	// Local is set for a tiered log's local retention. That loses no record, so it does not wait for their arrival to age.
	Local bool
}

func (r Limits) expiry() expiry { return expiry{ms: r.Ms, bytes: r.Bytes, uploaded: r.Local} }

// ExpiredBelow returns where a loaded log would start under these limits.
func (l *Log) ExpiredBelow(limits Limits) (int64, error) {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	end, segs := l.segments.End(), l.segments.All()
	reasons, err := l.expired(limits.expiry(), l.dir().now().UnixMilli(), segs, end)
	if errors.Is(err, segment.ErrStale) { // see removed.go
		for _, s := range l.removedSegments() {
			err = l.inspectHeld(s.Base)
		}
	}
	if len(reasons) < len(segs) {
		end = segs[len(reasons)].Base
	}
	return end, err
}

// CommittedExpiredBelow is ExpiredBelow for a log whose high watermark is held up. The segment that
// has the high watermark counts as if it ended there.
func (l *Log) CommittedExpiredBelow(limits Limits) (int64, error) {
	offset, err := l.ExpiredBelow(limits)
	if err != nil {
		return offset, err
	}
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	hw := l.hw.Load()
	first := l.segments.First()
	if first.Base != offset {
		return offset, nil // whole segments go first
	}
	expired, err := l.committedExpired(limits.expiry(), l.dir().now().UnixMilli(), first, hw)
	if expired {
		return hw, nil
	}
	return offset, err
}

// RemoveBelowStart frees the space of the segments below the log start offset at once, without waiting
// for log.retention.check.interval.ms and file.delete.delay.ms.
func (l *Log) RemoveBelowStart() error {
	d := l.dir()
	err := l.retainWithin(expiry{ms: -1, bytes: -1, follows: true}, d.now().UnixMilli())
	dir := l.path()
	d.removeNow(d.removals.TakeMatching(func(path string) bool {
		return filepath.Dir(path) == dir && strings.HasSuffix(path, layout.DeletedSuffix)
	}))
	return err
}

// ProducersAt returns a producer snapshot for an offset of a loaded log.
func (l *Log) ProducersAt(offset int64) ([]byte, error) {
	l.maintenance.Lock()
	defer l.maintenance.Unlock()
	segs := l.segments.All()
	if offset < segs[0].Base {
		return nil, ErrOffsetOutOfRange
	}

	p, from, err := l.producersAt(segs, offset)
	if err != nil {
		return nil, err
	}
	if err := l.checkReplayed(from, offset); err != nil {
		return nil, err
	}
	return p.Encode(), nil
}

// skipHeld makes the producer snapshot durable first. After a crash, loading removes it unless the
// log has restarted there.
func (l *Log) skipHeld(offset, shared int64, producers []byte) error {
	if producers == nil || offset <= l.segments.End() {
		return l.restartHeld(offset, shared)
	}
	if err := l.snapshots().Write(snapshot.Pending{Offset: offset, Data: producers}); err != nil {
		return err
	}
	if err := l.snapshots().Sync(offset); err != nil {
		return err
	}
	if err := l.restartHeld(offset, shared); err != nil {
		return err
	}
	return l.reloadProducers(l.segments.All(), offset)
}
