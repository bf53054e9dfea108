package segment

import (
	"cmp"
	"io"
	"io/fs"
	"os"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/manifest"
)

// A pass reads a whole span, to check its hash and verify its batches. It is registered in the span's
// spanCheck while it runs, and holds no lock. Replacing the spans or forgetting their checks drops that
// registration; an append does not. A pass that is no longer registered records nothing.
//
// A pass ahead of the reads does not mark its span as checked. It leaves its result for the first consumer
// that would have made the pass itself, which takes it only if it is fresh and covers the whole span. A follower
// makes its own, since it would keep a header that has changed meanwhile.

// spanPass is one pass over a span. Its fields are constant, except as noted.
type spanPass struct {
	index int
	pos   int64
	span  manifest.Span
	at    int64 // when it began, in Unix milliseconds

	done   chan struct{} // closed at its end
	intact bool          // it was ahead of the reads, and has succeeded; guarded by spanList.mu
}

// usable reports whether the result of a pass ahead can replace a new pass: it has succeeded, it began
// no earlier than since, and the span has not changed.
func (p *spanPass) usable(span manifest.Span, since int64) bool {
	return p.intact && p.at >= since && p.span == span
}

// Verification has the arguments of a pass.
type Verification struct {
	End int64 // all offsets of the segment lie below it
	// Now is the time, and Since that of the oldest pass whose result is fresh, in Unix milliseconds.
	Now, Since int64
	Slots      Slots
	// Share makes the caller use the pass of another, ahead or in progress, instead of making one beside it.
	Share bool
}

// sharedWaits bounds the passes of others that a read waits for: one ahead that gives up, and its
// replacement. A span that is corrupt would otherwise fail its readers one after another.
const sharedWaits = 2

// VerifySpans checks the hashes that cover the bytes [from, stop), unless a read has done so or the
// segment has known damage. Unlike CheckSpans, it verifies the batches in the same pass, so that the
// reads of a span need not go through it once more.
func (s *Segment) VerifySpans(from, stop int64, v Verification) error {
	for s.Damage.Load() == nil { // an inspection has checked them all
		i, pos, span := s.Spans.firstUnchecked(from, stop)
		if i < 0 {
			break
		}
		if err := s.verifySpanAt(pos, v); err != nil {
			return err
		}
		from = pos + span.Size
	}
	return nil
}

// verifySpanAt verifies the span at a position, unless it is already checked. With v.Share it first tries to
// use another's pass. It goes on even if damage is found while it waits: the caller has located its batches
// without knowing of that.
func (s *Segment) verifySpanAt(pos int64, v Verification) error {
	x := &s.Spans
	pass, own := x.join(pos, v)
	for waits := 0; v.Share && pass != nil && !own && waits < sharedWaits; waits++ {
		<-pass.done
		pass, own = x.join(pos, v)
	}
	if pass == nil {
		return nil
	}
	if own {
		defer x.end(pass)
	}

	ref, err := s.File.AcquireIn(v.Slots, os.O_RDWR)
	if err != nil {
		return Stale(err)
	}
	defer ref.Release()
	if err := s.runPass(pass, ref.Reader(v.Slots), v.End); err != nil {
		return err
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	if x.registeredLocked(pass) {
		x.checked[pass.index] = pass.result()
	}
	return nil
}

func (p *spanPass) result() spanCheck { return spanCheck{hash: true, verified: p.span.Size, at: p.at} }

// join returns the pass over the span at a position, or nil if that needs none any more. If the pass is
// the caller's own, the caller must run it and call end.
func (x *spanList) join(pos int64, v Verification) (pass *spanPass, own bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i, pos, span := x.firstUncheckedLocked(pos, pos+1)
	if i < 0 {
		return nil, false
	}

	c := x.checkLocked(i)
	switch {
	case v.Share && c.pass != nil && c.pass.usable(span, v.Since):
		// The pass was before this read, so it does not replace the checksums that the allowance pays for.
		*c = c.pass.result()
		c.unread = pos + span.Size
		return nil, false
	case c.pass != nil && !c.pass.intact:
		return c.pass, false
	}
	return x.beginLocked(i, pos, v.Now), true
}

func (x *spanList) beginLocked(i int, pos, now int64) *spanPass {
	pass := &spanPass{index: i, pos: pos, span: x.all[i], at: now, done: make(chan struct{})}
	x.checkLocked(i).pass = pass
	return pass
}

func (x *spanList) registeredLocked(pass *spanPass) bool {
	return pass.index < len(x.checked) && x.checked[pass.index].pass == pass
}

// end wakes those that wait for a pass. After a failure, one of them can begin the next.
func (x *spanList) end(pass *spanPass) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.registeredLocked(pass) && !pass.intact {
		x.checked[pass.index].pass = nil
	}
	close(pass.done)
}

// runPass fails unless the batches of the span are intact, and have its hash.
func (s *Segment) runPass(pass *spanPass, file io.ReaderAt, end int64) error {
	var found manifest.Span
	v := Verifier{File: file, Size: pass.pos + pass.span.Size, Base: s.Base, End: end}
	v.Each = func(h record.Batch, at Extent) error {
		found.Add(h, at.Limit-at.Pos)
		return nil
	}

	// A batch that is not intact is left out, so the hash differs then too.
	if err := v.Run(pass.pos, v.Size); err != nil || found != pass.span {
		return s.Corrupt(-1, pass.pos, cmp.Or(err, ErrHash))
	}
	return nil
}

// PassAhead is a pass that no read has asked for yet.
type PassAhead struct {
	segment *Segment
	pass    *spanPass
	end     int64
}

// BeginAhead registers a pass over the first cold span that reaches an offset and needs a check, and
// reports whether there is such a span. The pass is nil if the span has one in progress, or a finished
// one that is still usable. Otherwise the caller must run it. It does no I/O, and uses only the end and
// the times of v.
func (s *Segment) BeginAhead(offset int64, v Verification) (ahead *PassAhead, found bool) {
	x, cold := &s.Spans, s.Cold.Load()
	x.mu.Lock()
	defer x.mu.Unlock()
	i, pos, span := x.findLocked(func(i int, pos int64, span manifest.Span) bool {
		return span.End > offset && x.needsCheckLocked(i, pos, 0, cold)
	})
	if i < 0 {
		return nil, false
	}

	if other := x.checkLocked(i).pass; other != nil && (!other.intact || other.usable(span, v.Since)) {
		return nil, true
	}
	return &PassAhead{s, x.beginLocked(i, pos, v.Now), v.End}, true
}

// Run makes the pass in spare slots. It gives up when there is none, or when the segment is closed, the pass
// loses its registration or stop is closed. It reports no failure, since a truncation can cause one. The
// first read of the span then makes a pass of its own.
func (a *PassAhead) Run(stop <-chan struct{}) {
	s, x := a.segment, &a.segment.Spans
	defer x.end(a.pass)

	ref, err := s.File.AcquireIn(spare, os.O_RDWR)
	if err != nil {
		return
	}
	defer ref.Release()
	if s.runPass(a.pass, aheadReader{a, ref.Reader(spare), stop}, a.end) != nil {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	a.pass.intact = true
}

// aheadReader fails once its pass is of no more use.
type aheadReader struct {
	ahead *PassAhead
	file  io.ReaderAt
	stop  <-chan struct{}
}

func (r aheadReader) ReadAt(p []byte, off int64) (int, error) {
	if !r.wanted() {
		// The verifier stops at an I/O error. After any other, it would search for the next batch.
		return 0, &fs.PathError{Op: "read", Path: r.ahead.segment.Path(), Err: ErrStale}
	}
	return r.file.ReadAt(p, off)
}

func (r aheadReader) wanted() bool {
	select {
	case <-r.stop:
		return false
	default:
	}

	s := r.ahead.segment
	s.Spans.mu.Lock()
	defer s.Spans.mu.Unlock()
	return s.Spans.registeredLocked(r.ahead.pass) && !s.File.closed.Load()
}
