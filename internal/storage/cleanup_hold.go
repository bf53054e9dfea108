package storage

import (
	"fmt"
	"math"
	"sync/atomic"

	"barnabas/internal/storage/seglist"
	"barnabas/internal/storage/segment"
)

// Hold keeps a log's records as they are now, for a reader that copies them later. Until it is
// lifted, the cleaner stays below the present last stable offset, and the segments that
// DeleteRecords hides from now on stay on disk. retention.ms and retention.bytes still apply.
//
// A hold exists only in memory. It ends with [Hold.Lift], with the log's next hold, or when the
// disk is low on space. Its methods may be called from any goroutine.
type Hold struct {
	log    *Log
	start  int64 // the log start offset when it began
	stable int64 // the last stable offset then
	lifted atomic.Bool
	// cleaning is the highest limit of the cleaner's passes since it began. Log.cleaned rises only
	// after a pass, when the records have long been removed.
	cleaning atomic.Int64
}

// Hold begins a hold, and lifts the previous one. Retention or compaction that is in progress goes no
// further than the log start offset and last stable offset that the caller reads afterwards.
func (l *Log) Hold() *Hold {
	h := &Hold{log: l, start: l.StartOffset(), stable: l.LastStableOffset()}
	if previous := l.hold.Swap(h); previous != nil {
		previous.Lift()
	}
	return h
}

// Lift lets deletion and compaction go on.
func (h *Hold) Lift() { h.lifted.Store(true) }

// Active reports whether the hold has been in force ever since it began.
func (h *Hold) Active() bool {
	if h.log.LowOnSpace() {
		h.Lift()
	}
	return !h.lifted.Load()
}

// Compacted returns the offset below which a record may have caused the removal of an earlier one.
func (h *Hold) Compacted() int64 {
	if h.log.hold.Load() != h { // passes are no longer noted here
		return math.MaxInt64
	}
	return max(h.cleaning.Load(), h.log.CompactionForPeer(true).Cleaned)
}

// FirstOffset returns the lowest offset that Read serves. It may be below the log start offset.
func (h *Hold) FirstOffset() int64 {
	segments := h.log.segments.All()
	if len(segments) == 0 {
		return h.log.StartOffset()
	}
	return max(h.start, segments[0].Base)
}

// Read is [Log.Read] that also returns the records which DeleteRecords has hidden since the hold
// began, as long as they are on disk. It must not serve clients.
func (h *Hold) Read(offset int64, maxBytes int, upTo int64) (Slice, error) {
	if err := h.log.ready(); err != nil {
		return Slice{}, err
	}
	for seen := (seglist.Version{}); ; {
		if first := h.FirstOffset(); offset < first {
			return Slice{}, fmt.Errorf("%w: %d is below %d", ErrOffsetOutOfRange, offset, first)
		}
		s, err := h.log.read(offset, maxBytes, upTo, true, readOptions{held: true})
		if err != segment.ErrStale {
			return s, err
		}
		if seen, err = h.log.refreshSegments(seen, offset); err != nil {
			return Slice{}, err
		}
	}
}

// heldStart lowers the offset below which segments may be deleted to what a hold allows.
func (l *Log) heldStart(start int64) int64 {
	if h := l.hold.Load(); h != nil && h.Active() {
		return min(start, h.start)
	}
	return start
}

// heldStable lowers the offset below which the log may be compacted to what a hold and
// Options.CompactionLimit allow.
func (l *Log) heldStable(stable int64) int64 {
	if limit := l.dir().compactionLimit; limit != nil && !l.LowOnSpace() {
		stable = min(stable, limit(l))
	}
	if h := l.hold.Load(); h != nil && h.Active() {
		return min(stable, h.stable)
	}
	return stable
}

// noteCleaning precedes a pass of the cleaner, of which a log has one at a time.
func (l *Log) noteCleaning(limit int64) {
	if h := l.hold.Load(); h != nil && limit > h.cleaning.Load() {
		h.cleaning.Store(limit)
	}
}
