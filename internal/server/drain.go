package server

import (
	"crypto/tls"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// drain ends the requests that wait, except that a shutdown lets stored writes finish (invariant 10). It then waits for
// the in-flight responses, for at most Options.Stall or until the shutdown deadline. It reports whether all were sent.
func (c *conn) drain() (sent bool) {
	c.endWaits(!c.s.stopping())
	limit := time.NewTimer(c.s.o.Stall)
	defer limit.Stop()
	for {
		c.mu.Lock()
		closing := c.mu.closing
		sent := c.mu.n == 0 && c.mu.turn == nobody // the turn's holder may be writing the last one
		c.mu.Unlock()
		if closing || sent {
			return !closing
		}
		select {
		case <-c.room:
		case <-limit.C:
			return false
		case <-c.s.deadline:
			return false
		}
	}
}

// endWaits calls Cancel, and with writes also Abandon, for each request whose handler has returned without
// completing it, so that a closing connection need not wait for their timeouts. Each is called at most once.
func (c *conn) endWaits(writes bool) {
	var ends []func()
	c.mu.Lock()
	for r := c.mu.first; r != nil; r = r.next {
		if r.done || r.inHandler {
			continue
		}
		if r.Cancel != nil {
			ends = append(ends, r.Cancel)
			r.Cancel = nil
		}
		if writes && r.Abandon != nil {
			ends = append(ends, r.Abandon)
			r.Abandon = nil
		}
	}
	c.mu.Unlock()

	for _, end := range ends {
		end()
	}
}

const (
	// lingerLimit bounds the wait for a producer to close its connection.
	lingerLimit = time.Second
	// producerQuiet is how long after its last request a producer is taken to have read the response.
	producerQuiet = 250 * time.Millisecond
)

// lingerTime returns how long a shutdown waits for a sign of the client after the drain. Only a producer
// needs that, because it is the repetition of its requests that stores something twice.
func (c *conn) lingerTime() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := c.mu.first; r != nil; r = r.next {
		if r.api.Key == int16(kmsg.Produce) {
			return lingerLimit
		}
	}
	return producerQuiet - time.Since(c.lastProduce)
}

// linger ends the stream of responses, and discards requests until the client closes. A request that meets a closed
// socket resets the connection. The client would then drop the responses that it has not read, and repeat those writes.
// Some clients read only while they expect a response, so a silent one gets only the time wait.
func (c *conn) linger(wait time.Duration) {
	socket := c.nc
	if secure, ok := socket.(*tls.Conn); ok {
		_ = secure.CloseWrite() // a broken socket fails again below
		socket = secure.NetConn()
	}
	if half, ok := socket.(interface{ CloseWrite() error }); !ok || half.CloseWrite() != nil {
		return
	}

	began := time.Now()
	socket.SetReadDeadline(began.Add(wait))
	if _, err := socket.Read(make([]byte, 1)); err == nil {
		socket.SetReadDeadline(began.Add(lingerLimit))
		_, _ = io.Copy(io.Discard, socket) // the connection closes in any case
	}
}
