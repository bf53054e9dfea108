package keeper

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"runtime"
	"time"

	"barnabas/internal/sys/poll"
)

// A plain TCP connection with a session needs no goroutine: a poller reads its
// requests, and the goroutine that queues a reply sends it. A connection whose client
// reads slowly or has too many outstanding requests gets its own goroutines.

// readAtOnce is the most that is read from one connection per poll.
const readAtOnce = 64 << 10

// poller is a goroutine that serves connections.
type poller struct {
	*poll.Poller
	buf []byte // read buffer, owned by the poller's goroutine
}

// poller returns the poller for the next connection, or nil if there is none.
func (s *Server) poller() *poller {
	s.polling.Do(func() {
		for range runtime.GOMAXPROCS(0) {
			p, err := poll.New()
			if err != nil {
				if !errors.Is(err, errors.ErrUnsupported) {
					s.o.Logger.Warn("poller unavailable; using goroutines for connections", "err", err)
				}
				return
			}
			s.pollers = append(s.pollers, &poller{p, make([]byte, readAtOnce)})
		}
	})
	if len(s.pollers) == 0 {
		return nil
	}
	return s.pollers[s.turn.Add(1)%uint32(len(s.pollers))]
}

// polled is the state of a connection that a poller serves.
type polled struct {
	// Guarded by s.mu. p and fd don't change while sending is set.
	p         *poller // nil: the connection has goroutines
	fd        int
	mustLeave bool // must move to its own goroutines
	mustClose bool // must be closed

	// Owned by the poller's goroutine.
	watched bool
	part    []byte // an incomplete request
}

// poll hands the connection to a poller, which calls first before it reads. It returns
// false if the connection needs its own goroutines.
func (c *conn) poll(first func()) bool {
	nc, ok := c.nc.(*net.TCPConn)
	if !ok {
		return false
	}
	p := c.s.poller()
	if p == nil {
		return false
	}
	fd, err := poll.Take(nc)
	if err != nil {
		return false
	}

	c.s.wg.Add(1) // until it closes or leaves the poller
	c.s.mu.Lock()
	c.p, c.fd, c.nc, c.mustClose = p, fd, nil, c.s.mu.closed || c.usage.evicted
	c.s.mu.Unlock()

	p.Post(func() {
		c.s.mu.Lock()
		_, on := c.s.mu.conns[c] // if Close has closed it, the descriptor may have been reused
		c.s.mu.Unlock()
		if !on {
			c.settle() // closes it if it was evicted
			return
		}

		first()
		c.watched = p.Add(fd, c.ready) == nil
		if !c.watched {
			c.stop(&c.mustClose)
		}
		c.settle()
	})
	return true
}

// ready reads the available input and handles its requests. Like the rest of this
// file, it runs on the poller's goroutine.
func (c *conn) ready() {
	n, err := poll.Read(c.fd, c.p.buf)
	if errors.Is(err, poll.ErrAgain) {
		return
	}
	if err == nil {
		err = c.requests(c.p.buf[:n])
	}
	switch {
	case err == nil && !c.pipelined: // only this goroutine writes the field
	case err == nil:
		c.flushReplies()
	case errors.Is(err, errFull):
		c.stop(&c.mustLeave)
	case errors.Is(err, net.ErrClosed): // send the remaining replies first
		c.stop(nil)
	default:
		c.logEnd(err)
		c.stop(&c.mustClose)
	}
}

// errFull means that the next request must wait.
var errFull = errors.New("keeper: too many requests in flight")

// requests handles the requests that in completes.
func (c *conn) requests(in []byte) error {
	if c.part != nil {
		c.part = append(c.part, in...)
		in = c.part
	}

	all, pipelined := len(in), false
	for {
		frame, rest, err := c.splitFrame(in)
		if err != nil {
			return err
		}
		if frame == nil {
			break
		}
		in = rest
		pipelined = pipelined || len(in) > 0 // batch the replies
		full, ended, err := c.request(frame, pipelined)
		switch {
		case err != nil:
			return err
		case ended:
			return net.ErrClosed
		case full && c.fullAfterFlush():
			c.part = bytes.Clone(in)
			return errFull
		}
	}

	switch {
	case len(in) == 0:
		c.part = nil
	case len(in) < all || c.part == nil:
		c.part = bytes.Clone(in)
	}
	if len(c.part) > firstChunk {
		c.holdInput(cap(c.part))
	}
	return nil
}

// splitFrame returns the first frame of in, or nil if it is incomplete, and the rest.
func (c *conn) splitFrame(in []byte) (frame, rest []byte, err error) {
	if len(in) < 4 {
		return nil, in, nil
	}
	n := binary.BigEndian.Uint32(in)
	if err := c.checkLength(n); err != nil {
		return nil, in, err
	}
	if uint32(len(in)-4) < n {
		return nil, in, nil
	}
	return in[4 : 4+n], in[4+n:], nil
}

// fullAfterFlush sends the batched replies and reports whether the connection is still
// at its limit.
func (c *conn) fullAfterFlush() bool {
	c.s.mu.Lock()
	if c.sending || c.mustLeave || c.mustClose || len(c.client.out) == 0 {
		defer c.s.mu.Unlock()
		return c.s.mu.core.full(c.client)
	}
	out := c.takeLocked()
	c.s.mu.Unlock()
	c.transmit(out)
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	return c.s.mu.core.full(c.client)
}

// flushReplies stops batching and sends the queued replies.
func (c *conn) flushReplies() {
	c.s.mu.Lock()
	c.pipelined = false
	c.s.mu.Unlock()
	c.settle()
}

// stop stops reading and sets flag, if not nil, for settle to act on.
func (c *conn) stop(flag *bool) {
	if c.watched {
		c.watched = false
		c.p.Remove(c.fd)
	}
	c.s.mu.Lock()
	if flag != nil {
		*flag = true
	}
	c.s.mu.Unlock()
	c.flushReplies()
}

// settle closes the connection, moves it off the poller or sends its output, as
// needed. If another goroutine is sending it does nothing; that one posts it again.
func (c *conn) settle() {
	c.s.mu.Lock()
	if c.p == nil || c.sending {
		c.s.mu.Unlock()
		return
	}
	switch {
	case c.mustClose || c.client.closed && len(c.client.out) == 0:
		c.sending = true // never cleared: the descriptor must not be used again
		c.s.detachLocked(c)
		c.s.mu.Unlock()
		if c.watched {
			c.p.Remove(c.fd)
		}
		poll.Close(c.fd)
		c.s.wg.Done()
	case c.mustLeave:
		c.sending = true
		c.s.mu.Unlock()
		c.leave()
	case len(c.client.out) > 0:
		out := c.takeLocked()
		c.s.mu.Unlock()
		c.transmit(out)
	default:
		c.s.mu.Unlock()
	}
}

// leave moves the connection to its own goroutines. sending must be set.
func (c *conn) leave() {
	defer c.s.wg.Done()
	if c.watched {
		c.watched = false
		c.p.Remove(c.fd)
	}
	nc, err := poll.Give(c.fd)
	in := c.part
	c.part = nil
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if err != nil {
		c.s.o.Logger.Warn("closing ZooKeeper client connection", "client", c.addr, "err", err)
		c.s.detachLocked(c)
		return
	}
	c.p, c.nc, c.sending = nil, nc, false
	if c.client.closed {
		_ = nc.SetWriteDeadline(time.Now().Add(c.s.o.HandshakeTimeout))
	}
	if c.mustClose || c.s.mu.closed {
		_ = nc.Close()
	}
	c.startLocked(in)
}
