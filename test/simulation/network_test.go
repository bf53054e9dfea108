package simulation

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A host is a broker id or one of the constants below.
type host int32

const (
	zookeeperHost host = 100
	clientHost    host = 200
)

// addr is an address in the simulated network; no socket is ever opened for it.
func (h host) addr(port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(h)), Port: port}
}

// network is TCP in memory: ordered byte streams with latency. A partition
// delays data until it heals, as retransmission does.
type network struct {
	rng     *random
	latency time.Duration // the most for one write, on top of delay
	delay   time.Duration // of every write
	meter   *meter        // optional

	mu        sync.Mutex // guards the fields below, and all endpoints and conns
	listeners map[string]*listener
	blocked   map[[2]host]time.Time  // from, to: until when
	late      map[kmsg.Key]time.Time // by API: no request arrives before then
	stale     map[string]staleName   // by address
	ports     int
	detours   map[[2]host]time.Duration // from, to: added on that link
	distance  time.Duration             // added between brokers
}

func newNetwork(rng *random, latency time.Duration) *network {
	return &network{rng: rng, latency: latency, listeners: map[string]*listener{}, blocked: map[[2]host]time.Time{},
		late: map[kmsg.Key]time.Time{}, stale: map[string]staleName{}}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// block holds back what one host sends to another for d.
func (n *network) block(from, to host, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	link := [2]host{from, to}
	n.blocked[link] = later(n.blocked[link], time.Now().Add(d))
}

// holdRequests holds back the requests of these APIs for d, and with them the rest of their connections.
func (n *network) holdRequests(d time.Duration, keys ...kmsg.Key) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, key := range keys {
		n.late[key] = time.Now().Add(d)
	}
}

// arrivalLocked returns when a packet that is sent now arrives.
func (n *network) arrivalLocked(from *endpoint, to host) time.Time {
	sent := later(later(time.Now(), from.resumes), n.blocked[[2]host{from.host, to}])
	return sent.Add(n.delay + n.detours[[2]host{from.host, to}] + n.distanceLocked(from.host, to) + n.rng.between(n.latency/20, n.latency))
}

// endpoint is the network as one process sees it.
type endpoint struct {
	n    *network
	host host
	dead atomic.Bool // nothing that it writes is sent any more

	resumes time.Time // the end of a pause
	held    []*conn   // those that it has written to or closed during the pause
	conns   map[*conn]bool
}

func (n *network) endpoint(h host) *endpoint {
	return &endpoint{n: n, host: h, conns: map[*conn]bool{}}
}

// pause stops the process from sending, receiving and noticing timeouts for d.
func (e *endpoint) pause(d time.Duration) {
	e.n.mu.Lock()
	defer e.n.mu.Unlock()
	if !time.Now().Before(e.resumes) {
		e.held = nil
	}
	e.resumes = later(e.resumes, time.Now().Add(d))
}

// reset closes all connections of the process.
func (e *endpoint) reset() {
	e.n.mu.Lock()
	defer e.n.mu.Unlock()
	for c := range e.conns {
		c.closeLocked()
	}
}

// exit closes the connections of a process that has died. The kernel does that, so it does
// not wait for the end of a pause. What the process was to send after the pause is never sent.
func (e *endpoint) exit() {
	e.n.mu.Lock()
	now, held := time.Now(), e.held
	e.resumes, e.held = time.Time{}, nil
	for _, c := range held {
		c.peer.inbox = slices.DeleteFunc(c.peer.inbox, func(p packet) bool { return p.leaves.After(now) })
	}
	for _, c := range held {
		if c.closed {
			c.sendLocked(nil)
		}
	}
	e.n.mu.Unlock()
	e.reset()
}

type listener struct {
	e       *endpoint
	addr    *net.TCPAddr
	backlog chan *conn
	closed  bool
}

func (e *endpoint) Listen(_, address string) (net.Listener, error) {
	addr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	e.n.mu.Lock()
	defer e.n.mu.Unlock()
	l := &listener{e: e, addr: addr, backlog: make(chan *conn, 128)}
	if !e.dead.Load() {
		e.n.listeners[address] = l
	}
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	if c, ok := <-l.backlog; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l *listener) Close() error {
	l.e.n.mu.Lock()
	defer l.e.n.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	l.closed = true
	close(l.backlog)
	for c := range l.backlog {
		c.closeLocked()
	}
	return nil
}

func (e *endpoint) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	address = e.n.resolve(e.host, address)
	addr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	n, to := e.n, host(addr.IP.To4()[3])
	n.mu.Lock()
	established := later(n.arrivalLocked(e, to), n.blocked[[2]host{to, e.host}])
	n.mu.Unlock()
	if !wait(ctx, time.Until(established)) {
		return nil, ctx.Err()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[address]
	if e.dead.Load() || l == nil || l.closed || l.e.dead.Load() || len(l.backlog) == cap(l.backlog) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: addr, Err: syscall.ECONNREFUSED}
	}
	n.ports++
	near, far := e.newConnLocked(e.host.addr(10000+n.ports%50000)), l.e.newConnLocked(addr)
	near.peer, far.peer = far, near
	near.tap = n.meter.newTap(near)
	far.tap = near.tap
	l.backlog <- far
	return near, nil
}

// conn is one end of a connection. Writes never block.
type conn struct {
	e    *endpoint
	addr *net.TCPAddr
	peer *conn
	tap  *tap // nil without a meter

	inbox    []packet
	deadline time.Time // of reads
	closed   bool
	wake     *time.Timer // fires when Read has something to return
}

type packet struct {
	leaves  time.Time // the end of its sender's latest pause
	arrives time.Time
	data    []byte // nil: the peer has closed
}

func (e *endpoint) newConnLocked(addr *net.TCPAddr) *conn {
	c := &conn{e: e, addr: addr, wake: time.NewTimer(0)}
	e.conns[c] = true
	return c
}

// scheduleLocked sets the timer that Read waits for.
func (c *conn) scheduleLocked() {
	at := c.deadline
	if len(c.inbox) > 0 && (at.IsZero() || c.inbox[0].arrives.Before(at)) {
		at = c.inbox[0].arrives
	}
	switch {
	case c.closed:
		c.wake.Reset(0)
	case at.IsZero():
		c.wake.Stop()
	default:
		c.wake.Reset(time.Until(later(at, c.e.resumes)))
	}
}

func (c *conn) Read(p []byte) (int, error) {
	for {
		if n, err := c.tryRead(p); n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		<-c.wake.C
	}
}

func (c *conn) tryRead(p []byte) (int, error) {
	c.e.n.mu.Lock()
	defer c.e.n.mu.Unlock()
	switch now := time.Now(); {
	case c.closed:
		return 0, net.ErrClosed
	case now.Before(c.e.resumes):
	case !c.deadline.IsZero() && !now.Before(c.deadline):
		return 0, os.ErrDeadlineExceeded
	case len(c.inbox) > 0 && !now.Before(c.inbox[0].arrives):
		first := &c.inbox[0]
		if first.data == nil {
			return 0, io.EOF
		}
		n := copy(p, first.data)
		if first.data = first.data[n:]; len(first.data) == 0 {
			c.inbox = slices.Delete(c.inbox, 0, 1)
		}
		return n, nil
	}
	c.scheduleLocked()
	return 0, nil
}

func (c *conn) Write(p []byte) (int, error) {
	c.e.n.mu.Lock()
	defer c.e.n.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	if len(p) > 0 && !c.e.dead.Load() {
		c.tap.countLocked(c, p)
		c.sendLocked(slices.Clone(p))
	}
	return len(p), nil
}

func (c *conn) sendLocked(data []byte) {
	to := c.peer
	if time.Now().Before(c.e.resumes) {
		c.e.held = append(c.e.held, c)
	}
	arrives := c.e.n.arrivalLocked(c.e, to.e.host)
	if to.addr.Port == brokerPort && len(data) >= 6 { // a request's size and API key
		arrives = later(arrives, c.e.n.late[kmsg.Key(binary.BigEndian.Uint16(data[4:]))])
	}
	if to.inbox = append(to.inbox, packet{c.e.resumes, arrives, data}); len(to.inbox) == 1 {
		to.scheduleLocked()
	}
}

func (c *conn) Close() error {
	c.e.n.mu.Lock()
	defer c.e.n.mu.Unlock()
	c.closeLocked()
	return nil
}

func (c *conn) closeLocked() {
	if !c.closed {
		c.closed = true
		delete(c.e.conns, c)
		c.scheduleLocked()
		c.sendLocked(nil)
	}
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.e.n.mu.Lock()
	defer c.e.n.mu.Unlock()
	c.deadline = t
	c.scheduleLocked()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr              { return c.addr }
func (c *conn) RemoteAddr() net.Addr             { return c.peer.addr }
