package server

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/logburst"
)

// Server serves the connections of its listeners.
type Server struct {
	o           Options
	connLimit   *connLimit
	throttle    acceptThrottle
	memory      budgets
	spool       *spool
	incomplete  atomic.Int64 // the memory of large frames that are still arriving, and may be spooled
	descriptors *admission.Meter
	warnings    logburst.Limiter[string]
	counters    counters
	timed       bool // requests are timed, for metrics or the slow request log
	maxRequest  atomic.Int64
	maxIdle     atomic.Int64 // time.Duration

	sendfileFailed atomic.Bool // it has been logged as unavailable

	stop     chan struct{} // closed when Close begins: accepting and reading end
	deadline chan struct{} // closed at the shutdown deadline
	accepts  sync.WaitGroup
	conns    sync.WaitGroup
	requests sync.Pool // *request
	parking  *parking
	lastID   atomic.Int64

	mu struct {
		sync.Mutex
		conns     map[*conn]struct{}
		listeners map[string]*Listener // the open ones, by name
		started   bool
		closing   bool
	}
}

// New validates the options. The server takes ownership of the listeners.
func New(o Options) (*Server, error) {
	if err := o.fill(); err != nil {
		return nil, err
	}
	s := &Server{o: o, stop: make(chan struct{}), deadline: make(chan struct{})}
	s.timed = o.Metrics || o.SlowRequest > 0
	o.Limits.fill()
	s.connLimit = newConnLimit(o.Limits)
	s.connLimit.evictIdle = s.evictIdle
	s.memory, s.spool = newBudgets(&o), newSpool(&o)
	s.descriptors = o.Admission.Meter("connections", "", int64(o.Limits.Descriptors), s.connLimit.usage)
	s.mu.conns = make(map[*conn]struct{})
	s.mu.listeners = make(map[string]*Listener)
	for i := range s.o.Listeners {
		s.registerLocked(&s.o.Listeners[i])
	}
	s.parking = newParking(s)
	s.SetLimits(o.Limits)
	return s, nil
}

// SetLimits replaces the limits. It closes no existing connection to meet lower connection limits. A
// shorter MaxIdle applies to parked connections at once, and to the others when they next renew their
// deadline.
func (s *Server) SetLimits(l Limits) {
	l.fill()
	s.connLimit.set(l)
	s.throttle.set(l.CreationRates)
	s.maxRequest.Store(int64(l.MaxRequestBytes))
	s.maxIdle.Store(int64(l.MaxIdle))
	s.parking.closeIdle()
}

// Start begins to accept connections and returns.
func (s *Server) Start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.started || s.mu.closing {
		return
	}
	s.mu.started = true
	s.parking.start()
	for _, l := range s.mu.listeners {
		s.startAccepting(l)
	}
}

// accept starts a goroutine for each connection of a listener that the rate quotas and connection
// limits admit, until the listener closes. While one connection waits for a slot, it accepts no other.
func (s *Server) accept(l *Listener) {
	counters := s.counters.listener(l.Name)
	for {
		nc, err := l.Accept()
		if err != nil {
			if !s.acceptFailed(l, err) {
				return
			}
			continue
		}

		host, accepted := hostOf(nc.RemoteAddr()), time.Now()
		if !s.admitRate(l, nc, host) {
			continue
		}
		if err := s.connLimit.enter(l, host, l.removed, func() { s.closeIdlest(l) }); err != nil {
			if errors.Is(err, errTooManyFromAddress) {
				s.warn(host, "connection rejected", "listener", l.Name, "client", nc.RemoteAddr().String(), "err", err)
			}
			nc.Close()
			continue
		}
		counters.blockedNanos.Add(int64(time.Since(accepted)))

		c := newConn(s, l, nc, host)
		if !s.enter(c) {
			s.connLimit.leave(l, host)
			nc.Close()
			return
		}
		counters.accepted.Add(1)
		s.conns.Go(c.serve)
	}
}

// acceptFailed backs off after a transient error, such as EMFILE or ECONNABORTED. It
// returns false if accepting must end.
func (s *Server) acceptFailed(l *Listener, err error) bool {
	select {
	case <-l.removed:
		return false
	default:
	}
	if errors.Is(err, net.ErrClosed) {
		s.o.Logger.Error("listener closed unexpectedly", "listener", l.Name)
		return false
	}
	s.warn("accept "+l.Name, "accept failed; retrying", "listener", l.Name, "err", err)
	wait := time.NewTimer(50 * time.Millisecond)
	defer wait.Stop()
	select {
	case <-wait.C:
		return true
	case <-s.stop:
		return false
	}
}

func hostOf(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}

func (s *Server) enter(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closing {
		return false
	}
	s.mu.conns[c] = struct{}{}
	return true
}

func (s *Server) leave(c *conn) {
	s.mu.Lock()
	delete(s.mu.conns, c)
	s.mu.Unlock()
	s.counters.listener(c.info.Listener).closed.Add(1)
	s.connLimit.leave(c.listener, c.info.RemoteHost)
}

// closeIdlest frees a slot for an inter-broker connection by closing the least
// recently used connection of another listener.
func (s *Server) closeIdlest(not *Listener) {
	var idlest *conn
	for _, c := range s.connections() {
		c.mu.Lock()
		leaving := c.mu.hungUp || c.mu.closing
		c.mu.Unlock()
		if !leaving && c.listener != not && (idlest == nil || c.lastActive().Before(idlest.lastActive())) {
			idlest = c
		}
	}
	if idlest != nil {
		s.descriptors.Reached("closing the least recently used connection for one on the inter-broker listener (max.connections or ulimit -n)")
		idlest.hangUp()
	}
}

func (s *Server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.mu.conns))
}

// Connections returns the number of open connections.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.conns)
}

// Close stops accepting and reading, and cancels the requests that wait. It lets running requests and stored
// writes finish until ctx ends, and then closes the remaining connections. It waits for their goroutines even
// after ctx has ended. A second call returns at once.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	if s.mu.closing {
		s.mu.Unlock()
		return nil
	}
	s.mu.closing = true
	conns := make([]*conn, 0, len(s.mu.conns))
	for c := range s.mu.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()

	close(s.stop)
	s.removeAllListeners()
	for _, c := range conns {
		c.stopReading() // the reading goroutine sees s.stop
	}
	s.parking.end()

	done := make(chan struct{})
	go func() {
		defer close(done)
		s.accepts.Wait()
		s.conns.Wait()
	}()
	select {
	case <-done:
		close(s.deadline)
		return nil
	case <-ctx.Done():
	}

	close(s.deadline)
	for _, c := range conns {
		c.hangUp()
	}
	<-done
	return ctx.Err()
}

// stopping reports whether Close has begun.
func (s *Server) stopping() bool {
	select {
	case <-s.stop:
		return true
	default:
		return false
	}
}

func (s *Server) log() *slog.Logger { return s.o.Logger }

// warn logs a warning that clients can cause. Lines are limited per key, usually an address, so that a
// client cannot fill the disk.
func (s *Server) warn(key, message string, args ...any) {
	suppressed, ok := s.warnings.Allow(key, time.Now())
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	s.log().Warn(message, args...)
}

// getRequest returns a pooled or new request for a connection. Its callbacks are created once and
// survive recycling.
func (s *Server) getRequest(c *conn) *request {
	r, ok := s.requests.Get().(*request)
	if !ok {
		r = &request{s: s}
		r.finish = func(*api.Request) { r.c.finished(r) }
		r.release = func(*api.Request) { r.releaseFrame() }
		r.resume = func(_ *api.Request, f func(*api.Request)) { r.c.later(r, f) }
	}
	r.c = c
	r.Request.Conn, r.Request.Claim = &c.info, &r.claim
	r.Request.Finish, r.Request.Frame, r.Request.Resume = r.finish, r.release, r.resume
	return r
}
