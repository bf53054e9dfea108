// Package redial makes a franz-go client wait for a dead machine once, and not once for each request.
//
// franz-go has several connections to a broker, each of which times out separately. It also dials
// twice for each queued request, one request after the other, and moves a partition to its new
// leader only when that queue is empty. Those waits add up to a minute.
//
// franz-go counts a dial that fails at once as a retry. So limit the retries by time, and not by number.
//
// A dialer has one lock, which it never holds across I/O, and no goroutine.
//
// Invariants:
//  1. Only a dial that times out marks an address as dead. A broker that is merely slow to respond
//     still accepts connections, and keeps those that it has.
//  2. That mark ends after one dial timeout, and the next dial then gets the full timeout.
package redial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

// confirmTimeout bounds the dial that follows a response's timeout. It allows for one lost SYN.
const confirmTimeout = 2 * time.Second

// Func opens a connection.
type Func = func(ctx context.Context, network, address string) (net.Conn, error)

type dialer struct {
	connect Func
	timeout time.Duration

	mu struct { // guards the map and the fields of its values
		sync.Mutex
		addresses map[string]*addressState
	}
}

type addressState struct {
	open      map[*conn]bool
	silent    bool // a read or a write has timed out since the last dial
	deadUntil time.Time
	failure   error // of the dial that set deadUntil
}

// Within bounds each call of connect. When one times out, it closes the other connections to that
// address, and fails further dials to it at once for as long again.
func Within(timeout time.Duration, connect Func) Func {
	d := &dialer{connect: connect, timeout: timeout}
	d.mu.addresses = map[string]*addressState{}
	return d.dial
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	state, timeout, err := d.begin(address)
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	raw, err := d.connect(ctx, network, address)
	if err != nil {
		// A refused connection, or the end of the caller's own context, comes before the deadline.
		if !time.Now().Before(deadline) {
			err = asDialTimeout(err, network, address)
			d.markDead(state, err)
		}
		return nil, err
	}
	c := &conn{Conn: raw, dialer: d, state: state}
	d.mu.Lock()
	defer d.mu.Unlock()
	state.open[c] = true
	return c, nil
}

// asDialTimeout covers a TLS handshake that timed out, as with a frozen broker whose kernel still
// accepts connections. franz-go looks for a new coordinator only after an error of the dial itself.
func asDialTimeout(err error, network, address string) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return err
	}
	return fmt.Errorf("handshake with %s: %w", address, &net.OpError{Op: "dial", Net: network, Err: context.DeadlineExceeded})
}

// begin returns the timeout for a dial, or the recent failure that stands for it.
func (d *dialer) begin(address string) (*addressState, time.Duration, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	state := d.mu.addresses[address]
	if state == nil {
		state = &addressState{open: map[*conn]bool{}}
		d.mu.addresses[address] = state
	}
	if time.Now().Before(state.deadUntil) {
		return nil, 0, state.failure
	}
	if state.silent {
		state.silent = false
		return state, min(d.timeout, confirmTimeout), nil
	}
	return state, d.timeout, nil
}

func (d *dialer) markDead(state *addressState, failure error) {
	d.mu.Lock()
	open := state.open
	*state = addressState{open: map[*conn]bool{}, deadUntil: time.Now().Add(d.timeout), failure: failure}
	d.mu.Unlock()
	for c := range open {
		_ = c.Conn.Close() // its user gets net.ErrClosed, and retries
	}
}

// conn reports its timeouts and its end to the dialer.
type conn struct {
	net.Conn
	dialer *dialer
	state  *addressState
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.noteTimeout(err)
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.noteTimeout(err)
	return n, err
}

func (c *conn) noteTimeout(err error) {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}
	c.dialer.mu.Lock()
	defer c.dialer.mu.Unlock()
	c.state.silent = true
}

func (c *conn) Close() error {
	c.dialer.mu.Lock()
	delete(c.state.open, c)
	c.dialer.mu.Unlock()
	return c.Conn.Close()
}

// NetConn returns the connection below, as that of tls.Conn does.
func (c *conn) NetConn() net.Conn { return c.Conn }
