package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/api"
)

const readAhead = 4 << 10

var (
	errIdle      = errors.New("idle timeout (connections.max.idle.ms)")
	errFrameSize = errors.New("invalid frame size")
	errStalled   = errors.New("timeout reading an incomplete request")
)

// frameReader splits a connection's byte stream into frames.
type frameReader struct {
	c       *conn
	buf     []byte // readAhead bytes; nil until something is read
	r, w    int
	filled  int       // size of the largest frame so far; that much may be allocated ahead
	armed   time.Time // when the idle deadline was set
	stalled bool      // the current deadline is that of an incomplete frame
	frame   frame     // the frame being read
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

// fill makes the next n bytes available in buf; n is small. Options.Stall bounds each read within a
// frame or during authentication. Otherwise the wait ends once the connection has been idle for
// connections.max.idle.ms.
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
		m, err := in.receive(in.buf[in.w:])
		in.w += m
		if err = in.classify(err, begun); err != nil {
			return err
		}
	}
	return nil
}

// receive returns either bytes or an error. TLS 1.2 reports the end of the stream with its last bytes,
// which may complete a request; the next read repeats the error.
func (in *frameReader) receive(p []byte) (int, error) {
	n, err := in.c.nc.Read(p)
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// arm sets the read deadline. An idle deadline that is in place is renewed only after a sixteenth of the
// timeout, because setting it costs as much as a small request.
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

// classify turns a read timeout into the reason for closing the connection, and passes other errors on.
// begun means that part of a frame has arrived. It returns nil if reading should continue, as when the
// idle deadline passes while a request is in flight.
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
	if waiting || time.Since(in.c.lastActive()) < idle {
		in.armed = time.Time{} // not idle: renew the deadline
		return nil
	}
	return errIdle
}
