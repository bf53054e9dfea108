package keeper

import (
	"errors"
	"net"
	"slices"
	"syscall"

	"barnabas/internal/sys/poll"
)

// The goroutine that queued output sends as much as the socket accepts without
// blocking, which saves a goroutine switch per reply. The connection's poller or
// writer sends the rest. It also sends all output of connections without non-blocking
// writes (TLS, in-process) and of those with pipelined requests, whose replies are
// batched.

// maxSpare is the largest buffer that a connection keeps for its next output.
const maxSpare = 64 << 10

// directWriter writes to a socket without blocking.
type directWriter struct {
	raw   syscall.RawConn
	once  func(fd uintptr) (done bool)
	out   []byte
	wrote int
}

// newDirectWriter returns nil unless nc is a plain TCP connection.
func newDirectWriter(nc net.Conn) *directWriter {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	w := &directWriter{raw: raw}
	w.once = func(fd uintptr) bool {
		w.wrote, _ = syscall.Write(int(fd), w.out) // the writer's retry reports any error
		return true
	}
	return w
}

// write returns the number of bytes that the socket accepted.
func (w *directWriter) write(b []byte) int {
	w.out, w.wrote = b, 0
	_ = w.raw.Write(w.once)
	w.out = nil
	return max(0, w.wrote)
}

// outputs is the output that the goroutine that ran a step sends itself.
type outputs struct {
	list [8]output
	n    int
}

type output struct {
	c   *conn
	out []byte
}

// addLocked takes a connection's output. If it returns false, the poller or writer
// must send it.
func (o *outputs) addLocked(c *conn) bool {
	if o.n == len(o.list) || c.sending || c.pipelined || c.p == nil && (c.direct == nil || c.client.closed) {
		return false
	}
	if len(c.client.out) > 0 || c.p != nil && c.client.closed {
		o.list[o.n] = output{c, c.takeLocked()}
		o.n++
	}
	return true
}

func (o *outputs) send() {
	for _, p := range o.list[:o.n] {
		p.c.transmit(p.out)
	}
}

// transmit sends as much of out as the socket accepts.
func (c *conn) transmit(out []byte) {
	n, failed := 0, false
	switch {
	case len(out) == 0:
	case c.p == nil:
		n = c.direct.write(out)
	default:
		var err error
		n, err = poll.Write(c.fd, out)
		failed = err != nil && !errors.Is(err, poll.ErrAgain)
	}
	c.sent(out, out[n:], failed)
}

// takeLocked takes the queued output. No other goroutine sends until sent is called.
func (c *conn) takeLocked() []byte {
	out := c.client.out
	c.client.out, c.spare = c.spare, nil
	c.sending, c.usage.output = true, len(out)
	return out
}

// sent records that out was sent except for rest, or that sending failed.
func (c *conn) sent(out, rest []byte, failed bool) {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.sending, c.usage.output = false, 0
	if len(rest) > 0 {
		c.client.out = slices.Concat(rest, c.client.out)
		c.mustLeave = true
	}
	c.mustClose = c.mustClose || failed
	c.s.accountLocked(c)
	if cap(out) <= maxSpare {
		c.spare = out[:0]
	}
	if c.p != nil && c.mustLeave || c.mustClose || len(c.client.out) > 0 || c.client.closed {
		c.wakeLocked()
	}
	c.resume.Wake()
}

// wakeLocked wakes the connection's poller or writer.
func (c *conn) wakeLocked() {
	switch {
	case c.p == nil:
		c.wake.Wake()
	case !c.sending && !c.pipelined:
		c.p.Post(c.settle)
	}
}

// writeLoop sends the output that was not sent directly, and closes the connection
// when the core requests it.
func (c *conn) writeLoop(nc net.Conn) {
	for {
		select {
		case <-c.wake:
		case <-c.readerDone:
			return
		}

		c.s.mu.Lock()
		if c.sending { // sent wakes the writer again
			c.s.mu.Unlock()
			continue
		}
		out, closed := c.takeLocked(), c.client.closed
		c.s.mu.Unlock()

		if len(out) > 0 {
			if _, err := nc.Write(out); err != nil {
				closed = true
			}
		}

		if closed {
			_ = nc.Close()
			close(c.flushed)
			c.s.mu.Lock()
			c.client.closed = true // unblocks the reader
			c.s.mu.Unlock()
			c.resume.Wake()
			<-c.readerDone
			return
		}

		c.sent(out, nil, false)
	}
}
