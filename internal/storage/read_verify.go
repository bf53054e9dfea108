package storage

import (
	"sync"
	"time"

	"barnabas/internal/storage/segment"
	"barnabas/internal/storage/throttle"
)

// Bytes can change after they were written or verified, and sendfile checks nothing. So a
// segment turns cold again after a while, and in between every read is verified as long as
// its log directory has an allowance left. That covers all reads of a lightly loaded broker,
// and costs a busy one a fixed amount.
//
// A read of cold bytes checks the hash of their span too, which means reading all of the span.
// That pass verifies the span's batches as well, and a reader of history goes on to use them.
// A reader of the newest batches does not, and if it is a follower, an acknowledgement waits
// for it. Such a read checks only its own batches: their CRC, their neighbors, and the log's
// end and epochs. The scrubber checks the span.

const (
	// newestBytes is how close to the log's end a read counts as one of the newest batches.
	newestBytes = 64 << 10
	// affordableSpanBytes is what such a read may add to its own bytes in order to check spans.
	affordableSpanBytes = 16 << 10
	// freshFor is how long the pass over a span counts as the verification of the first reads of it.
	freshFor = 10 * time.Second
)

// verifyRead checks the bytes [from, stop) of segs[i] if they are cold or the allowance permits.
// With gap, the reader has skipped offsets to get there, so the preceding batches are checked too.
// kept is as for verifyRange.
func (l *Log) verifyRead(view segment.TailView, segs []*segment.Segment, i int, from, stop int64, gap bool,
	kept *[]byte, o readOptions) error {
	s, allowance := segs[i], &l.dir().recheck
	gap = gap && s.Damage.Load() == nil // they may be a hole
	now := allowance.Now.Load()
	coolDown(s, view, now)

	var verified, fresh bool
	if cold := s.Cold.Load(); from < cold || (gap && from == cold) {
		if err := l.checkColdSpans(view, segs, i, from, stop, gap, o); err != nil {
			return err
		}
		verified, fresh = s.Spans.NoteRead(firstToCheck(from, gap), min(stop, s.Readable(view)), now-freshFor.Milliseconds())
	}
	if fresh {
		return nil
	}

	active := view.Pos >= 0 && s.Base == view.Base
	if s.Inspected.Load() || !allowance.Take(stop-from, active) {
		if verified {
			return nil
		}
		return l.verifyCold(view, segs, i, from, stop, gap, o.slots)
	}
	first, err := s.LookBack(from, gap, o.slots)
	if first != from {
		kept = nil // the copy would begin with other batches
	}
	if err == nil {
		_, err = l.verifyRange(view, segs, i, first, stop, kept, o.slots)
	}
	return err
}

// firstToCheck returns the first byte whose span a read depends on. The batch before a gap may have a
// lowered offset, which only the hash shows.
func firstToCheck(from int64, gap bool) int64 {
	if gap {
		return max(from-1, 0)
	}
	return from
}

// coolDown forgets what was verified of a segment, once that is too long ago. now is 0 before the first tick.
func coolDown(s *segment.Segment, view segment.TailView, now int64) {
	since := s.WarmSince.Load()
	if now == 0 || max(now-since, since-now) <= throttle.WarmFor.Milliseconds() {
		return
	}
	if !s.WarmSince.CompareAndSwap(since, now) {
		return // another reader does it
	}
	s.Verified.Store(0)
	s.Cold.Store(s.Readable(view))
	s.Inspected.Store(false)
	s.Spans.ForgetChecks()
}

// checkColdSpans checks the spans of the cold part of the bytes [from, stop) of segs[i],
// or leaves that to the scrubber.
func (l *Log) checkColdSpans(view segment.TailView, segs []*segment.Segment, i int, from, stop int64, gap bool, o readOptions) error {
	s := segs[i]
	hasLastRecord := i+1 == len(segs) || segs[i+1].Base >= view.End
	end := s.Readable(view)
	newest := hasLastRecord && (stop >= end || end-from <= newestBytes)
	stop = min(stop, s.Cold.Load())
	from = firstToCheck(from, gap)

	budgeted := o.spans != nil && !newest && s.Damage.Load() == nil // an inspection has checked them all
	if budgeted && !o.spans.admit(s.Spans.Unchecked(from, stop)) {
		return ErrOverBudget
	}
	if gap || !newest || s.Spans.Unchecked(from, stop) <= stop-from+affordableSpanBytes {
		v := verificationOf(view, segs, i, l.dir().recheck.Now.Load())
		v.Slots = o.slots
		v.Share = o.spans != nil // only consumers: a follower must not depend on their slots
		return s.VerifySpans(from, stop, v)
	}

	// This process has hashed what it wrote itself, so that can wait for the next scrub.
	if s.Inherited.CompareAndSwap(true, false) {
		l.dir().deferredSpans.add(deferredSpan{l, s, from, stop})
	}
	return nil
}

// verificationOf returns the arguments of a pass over a span of segs[i].
func verificationOf(view segment.TailView, segs []*segment.Segment, i int, now int64) segment.Verification {
	v := segment.Verification{Now: now, Since: now - freshFor.Milliseconds()}
	v.End = segment.MaxOffset // the active segment's last span may have outgrown the view
	if segs[i].Base < view.Base {
		v.End = segs[i+1].Base
	}
	return v
}

// deferredSpan is a range of bytes that was served although its spans were not checked.
type deferredSpan struct {
	log        *Log
	segment    *segment.Segment
	from, stop int64
}

// deferredSpans is filled by readers, with at most one entry for each segment, and emptied by
// the log directory's scrubber. Its mutex is a leaf.
type deferredSpans struct {
	mu struct {
		sync.Mutex
		wanted bool // a scrubber runs
		queue  []deferredSpan
	}
}

func (d *deferredSpans) enable() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.wanted = true
}

func (d *deferredSpans) add(span deferredSpan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.wanted {
		d.mu.queue = append(d.mu.queue, span)
	}
}

func (d *deferredSpans) take() []deferredSpan {
	d.mu.Lock()
	defer d.mu.Unlock()
	queue := d.mu.queue
	d.mu.queue = nil
	return queue
}

// checkDeferredSpans returns only errScrubStopped. A mismatch becomes damage, as it does in a read.
func (s *scrubber) checkDeferredSpans() error {
	for _, span := range s.d.deferredSpans.take() {
		size := span.segment.Spans.Unchecked(span.from, span.stop)
		if err := s.charge(int(size)); err != nil {
			return err
		}
		s.d.scrub.bytes.Add(size)
		if err := span.segment.CheckSpans(span.from, span.stop); err != nil {
			span.log.inspectAfter(err, span.segment.Base)
		}
	}
	return nil
}
