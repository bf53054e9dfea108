package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/sys/admission"
)

const (
	readAhead = 4 << 10
	// firstGrowth is what is allocated ahead of a frame's bytes, unless the connection has
	// already sent a larger frame or memory is scarce.
	firstGrowth = 64 << 10
	// A frame that takes longer than slowFrame to arrive leaves part of the budget to others.
	slowFrame = 500 * time.Millisecond
	// One that will be complete within soon, at its rate so far, leaves only half of that part.
	soon = 3 * time.Second
	// Once a frame has begun, each minProgress bytes must arrive within Options.Stall, or
	// within Stall/stallChecks while others wait for memory.
	minProgress = 4 << 10
	stallChecks = 15
)

var (
	errIdle                 = errors.New("idle timeout (connections.max.idle.ms)")
	errFrameSize            = errors.New("invalid frame size")
	errStalled              = errors.New("timeout reading an incomplete request")
	errStalledHoldingMemory = errors.New("timeout reading an incomplete request while others wait for memory (queued.max.request.bytes)")
)

// pace is how quickly a frame arrives.
type pace int

const (
	fastPace pace = iota
	moderatePace
	slowPace
)

// paceOf judges a frame by the time spent reading it, and by its age, which includes waits for memory.
func paceOf(have, size int, reading, age time.Duration) pace {
	switch {
	case reading <= slowFrame:
		return fastPace
	case age.Seconds()*float64(size-have) <= soon.Seconds()*float64(have):
		return moderatePace
	}
	return slowPace
}

// frameReader splits a connection's byte stream into frames.
type frameReader struct {
	c       *conn
	buf     []byte // readAhead bytes; nil until something is read
	r, w    int
	filled  int       // size of the largest frame since the last slow one; that much may be allocated ahead
	armed   time.Time // when the idle deadline was set
	stalled bool      // the current deadline is that of an incomplete frame
	frame   frame     // the frame being read
	// partial is the frame's share of budgets.receiving, until it is complete.
	partial admission.Claim
}

// next reads a frame into in.frame. A large one is charged as it arrives.
func (in *frameReader) next() (err error) {
	f := &in.frame
	if err = in.fill(4); err != nil {
		return err
	}
	if err = in.c.waitUnmuted(); err != nil {
		return err
	}
	size := int(int32(binary.BigEndian.Uint32(in.buf[in.r:])))
	limit, bare := in.limit()
	if size < 0 || size == 0 && !bare || int64(size) > limit {
		return fmt.Errorf("%w: %d%s", errFrameSize, size, hint(uint32(size)))
	}
	if bare {
		f.api = api.SASLToken
	} else if err = in.begin(f, size); err != nil {
		return err
	}
	if f.size = size; size > smallFrame {
		f.budget = in.c.budgetForLarge(f)
		in.c.receiving.Store(true)
	}
	if err = in.body(f); err != nil {
		putBuffer(f.buf)
		f.claim.Release()
		*f = frame{}
		return err
	}
	return nil
}

// limit returns the maximum size of the next frame, which is small before
// authentication, and whether it is a bare SASL token.
func (in *frameReader) limit() (limit int64, bare bool) {
	if s := in.c.info.SASL; s != nil && !s.Authenticated() {
		return int64(s.MaxReceive()), s.Raw()
	}
	return in.c.s.maxRequest.Load(), false
}

// begin reads the API key and version, and validates them.
func (in *frameReader) begin(f *frame, size int) (err error) {
	if err = in.fill(4 + min(size, 4)); err != nil {
		return err
	}
	if size < 4 {
		return fmt.Errorf("%w: %d", errFrameSize, size)
	}
	head := in.buf[in.r+4:]
	f.api, err = in.c.lookup(int16(binary.BigEndian.Uint16(head)), int16(binary.BigEndian.Uint16(head[2:])), size)
	return err
}

// hint guesses the protocol behind an invalid frame size.
func hint(size uint32) string {
	switch {
	case size>>16 == 0x1603: // handshake record, TLS 1.x
		return " (this looks like TLS; the listener is plaintext)"
	case size == 0x47455420 || size == 0x504f5354 || size == 0x48454144: // GET, POST, HEAD
		return " (this looks like HTTP)"
	}
	return ""
}

// fill makes the next n bytes available in buf; n is small. Before a frame
// has begun the wait is bounded by connections.max.idle.ms.
func (in *frameReader) fill(n int) error {
	if in.buf == nil {
		in.buf = make([]byte, readAhead)
	}
	for in.w-in.r < n {
		if in.r == in.w {
			in.r, in.w = 0, 0
		} else if len(in.buf)-in.r < n {
			in.w = copy(in.buf, in.buf[in.r:in.w])
			in.r = 0
		}
		begun := in.w > in.r
		if err := in.arm(begun); err != nil {
			return err
		}
		m, err := in.c.nc.Read(in.buf[in.w:])
		in.w += m
		if err = in.classify(err, begun); err != nil {
			return err
		}
	}
	return nil
}

// arm sets the read deadline. The idle deadline is renewed only when it has moved by a
// sixteenth, because setting it costs as much as a small request.
func (in *frameReader) arm(begun bool) error {
	now := time.Now()
	idle := time.Duration(in.c.s.maxIdle.Load())
	switch {
	case begun || in.authenticating():
		in.c.nc.SetReadDeadline(now.Add(in.c.s.o.Stall))
		in.stalled = true
	case idle < 0:
		if in.stalled {
			in.c.nc.SetReadDeadline(time.Time{})
			in.stalled = false
		}
	case in.stalled || now.Sub(in.armed) > idle/16:
		in.c.nc.SetReadDeadline(now.Add(idle))
		in.armed, in.stalled = now, false
	}
	if !begun && in.c.s.stopping() { // Close may have set its deadline before ours
		return errShutdown
	}
	return nil
}

var errAuthTimeout = errors.New("timed out waiting for SASL authentication")

// authenticating reports whether the client owes its next SASL message. It may not
// idle then, or it could hold a connection slot without credentials.
func (in *frameReader) authenticating() bool {
	s := in.c.info.SASL
	return s != nil && !s.Authenticated()
}

// classify translates a Read error. It returns nil if reading should continue.
func (in *frameReader) classify(err error, begun bool) error {
	if err == nil || !isTimeout(err) {
		return err
	}
	if in.c.s.stopping() {
		return errShutdown
	}
	if begun {
		return errStalled
	}
	if in.authenticating() {
		return errAuthTimeout
	}
	idle := time.Duration(in.c.s.maxIdle.Load())
	in.c.mu.Lock()
	waiting := in.c.mu.n > 0 || in.c.mu.turn != nobody
	in.c.mu.Unlock()
	if waiting || time.Since(time.Unix(0, in.c.active.Load())) < idle {
		in.armed = time.Time{} // not idle: renew the deadline
		return nil
	}
	return errIdle
}

// body reads a frame into a buffer that grows as the bytes arrive.
func (in *frameReader) body(f *frame) error {
	defer in.partial.Release()
	bypassed := in.bypass(f)
	if !bypassed && !in.grow(f, in.firstSize(f), fastPace) {
		return errShutdown
	}
	ahead := bypassed || (f.budget == in.c.s.memory.requests && len(f.buf.b) > firstGrowth)
	have := copy(f.buf.b[:min(f.size, len(f.buf.b))], in.buf[in.r+4:in.w])
	in.r += 4 + have
	due := 0 // the offset to reach within Options.Stall of begun
	var begun, firstRead time.Time
	var took time.Duration // to receive the frame so far
	step := in.c.s.o.Stall / stallChecks
	for have < f.size {
		if ahead && took > slowFrame {
			ahead = !in.shrink(f, have)
		}
		if have == len(f.buf.b) {
			if !in.grow(f, min(f.size, 2*have), paceOf(have, f.size, took, time.Since(firstRead))) {
				return errShutdown
			}
			due = have // waiting for memory is not the client's stall
		}
		to := min(f.size, len(f.buf.b))
		if have >= due {
			begun, due = time.Now(), min(f.size, have+minProgress)
			in.c.nc.SetReadDeadline(begun.Add(step))
			in.stalled = true
		}
		asked := time.Now()
		if firstRead.IsZero() {
			firstRead = asked
		}
		m, err := in.c.nc.Read(f.buf.b[have:to])
		have, took = have+m, took+time.Since(asked)
		if isTimeout(err) {
			switch {
			case in.c.s.stopping():
				return errStalled
			case time.Since(begun) >= in.c.s.o.Stall:
				return errStalled
			case f.budget != nil && f.budget.Waiting()+in.c.s.memory.receiving.Waiting() > 0:
				return errStalledHoldingMemory
			}
			in.c.nc.SetReadDeadline(time.Now().Add(step))
			continue
		}
		if err != nil {
			return err
		}
	}
	if in.filled = max(in.filled, f.size); took > slowFrame {
		in.filled = 0
	}
	return nil
}

// bypass allocates a whole frame from half of the overflow budget, if incomplete frames make
// memory scarce and the connection has sent one of that size quickly (invariant 9).
func (in *frameReader) bypass(f *frame) bool {
	b := &in.c.s.memory
	if f.budget != b.requests || !b.scarce() || !in.c.isBulk(f) {
		return false
	}
	n := bufferSize(f.size)
	if n > bufferSize(in.filled) || !b.overflow.TryLeaving(&f.claim, int64(n), b.overflow.Limit()/2) {
		return false
	}
	f.budget, f.buf = b.overflow, getBuffer(f.size)
	return true
}

// shrink gives up what was allocated ahead for a frame that has turned out to be slow, and
// charges the rest like any other's. So that bypass has room again, that may exceed the
// request budget by an eighth. It returns false if even that is in use.
func (in *frameReader) shrink(f *frame, have int) bool {
	b, n := &in.c.s.memory, bufferSize(max(have, smallFrame))
	var claim admission.Claim
	if !b.requests.TryLeaving(&claim, int64(n), -b.requests.Limit()/8) {
		return false
	}
	smaller := getBuffer(n)
	copy(smaller.b, f.buf.b[:have])
	putBuffer(f.buf)
	f.claim.Release()
	f.budget, f.claim, f.buf = b.requests, claim, smaller
	in.partial.Release()
	b.receiving.Charge(&in.partial, int64(n))
	return true
}

// firstSize returns how much of a frame is allocated before its bytes arrive.
func (in *frameReader) firstSize(f *frame) int {
	n, b := f.size, &in.c.s.memory
	if n > firstGrowth && (n > in.filled || f.budget != b.requests) {
		n = firstGrowth
	}
	if f.budget == b.requests && b.scarce() {
		return min(n, smallFrame)
	}
	return n
}

// grow replaces the frame's buffer with one of at least n bytes, charged to the budget
// first (invariant 8). It returns false if the connection is closing.
func (in *frameReader) grow(f *frame, n int, p pace) bool {
	had := 0
	if f.buf != nil {
		had = len(f.buf.b)
	}
	more, b := int64(bufferSize(n)-had), &in.c.s.memory
	switch {
	case f.budget != b.requests:
	case p == fastPace, f.claim.Overdraws(): // the frames that fill b.receiving may be waiting for this one
		b.receiving.Charge(&in.partial, more)
	case p == moderatePace && b.receiving.TryLeaving(&in.partial, more, (b.receiving.Limit()-b.requests.Limit())/2):
	case !b.receiving.Take(&in.partial, more, in.c.interrupted):
		return false
	}
	if f.budget != nil && !f.budget.Take(&f.claim, more, in.c.interrupted) {
		return false
	}
	bigger := getBuffer(n)
	if f.buf != nil {
		copy(bigger.b, f.buf.b)
		putBuffer(f.buf)
	}
	f.buf = bigger
	return true
}
