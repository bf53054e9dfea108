// Package seglist owns what the readers of a log see: its segments, its start offset and its end.
// It does no I/O.
//
// Readers take no lock. Writers exclude each other, by the log's append lock or by blocking appends.
//
// # Invariants
//
//  1. The segments are sorted by base offset, and the last one is active. There is none until the
//     log is loaded.
//  2. A slice that a reader has got never changes. Roll appends in place, so no earlier slice may
//     reach into the spare capacity of the current one.
//  3. View returns the tail as one write has left it, with the segments of that time or newer ones.
package seglist

import (
	"runtime"
	"slices"
	"sync/atomic"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/segment"
)

// List is the segments of one log. The zero value is that of a log that is not loaded.
type List struct {
	segments    atomic.Pointer[[]*segment.Segment]
	tail        segment.Tail
	start       atomic.Int64
	startRaised atomic.Bool
}

// All returns the segments. The caller must not modify the slice.
func (l *List) All() []*segment.Segment {
	if segs := l.segments.Load(); segs != nil {
		return *segs
	}
	return nil
}

// First returns the oldest segment of a loaded log.
func (l *List) First() *segment.Segment { return l.All()[0] }

// Active returns the segment of a loaded log that takes the appends.
func (l *List) Active() *segment.Segment {
	segs := l.All()
	return segs[len(segs)-1]
}

// ActiveSize returns the readable bytes of the active segment.
func (l *List) ActiveSize() int64 { return l.tail.Size.Load() }

// Size returns the bytes of all segments.
func (l *List) Size() (bytes int64) {
	for _, s := range l.All() {
		bytes += s.Size.Load()
	}
	return bytes
}

// Start returns the first readable offset.
func (l *List) Start() int64 { return l.start.Load() }

// StartRaised reports whether the start may be above the first segment's base, so that only a
// checkpoint can tell it after a restart.
func (l *List) StartRaised() bool { return l.startRaised.Load() }

// End returns the offset of the next record.
func (l *List) End() int64 { return l.tail.End.Load() }

// Version identifies a list of segments. That of a loaded log is never the zero value.
type Version struct{ segments *[]*segment.Segment }

// Version returns a value that changes whenever a segment is added, removed or replaced.
func (l *List) Version() Version { return Version{l.segments.Load()} }

// View returns the tail and its segments. offset and bound are looked up among the newest batches.
func (l *List) View(offset, bound int64) (segment.TailView, []*segment.Segment) {
	t := &l.tail
	for {
		before := t.Seq.Load()
		if before&1 == 0 { // no write is in progress
			view := segment.TailView{End: t.End.Load(), Base: t.Base.Load(), Size: t.Size.Load()}
			t.Find(&view, offset, bound)
			segs := l.All()
			if t.Seq.Load() == before {
				return view, segs
			}
		}
		runtime.Gosched()
	}
}

func (l *List) publish(segs []*segment.Segment) { l.segments.Store(&segs) }

// Reset replaces all segments. Readers see size bytes of the last one, which end at an offset.
func (l *List) Reset(segs []*segment.Segment, size, end int64) {
	l.publish(slices.Clip(segs)) // after a truncation, earlier slices are longer (invariant 2)
	l.tail.Reset(l.Active().Base, size, end)
}

// Append makes batches readable that were written at a position of the active segment.
func (l *List) Append(set []byte, pos, end int64) {
	size := pos + int64(len(set))
	l.tail.Begin()
	for s := record.Split(set); s.Next(); {
		b := s.Batch()
		l.tail.Put(b.BaseOffset(), b.LastOffset(), pos)
		pos += int64(len(b))
	}
	l.tail.Size.Store(size)
	l.tail.End.Store(end)
	l.tail.Done()
}

// Roll adds an empty segment, at whose base the log then ends.
func (l *List) Roll(next *segment.Segment) {
	l.publish(append(l.All(), next))
	l.tail.Reset(next.Base, 0, next.Base)
}

// SkipTo advances the end over a gap.
func (l *List) SkipTo(end int64) {
	if end > l.End() {
		active := l.Active()
		l.tail.Reset(active.Base, active.Size.Load(), end)
	}
}

// Replace puts segments in the place of n inactive ones from an index on.
func (l *List) Replace(at, n int, with ...*segment.Segment) {
	segs := l.All()
	l.publish(slices.Concat(segs[:at], with, segs[at+n:]))
}

// DropFirst removes the n oldest segments, which are inactive, and moves the start past them.
func (l *List) DropFirst(n int) {
	l.publish(slices.Clip(l.All()[n:]))
	base := l.First().Base
	l.SetStart(max(l.Start(), base), base)
}

// TakeOver switches to the segments of a copy that is no longer written. Positions may differ in those,
// so the segments and the tail change in one step.
func (l *List) TakeOver(other *List) {
	active := other.Active()
	l.tail.Replace(active.Base, active.Size.Load(), other.End(), func() { l.publish(other.All()) })
	l.SetStart(l.Start(), l.First().Base)
}

// SetStart sets the start of a log whose first segment, published or not, is at base.
func (l *List) SetStart(start, base int64) {
	l.start.Store(start)
	l.startRaised.Store(start > base)
}

// RaiseStart moves the start up to an offset within the log, and reports whether that is a change.
func (l *List) RaiseStart(offset int64) bool {
	if offset <= l.Start() || offset > l.End() {
		return false
	}
	l.start.Store(offset)
	l.startRaised.Store(true)
	return true
}

// LowerStart moves the start down to the end of a truncated log, and reports whether that is a change.
func (l *List) LowerStart(end int64) bool {
	if l.Start() <= end {
		return false
	}
	l.start.Store(end)
	return true
}
