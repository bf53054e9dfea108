package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/sys/poll"
)

// A connection is parked when its last requests were brief (api.API.Brief) and none is
// in flight. It then has no goroutine, no buffer and no entry in Go's poller. A
// watcher reads and handles its brief requests and writes their responses. Any other
// input unparks it: a new goroutine continues where the watcher stopped.

const (
	// A connection is parked after minStreak consecutive brief requests. If it is unparked
	// within worthParking requests, the required streak doubles, because parking and
	// unparking cost about ten requests.
	minStreak    = 2
	maxStreak    = 1 << 10
	worthParking = 32
)

var (
	errParked = errors.New("connection moved to the poller") // ends the reading goroutine, not the connection
	errUnpark = errors.New("failed to detach the connection from the poller")
)

// parking holds the parked connections and their watchers.
type parking struct {
	s        *Server
	brief    func(*api.API) bool
	watchers []*watcher
	next     atomic.Uint32 // round-robin index into watchers

	mu struct {
		sync.Mutex
		conns map[*conn]struct{}
		sweep *time.Timer // the next idle check; nil while no connection is parked
		ended bool
	}
}

// watcher serves parked connections on its poller's goroutine.
type watcher struct {
	*poll.Poller
	buf [readAhead]byte // owned by that goroutine
}

// parkState is a connection's parking state, owned by its current reader.
type parkState struct {
	streak, required int      // consecutive brief requests, and how many are needed to park
	served           int      // requests since it was parked
	watcher          *watcher // never changes, because posted functions may run late
	fd               int
	readable, write  func() // methods, bound once
}

func newParking(s *Server) *parking {
	r := &parking{s: s, brief: s.o.brief}
	r.mu.conns = map[*conn]struct{}{}
	return r
}

// start starts the watchers. Without them no connection is parked. A server on an
// in-memory network has no descriptors to poll, and gets none.
func (r *parking) start() {
	if !slices.ContainsFunc(r.s.o.Listeners, func(l Listener) bool { _, ok := l.Listener.(*net.TCPListener); return ok }) {
		return
	}
	for range max(1, runtime.GOMAXPROCS(0)/2) {
		p, err := poll.New()
		if err != nil {
			if !errors.Is(err, errors.ErrUnsupported) {
				r.s.log().Warn("poller unavailable; using one goroutine per connection", "err", err)
			}
			return
		}
		r.watchers = append(r.watchers, &watcher{Poller: p})
	}
}

// end unparks all connections and stops the watchers. Shutdown has begun, so no
// connection is parked afterwards.
func (r *parking) end() {
	r.mu.Lock()
	r.mu.ended = true
	if r.mu.sweep != nil {
		r.mu.sweep.Stop()
	}
	r.mu.Unlock()
	for _, w := range r.watchers {
		w.Post(func() {
			for _, c := range r.of(w) {
				c.unpark(nil, nil)
			}
		})
		w.Close()
	}
}

func (r *parking) of(w *watcher) (list []*conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.mu.conns {
		if c.parkState.watcher == w {
			list = append(list, c)
		}
	}
	return list
}

func (r *parking) add(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.conns[c] = struct{}{}
	if idle := time.Duration(r.s.maxIdle.Load()); r.mu.sweep == nil && idle > 0 {
		r.mu.sweep = time.AfterFunc(idle, r.closeIdle)
	}
}

func (r *parking) remove(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.mu.conns, c)
}

// closeIdle asks the watchers to close the parked connections that have been idle for
// connections.max.idle.ms. While any connection is parked, it schedules itself for the next expiry, but
// no sooner than a sixteenth of that timeout. It does neither if the timeout is disabled, or after end.
func (r *parking) closeIdle() {
	r.mu.Lock()
	defer r.mu.Unlock()
	idle := time.Duration(r.s.maxIdle.Load())
	if r.mu.sweep != nil {
		r.mu.sweep.Stop()
		r.mu.sweep = nil
	}
	if r.mu.ended || idle < 0 || len(r.mu.conns) == 0 {
		return
	}
	next := idle
	for c := range r.mu.conns {
		if left := idle - time.Since(c.lastActive()); left > 0 {
			next = min(next, left)
		} else {
			c.parkState.watcher.Post(c.idle)
		}
	}
	r.mu.sweep = time.AfterFunc(max(next, idle/16), r.closeIdle)
}

// mayPark counts a handled request and reports whether the streak is long enough.
func (c *conn) mayPark(a *api.API) bool {
	if !c.s.parking.brief(a) {
		c.parkState.streak = 0
		return false
	}
	c.parkState.streak++
	return c.parkState.streak >= c.parkState.required
}

// park hands the connection to a watcher, and reports whether it did. That takes a TCP connection
// without TLS that has no buffered input and nothing in flight. The reading goroutine calls it, and
// must not touch the connection if it returns true.
func (c *conn) park() bool {
	r := c.s.parking
	tcp, ok := c.nc.(*net.TCPConn)
	if !ok || len(r.watchers) == 0 || c.in.r != c.in.w {
		return false
	}

	c.mu.Lock()
	quiet := c.mu.n == 0 && c.mu.turn == nobody && !c.mu.closing && !c.s.stopping()
	c.mu.Unlock()
	if !quiet {
		return false
	}

	fd, err := poll.Take(tcp)
	if err != nil {
		return false
	}
	if c.parkState.watcher == nil {
		c.parkState.watcher = r.watchers[int(r.next.Add(1))%len(r.watchers)]
	}
	w := c.parkState.watcher
	c.parkState.fd, c.parkState.served = fd, 0
	c.in.buf = nil
	c.out.park(fd)

	c.mu.Lock()
	defer c.mu.Unlock()
	// A concurrent hangUp or Close either sees it parked or is seen here.
	if !c.mu.hungUp && !c.s.stopping() && w.Add(fd, c.parkState.readable) == nil {
		c.mu.parked = true
		r.add(c)
		return true
	}

	nc, err := poll.Give(fd)
	c.reattach(nc, err)
	if c.mu.hungUp {
		c.nc.Close()
	}
	return false
}

// reattach makes nc the connection's socket again.
func (c *conn) reattach(nc *net.TCPConn, err error) {
	if err == nil {
		c.nc = nc
	} // otherwise c.nc remains the closed one
	c.in.armed, c.in.stalled = time.Time{}, false
	c.out.init(c)
}

// unpark starts a goroutine that continues with the bytes already read, or closes the
// connection with err. It runs on the watcher's goroutine, where the turn is either
// free or posted and unused. The new goroutine takes the turn, so nothing is written
// before the socket is reattached and the unsent bytes are sent.
func (c *conn) unpark(b []byte, err error) {
	c.mu.Lock()
	c.mu.turn = reader
	c.mu.parked = false
	c.mu.Unlock()
	c.s.parking.remove(c)
	c.parkState.watcher.Remove(c.parkState.fd)

	unsent := c.out.unsent
	nc, failed := poll.Give(c.parkState.fd)
	if failed != nil {
		err = fmt.Errorf("%w: %w", errUnpark, failed)
	}

	c.mu.Lock()
	c.reattach(nc, failed)
	end := c.mu.hungUp || c.mu.closing
	c.mu.Unlock()
	if end {
		c.nc.Close()
	}

	if len(b) > 0 {
		c.in.buf = make([]byte, readAhead)
		c.in.r, c.in.w = 0, copy(c.in.buf, b)
	}

	c.parkState.streak = 0
	if c.parkState.required = min(2*c.parkState.required, maxStreak); c.parkState.served >= worthParking {
		c.parkState.required = minStreak
	}

	c.s.conns.Go(func() {
		c.runReader(func() error {
			if err == nil && len(unsent) > 0 {
				err = c.out.write(unsent)
			}
			c.flush(reader, true)
			if err != nil {
				return err
			}
			return c.loop()
		})
	})
}

// readRequest runs on the watcher when a parked connection is readable. It handles the input there if
// that is exactly one brief request that need not wait to be admitted. Otherwise it unparks the
// connection, because a wait would hold up the watcher's other connections.
func (c *conn) readRequest() {
	defer c.recoverParked()
	n, err := poll.Read(c.parkState.fd, c.parkState.watcher.buf[:])
	b := c.parkState.watcher.buf[:n]
	if errors.Is(err, poll.ErrAgain) {
		return
	}
	if err != nil {
		c.unpark(nil, nil) // the new goroutine reads again, and cleans up when that fails
		return
	}
	f, ok := c.briefFrame(b)
	if !ok {
		c.unpark(b, nil)
		return
	}
	c.parkState.served++
	c.mu.Lock()
	held := c.mu.turn == nobody
	if held {
		c.mu.turn = reader
	}
	c.mu.Unlock()
	err = c.handle(f)
	if held {
		c.flush(reader, true)
	}
	c.stayOrUnpark(err)
}

// stayOrUnpark unparks the connection if the watcher cannot continue serving it.
func (c *conn) stayOrUnpark(err error) {
	c.mu.Lock()
	closing := c.mu.closing
	c.mu.Unlock()
	if err != nil || closing || len(c.out.unsent) > 0 {
		c.unpark(nil, err)
	}
}

// briefFrame returns a frame, with its memory charged, if b is exactly one valid brief request that can
// be handled without waiting. That is not so if the connection is muted, its queue is nearly full, or
// no memory is available.
func (c *conn) briefFrame(b []byte) (f frame, ok bool) {
	if len(b) < 8 || binary.BigEndian.Uint32(b) != uint32(len(b)-4) {
		return f, false
	}
	f.size = len(b) - 4
	limit, bare := c.in.limit()
	if bare || int64(f.size) > limit || c.info.Muted() > 0 {
		return f, false
	}
	a, err := c.lookup(int16(binary.BigEndian.Uint16(b[4:])), int16(binary.BigEndian.Uint16(b[6:])), f.size)
	if err != nil || !c.s.parking.brief(a) {
		return f, false
	}
	c.mu.Lock()
	room := c.mu.n < maxInFlight-1 && c.mu.bytes < maxInFlightBytes
	c.mu.Unlock()
	if f.api = a; !room || !c.trySmall(&f) {
		return f, false
	}
	f.paid, f.buf = true, getBuffer(f.size)
	copy(f.buf.b, b[4:])
	return f, true
}

// writeResponses writes the ready responses of a parked connection. It is posted to the watcher with the
// turn. If the connection was unparked meanwhile, its goroutine has taken the turn, and nothing is left
// to do.
func (c *conn) writeResponses() {
	defer c.recoverParked()
	c.mu.Lock()
	mine := c.mu.parked && c.mu.turn == writer
	c.mu.Unlock()
	if !mine {
		return
	}
	c.flush(writer, true)
	c.stayOrUnpark(nil)
}

// idle closes a parked connection whose idle timeout has expired, unless a request is in flight. It is
// posted to the watcher, and checks again because a request may have arrived meanwhile.
func (c *conn) idle() {
	c.mu.Lock()
	parked, waiting := c.mu.parked, c.mu.n > 0
	c.mu.Unlock()
	if parked && !waiting && time.Since(c.lastActive()) >= time.Duration(c.s.maxIdle.Load()) {
		c.unpark(nil, errIdle)
	}
}

// recoverParked keeps a panic from ending the watcher.
func (c *conn) recoverParked() {
	p := recover()
	if p == nil {
		return
	}
	c.s.log().Error("connection handler panicked", "client", c.info.RemoteAddr, "panic", p, "stack", string(debug.Stack()))
	c.mu.Lock()
	c.mu.closing = true
	parked := c.mu.parked
	c.mu.turn = nobody
	c.mu.Unlock()
	if parked {
		c.unpark(nil, nil)
	}
}
