package admission

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"
)

// overduePoll is how often a full port looks for a connection that has become overdue.
const overduePoll = 20 * time.Millisecond

// HTTPQueue is the listener of a port whose clients may never retry. Unlike [Controller.LimitHTTP], it
// leaves new connections in the kernel's listen queue until one has closed, or is overdue: see [HTTPConn].
type HTTPQueue struct {
	net.Listener
	meter *Meter

	freed     chan struct{} // wakes Accept
	closed    chan struct{}
	closeOnce sync.Once

	// mu is taken before the lock of a connection.
	mu struct {
		sync.Mutex
		open    map[*HTTPConn]struct{}
		waiting int64 // 1 while Accept holds a connection for which there is no room
	}
}

// QueueHTTP returns the listener that s must serve, below TLS if there is any. It keeps at most
// limit connections open, and one more that waits for its turn.
func (c *Controller) QueueHTTP(s *http.Server, listener net.Listener, limit int) *HTTPQueue {
	q := &HTTPQueue{Listener: listener, freed: make(chan struct{}, 1), closed: make(chan struct{})}
	q.mu.open = map[*HTTPConn]struct{}{}
	q.meter = c.Meter("http_connections", listener.Addr().String(), int64(limit), q.usage)

	s.ConnState = func(nc net.Conn, state http.ConnState) { belowTLS(nc).stateChanged(state) }
	s.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		conn := belowTLS(nc)
		if _, isTLS := nc.(*tls.Conn); isTLS {
			conn.begin(stageHello, handshakePatience, nil)
		}

		// net/http notices a closed connection only once a request's body has been read. A handler
		// that waits before that would outlive its connection, and so escape the limit.
		ctx, conn.cancel = context.WithCancel(ctx)
		return context.WithValue(ctx, httpConnKey{}, conn)
	}
	return q
}

func belowTLS(nc net.Conn) *HTTPConn {
	if secure, ok := nc.(*tls.Conn); ok {
		nc = secure.NetConn()
	}
	return nc.(*HTTPConn)
}

func (q *HTTPQueue) usage() (used, waiting int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return int64(len(q.mu.open)), q.mu.waiting
}

// Accept returns the next connection once there is room for it.
func (q *HTTPQueue) Accept() (net.Conn, error) {
	// Accepting comes first, because no connection should be closed while nobody needs its place.
	nc, err := q.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conn := newHTTPConn(nc, q)

	for waited := false; !q.add(conn); {
		if overdue := q.findMostOverdue(); overdue != nil {
			_ = overdue.Close()
			q.meter.Reached("closing an idle or stalled connection")
			continue
		}
		if !waited {
			waited = true
			q.meter.Reached("new connections wait")
		}

		select {
		case <-q.freed:
		case <-time.After(overduePoll):
		case <-q.closed:
			_ = nc.Close()
			return nil, net.ErrClosed
		}
	}
	return conn, nil
}

// Close closes the port, and ends the wait of Accept. The open connections stay.
func (q *HTTPQueue) Close() error {
	q.closeOnce.Do(func() { close(q.closed) })
	return q.Listener.Close()
}

// add counts a connection as open, and reports false if there is no room for it.
func (q *HTTPQueue) add(conn *HTTPConn) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if int64(len(q.mu.open)) >= q.meter.limit {
		q.mu.waiting = 1
		return false
	}

	q.mu.waiting = 0
	q.mu.open[conn] = struct{}{}
	return true
}

func (q *HTTPQueue) remove(conn *HTTPConn) {
	q.mu.Lock()
	delete(q.mu.open, conn)
	q.mu.Unlock()

	select {
	case q.freed <- struct{}{}:
	default:
	}
}

// findMostOverdue returns the connection that should make room, or nil.
func (q *HTTPQueue) findMostOverdue() (found *HTTPConn) {
	q.mu.Lock()
	defer q.mu.Unlock()

	var longest time.Duration
	now := time.Now()
	for conn := range q.mu.open {
		if overdue := conn.overdue(now); overdue > longest && !conn.waitsForServer() {
			found, longest = conn, overdue
		}
	}
	return found
}

// isCrowded reports whether three quarters of the connections are in use.
func (q *HTTPQueue) isCrowded() bool {
	used, _ := q.usage()
	return used >= q.meter.limit*3/4
}
