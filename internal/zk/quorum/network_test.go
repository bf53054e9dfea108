package quorum

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
)

const latency = 200 * time.Microsecond

// network is TCP in memory. A blocked direction delays data until it heals.
type network struct {
	mu      sync.Mutex // guards everything here, and all processes and conns
	blocked map[[2]int32]time.Time
	serving map[string]*process
	writes  atomic.Int64
}

// process is the network as one run of a node, or a client, sees it.
type process struct {
	net    *network
	host   int32
	accept func(port string, nc net.Conn)
	dead   bool // nothing that it sends arrives
	conns  map[*conn]bool
}

func (n *network) process(host int32) *process {
	return &process{net: n, host: host, conns: map[*conn]bool{}}
}

func (n *network) block(from, to int32, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocked[[2]int32{from, to}] = time.Now().Add(d)
}

func (n *network) arrivalLocked(from, to int32) time.Time {
	return slices.MaxFunc([]time.Time{time.Now(), n.blocked[[2]int32{from, to}]}, time.Time.Compare).Add(latency)
}

// die ends the process. Its peers see their connections close after the delay.
func (p *process) die(delay time.Duration) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.dead = true
	for c := range p.conns {
		c.closeLocked()
		c.peer.inbox = append(c.peer.inbox, packet{arrives: p.net.arrivalLocked(p.host, c.peer.p.host).Add(delay)})
		c.peer.wake.Wake()
	}
}

// sever makes the hosts for which cut is true see their connections to p close, while p
// notices nothing.
func (p *process) sever(cut func(host int32) bool) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	for c := range p.conns {
		if cut(c.peer.p.host) {
			c.peer.closeLocked()
		}
	}
}

// dial connects to "name:port".
func (p *process) dial(ctx context.Context, addr string) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(addr)
	n := p.net
	for first := true; ; first = false {
		n.mu.Lock()
		to := n.serving[name]
		if p.dead || to == nil || to.dead {
			n.mu.Unlock()
			pacing.Sleep(ctx, latency)
			return nil, syscall.ECONNREFUSED
		}
		wait := max(time.Until(n.arrivalLocked(p.host, to.host)), time.Until(n.arrivalLocked(to.host, p.host)))
		if !first && wait == latency {
			near, far := &conn{p: p, wake: wakeup.NewSignal()}, &conn{p: to, wake: wakeup.NewSignal()}
			near.peer, far.peer, p.conns[near], to.conns[far] = far, near, true, true
			n.mu.Unlock()
			to.accept(port, far)
			return near, nil
		}
		n.mu.Unlock()
		if !pacing.Sleep(ctx, wait) {
			return nil, ctx.Err()
		}
	}
}

// conn is one end of a connection. Writes never block.
type conn struct {
	p        *process
	peer     *conn
	inbox    []packet
	deadline time.Time
	closed   bool
	wake     wakeup.Signal
}

type packet struct {
	arrives time.Time
	data    []byte // nil: the peer has closed
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		n, wait, err := c.tryRead(b)
		if wait == 0 {
			return n, err
		}
		pacing.SleepOrWake(context.Background(), wait, c.wake)
	}
}

func (c *conn) tryRead(b []byte) (n int, wait time.Duration, err error) {
	c.p.net.mu.Lock()
	defer c.p.net.mu.Unlock()
	if wait = time.Hour; !c.deadline.IsZero() {
		wait = time.Until(c.deadline)
	}
	switch {
	case c.closed:
		return 0, 0, net.ErrClosed
	case wait <= 0:
		return 0, 0, os.ErrDeadlineExceeded
	case len(c.inbox) == 0:
		return 0, wait, nil
	case time.Until(c.inbox[0].arrives) > 0:
		return 0, min(wait, time.Until(c.inbox[0].arrives)), nil
	case c.inbox[0].data == nil:
		return 0, 0, io.EOF
	}
	n = copy(b, c.inbox[0].data)
	if c.inbox[0].data = c.inbox[0].data[n:]; len(c.inbox[0].data) == 0 {
		c.inbox = c.inbox[1:]
	}
	return n, 0, nil
}

func (c *conn) Write(b []byte) (int, error) {
	c.p.net.mu.Lock()
	defer c.p.net.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	if len(b) > 0 {
		c.p.net.writes.Add(1)
		c.sendLocked(slices.Clone(b))
	}
	return len(b), nil
}

func (c *conn) sendLocked(data []byte) {
	if !c.p.dead {
		c.peer.inbox = append(c.peer.inbox, packet{c.p.net.arrivalLocked(c.p.host, c.peer.p.host), data})
		c.peer.wake.Wake()
	}
}

func (c *conn) Close() error {
	c.p.net.mu.Lock()
	defer c.p.net.mu.Unlock()
	c.closeLocked()
	return nil
}

func (c *conn) closeLocked() {
	if !c.closed {
		c.closed = true
		delete(c.p.conns, c)
		c.sendLocked(nil)
		c.wake.Wake()
	}
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.p.net.mu.Lock()
	defer c.p.net.mu.Unlock()
	c.deadline = t
	c.wake.Wake()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) RemoteAddr() net.Addr             { return c.peer.LocalAddr() }
func (c *conn) LocalAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(c.p.host)), Port: 1}
}

// listener is a node's client port.
type listener struct {
	conns chan net.Conn
	done  chan struct{}
}

func (l listener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l listener) Close() error   { close(l.done); return nil }
func (l listener) Addr() net.Addr { return &net.TCPAddr{Port: 2181} }
