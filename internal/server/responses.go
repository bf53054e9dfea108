package server

import (
	"encoding/binary"
	"errors"
	"io"
	"syscall"
	"time"

	"barnabas/internal/api"
)

var (
	errResponseTooLarge = errors.New("response exceeds the maximum frame size")
	errClosedByHandler  = errors.New("connection closed by the request handler")
)

// push appends a request to the in-flight queue.
func (c *conn) push(r *request, bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.inHandler, r.counted = true, bytes
	if c.mu.last == nil {
		c.mu.first = r
	} else {
		c.mu.last.next = r
	}
	c.mu.last = r
	c.mu.n++
	c.mu.bytes += bytes
}

// afterHandler runs when a handler returns. If the turn is free, it runs the continuations and writes
// the responses that are ready. Otherwise the turn's holder does that. It always returns nil.
func (c *conn) afterHandler(r *request) error {
	c.mu.Lock()
	r.inHandler = false
	r.prompt = r.done && c.mu.first == r && c.mu.turn != writer
	ready := c.mu.turn == nobody && c.readyLocked()
	if ready {
		c.mu.turn = reader
	} else if r.done { // the response stays buffered until its turn
		r.counted += len(r.W.B)
		c.mu.bytes += len(r.W.B)
	}
	c.mu.Unlock()
	if ready {
		c.flush(reader, true)
	}
	return nil
}

// readyLocked reports whether a response or a continuation is ready.
func (c *conn) readyLocked() bool {
	r := c.mu.first
	return r != nil && r.done && !r.inHandler || len(c.mu.tasks) > 0
}

// finished marks a request as complete. Any goroutine may call it.
func (c *conn) finished(r *request) {
	c.mu.Lock()
	if r.done { // already completed, perhaps by a panic
		c.mu.Unlock()
		return
	}
	r.done = true
	if !r.inHandler {
		r.mark(Remote)
		r.counted += len(r.W.B)
		c.mu.bytes += len(r.W.B)
	}
	c.passTurnLocked()
}

// later queues the continuation of a completed wait. The caller may hold partition
// locks.
func (c *conn) later(r *request, f func(*api.Request)) {
	c.mu.Lock()
	c.mu.tasks = append(c.mu.tasks, task{r, f})
	if r.inHandler { // afterHandler or the turn's holder will run it
		c.mu.Unlock()
		return
	}
	c.passTurnLocked()
}

// passTurnLocked passes on a free turn if there is work, and unlocks. The turn goes to the watcher of a
// parked connection, and otherwise to the writing goroutine. A closing connection may have no such
// goroutine, so a short-lived one cleans up: the caller may hold locks that a continuation needs.
func (c *conn) passTurnLocked() {
	if c.mu.turn != nobody || !c.readyLocked() {
		c.mu.Unlock()
		return
	}
	if c.mu.parked {
		c.mu.turn = writer
		c.mu.Unlock()
		c.parkState.watcher.Post(c.parkState.write) // fails only after unparking, which took the turn
		return
	}
	if c.mu.closing {
		c.mu.Unlock()
		go c.flush(nobody, false)
		return
	}
	c.mu.turn = writer
	start := !c.mu.writer
	c.mu.writer = true
	c.mu.Unlock()
	if start {
		c.s.conns.Go(c.writeLoop)
	}
	c.wake.Wake()
}

// writeLoop is the writing goroutine. It runs when it is given the turn.
func (c *conn) writeLoop() {
	for range c.wake {
		c.mu.Lock()
		mine, closing := c.mu.turn == writer, c.mu.closing
		c.mu.Unlock()
		if mine {
			c.flush(writer, true)
		} else if closing {
			return
		}
	}
}

// flush runs the ready continuations, writes the ready responses and releases the turn. held means that
// the caller has the turn. Otherwise flush takes it, or does nothing if another goroutine has it.
func (c *conn) flush(who turn, held bool) {
	if !held {
		c.mu.Lock()
		if c.mu.turn != nobody || !c.readyLocked() {
			c.mu.Unlock()
			return
		}
		c.mu.turn = max(who, reader)
		c.mu.Unlock()
	}

	for {
		c.mu.Lock()
		if len(c.mu.tasks) > 0 {
			t := c.mu.tasks[0]
			c.mu.tasks[0] = task{}
			if c.mu.tasks = c.mu.tasks[1:]; len(c.mu.tasks) == 0 {
				c.mu.tasks = nil
			}
			c.mu.Unlock()
			c.runTask(t)
			continue
		}

		r := c.mu.first
		if r == nil || !r.done || r.inHandler {
			c.mu.turn = nobody
			closing := c.mu.closing
			c.mu.Unlock()
			c.room.Wake() // the reader may be waiting for queue space or for the last response
			if closing {
				c.wake.Wake() // the writing goroutine may have missed its signal to exit
			}
			return
		}

		if c.mu.first = r.next; c.mu.first == nil {
			c.mu.last = nil
		}
		full := c.mu.n >= maxInFlight || c.mu.bytes >= maxInFlightBytes
		c.mu.n--
		c.mu.bytes -= r.counted
		r.counted = 0
		closing := c.mu.closing
		c.mu.Unlock()

		c.respond(r, closing)
		if full {
			c.room.Wake()
		}
	}
}

func (c *conn) runTask(t task) {
	defer func() {
		if p := recover(); p != nil {
			c.panicked(p, "wait", t.r)
		}
	}()
	t.f(&t.r.Request)
}

// respond writes a completed request's response unless closing is set, and recycles the request unless
// its handler panicked. It closes the connection if the write fails or the outcome asks for that. The
// caller holds the turn.
func (c *conn) respond(r *request, closing bool) {
	var err error
	if !r.prompt {
		r.mark(ResponseQueue)
	}
	r.claim.Release() // a client that reads slowly must not hold request memory

	if r.Stats.FromFollower && c.priority.Load() != interBroker && c.mayBeBroker() {
		c.priority.Store(interBroker)
	}
	if !r.panicked {
		r.countForClient()
	}

	if !closing {
		err = c.put(r)
	}
	if !r.panicked {
		c.observe(r)
		r.recycle()
	} else {
		r.responseClaim.Release()
	}

	if err == nil {
		return
	}
	c.mu.Lock()
	c.mu.closing = true
	c.mu.Unlock()
	c.nc.Close() // the reading goroutine notices and cleans up
	c.room.Wake()
}

// put carries out a request's outcome: it sends the response, if there is one. An error means that the
// connection must close.
func (c *conn) put(r *request) error {
	switch r.Outcome {
	case api.NoResponse:
		return nil
	case api.CloseConn:
		c.logCloseReason(r)
		return errClosedByHandler
	case api.LastResponse:
		if err := c.send(r); err != nil {
			return err
		}
		c.logCloseReason(r)
		return errClosedByHandler
	default:
		return c.send(r)
	}
}

// logCloseReason logs why a request closes its connection.
func (c *conn) logCloseReason(r *request) {
	if errors.Is(r.Reason, api.ErrCanceled) {
		c.logCanceled(r)
	} else if r.Reason != nil {
		c.s.warn(r.api.Name+" "+c.info.RemoteHost, "closing connection", "client", c.info.RemoteAddr,
			"listener", c.info.Listener, "client_id", r.ClientID, "err", r.Reason)
	}
}

// logCanceled logs why a waiting request, such as JoinGroup, gets no response.
func (c *conn) logCanceled(r *request) {
	suppressed, due := c.s.warnings.Allow("canceled "+c.info.RemoteHost, time.Now())
	if !due {
		return
	}
	c.mu.Lock()
	err, hungUp := c.mu.readErr, c.mu.hungUp
	c.mu.Unlock()
	reason := "connection closed by the broker"
	if c.s.stopping() {
		reason = "broker shutdown"
	} else if !hungUp && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)) {
		reason = "client disconnected"
	}
	c.s.log().Info("request canceled", "api", r.api.Name, "reason", reason, "client", c.info.RemoteAddr, "client_id", r.ClientID, "suppressed", suppressed)
}

// send fills in the size field of a response, and writes the response with its inserts.
func (c *conn) send(r *request) error {
	n := r.responseSize() - 4
	if n > 1<<31-1 {
		return errResponseTooLarge
	}
	binary.BigEndian.PutUint32(r.W.B, uint32(n))
	if len(r.W.B) > smallResponse {
		return c.sendLarge(r)
	}
	r.responseClaim.Release()
	return c.out.send(r.W.B, r.Inserts)
}
