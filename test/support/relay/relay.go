// Package relay forwards TCP connections over loopback, so that a test can delay, hold, count,
// redirect or cut them.
//
// A Relay owns its listener, its connections and their goroutines. Close ends them all.
package relay

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Options say what a relay does besides forwarding.
type Options struct {
	// Delay is added to each direction. It does not limit the throughput.
	Delay time.Duration

	// Before is called ahead of each step of a connection: with the bytes that are to be forwarded, and
	// with none before the target is dialed or a close is passed on. It may block, but not beyond the
	// call of Close. If it returns false, the connection is closed. Calls are concurrent.
	Before func(data []byte, fromTarget bool) bool

	// Serve replaces the forwarding, for a test that rewrites the protocol. Both connections are closed
	// when it returns.
	Serve func(client, target net.Conn)
}

// Relay forwards the connections that it accepts to a target.
type Relay struct {
	Addr string

	o           Options
	listener    net.Listener
	target      atomic.Pointer[string]
	connections atomic.Int64
	fromTarget  atomic.Int64
	running     sync.WaitGroup

	mu struct {
		sync.Mutex
		open      map[net.Conn]struct{} // to clients and to the target
		rejecting bool
	}
}

// Start runs a relay until the test ends. Start it before its clients, so that it outlasts their cleanup.
func Start(t testing.TB, target string, o Options) *Relay {
	t.Helper()
	r, err := Listen(target, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

// Listen runs a relay on a free port until Close.
func Listen(target string, o Options) (*Relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	if o.Before == nil {
		o.Before = func([]byte, bool) bool { return true }
	}

	r := &Relay{Addr: listener.Addr().String(), o: o, listener: listener}
	r.mu.open = map[net.Conn]struct{}{}
	r.Redirect(target)
	r.running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			r.running.Go(func() { r.serve(client) })
		}
	})
	return r, nil
}

// Close closes all connections, and waits for their goroutines.
func (r *Relay) Close() {
	r.listener.Close()
	r.Reject(true)
	r.running.Wait()
}

// Redirect changes the target of new connections and leaves the others alone, as a change in DNS does.
func (r *Relay) Redirect(target string) { r.target.Store(&target) }

// Connections returns how many connections have reached a target.
func (r *Relay) Connections() int64 { return r.connections.Load() }

// BytesFromTarget returns how much the target has sent, unless Options.Serve is set.
func (r *Relay) BytesFromTarget() int64 { return r.fromTarget.Load() }

// Cut closes the open connections. New ones are accepted.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.mu.open {
		c.Close()
	}
}

// Reject(true) closes the open connections, and each new one until Reject(false).
func (r *Relay) Reject(on bool) {
	r.mu.Lock()
	r.mu.rejecting = on
	r.mu.Unlock()
	if on {
		r.Cut()
	}
}

func (r *Relay) serve(client net.Conn) {
	defer r.release(client)
	if !r.admit(client) || !r.o.Before(nil, false) {
		return
	}

	target, err := net.Dial("tcp", *r.target.Load())
	if err != nil { // it is not up, and the client retries
		return
	}
	defer r.release(target)
	if !r.admit(target) {
		return
	}
	r.connections.Add(1)

	if r.o.Serve != nil {
		r.o.Serve(client, target)
		return
	}

	var requests sync.WaitGroup
	requests.Go(func() { r.forward(target, client, false) })
	r.forward(client, target, true)
	requests.Wait()
}

// admit makes a connection known to Cut, unless the relay rejects it.
func (r *Relay) admit(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.open[c] = struct{}{}
	return !r.mu.rejecting
}

func (r *Relay) release(c net.Conn) {
	c.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.mu.open, c)
}

// forward copies one direction. It then closes the receiver, which ends the other direction too.
func (r *Relay) forward(to, from net.Conn, fromTarget bool) {
	if r.o.Delay > 0 {
		to = newDelayedConn(to, r.o.Delay)
	}
	defer to.Close()

	buffer := make([]byte, 64<<10)
	for {
		n, readErr := from.Read(buffer)
		if fromTarget {
			r.fromTarget.Add(int64(n))
		}
		if !r.o.Before(buffer[:n], fromTarget) {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}

// delayedConn writes late. It holds up to 1,024 writes in transit, like a TCP window that is large
// enough. One goroutine writes to it and then closes it.
type delayedConn struct {
	net.Conn
	delay     time.Duration
	inTransit chan chunk
	delivered sync.WaitGroup
}

type chunk struct {
	data []byte
	due  time.Time
}

func newDelayedConn(conn net.Conn, delay time.Duration) *delayedConn {
	c := &delayedConn{Conn: conn, delay: delay, inTransit: make(chan chunk, 1024)}
	c.delivered.Go(func() {
		for next := range c.inTransit {
			<-time.After(time.Until(next.due))
			_, _ = conn.Write(next.data) // the other direction notices a closed connection
		}
	})
	return c
}

func (c *delayedConn) Write(data []byte) (int, error) {
	c.inTransit <- chunk{bytes.Clone(data), time.Now().Add(c.delay)}
	return len(data), nil
}

// Close delivers what is in transit first.
func (c *delayedConn) Close() error {
	close(c.inTransit)
	c.delivered.Wait()
	return c.Conn.Close()
}
