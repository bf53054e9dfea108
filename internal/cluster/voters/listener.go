package voters

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/pacing"
)

// maxStrangers bounds the connections that are not yet trusted (invariant 3).
const maxStrangers = 64

// handshakeGrace is how long a connection is safe from eviction. After a failover many
// nodes connect at once, and must not evict each other in mid-handshake.
const handshakeGrace = time.Second

// listener accepts the connections of the controller listeners.
type listener struct {
	s       *Service
	limit   int // of trusted connections
	sockets []net.Listener
	running sync.WaitGroup
	burst   logburst.Limiter[string] // by remote host

	mu struct {
		sync.Mutex
		closed    bool
		strangers []*trackedConn // oldest first
		trusted   map[*trackedConn]struct{}
	}
}

// trackedConn leaves the listener's sets when it is closed, also by package quorum.
type trackedConn struct {
	net.Conn
	l        *listener
	accepted time.Time
}

func (c *trackedConn) Close() error {
	c.l.mu.Lock()
	c.l.forgetLocked(c)
	c.l.mu.Unlock()
	return c.Conn.Close()
}

func (l *listener) forgetLocked(c *trackedConn) {
	delete(l.mu.trusted, c)
	l.mu.strangers = slices.DeleteFunc(l.mu.strangers, func(other *trackedConn) bool { return other == c })
}

// bind opens the sockets, or none. They queue connections until start.
func bind(s *Service) (*listener, error) {
	l := &listener{s: s, limit: s.o.MaxConnections}
	l.mu.trusted = map[*trackedConn]struct{}{}
	for _, endpoint := range s.o.Config.Quorum().Listeners {
		socket, err := s.o.Listen("tcp", endpoint.Address())
		if err != nil {
			l.close()
			return nil, fmt.Errorf("controller listener %s: %w", endpoint, err)
		}
		l.sockets = append(l.sockets, socket)
	}
	return l, nil
}

func (l *listener) start() {
	for i, socket := range l.sockets {
		l.running.Go(func() { l.accept(socket, l.s.o.Config.Quorum().Listeners[i].Name) })
	}
}

func (l *listener) accept(socket net.Listener, name string) {
	for {
		nc, err := socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			l.warn("", "accept failed on the controller listener", err)
			select { // out of descriptors, perhaps
			case <-l.s.ctx.Done():
				return
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}
		l.awaitSlot()
		c := &trackedConn{nc, l, time.Now()}
		if evicted := l.add(c); evicted != nil {
			evicted.Close()
		}
		l.running.Go(func() {
			err := serveConn(l.s, c, name)
			if err != nil && l.s.ctx.Err() == nil {
				l.warn(c.RemoteAddr().String(), "controller listener rejected a connection", err)
			}
		})
	}
}

// awaitSlot returns once a stranger can be added without evicting a recent one.
func (l *listener) awaitSlot() {
	for {
		l.mu.Lock()
		full := len(l.mu.strangers) >= maxStrangers && time.Since(l.mu.strangers[0].accepted) < handshakeGrace
		l.mu.Unlock()
		if !full {
			return
		}
		if !pacing.Sleep(l.s.ctx, 5*time.Millisecond) {
			return
		}
	}
}

// add returns the connection that has to close, if any.
func (l *listener) add(c *trackedConn) *trackedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return c
	}
	if l.mu.strangers = append(l.mu.strangers, c); len(l.mu.strangers) <= maxStrangers {
		return nil
	}
	oldest := l.mu.strangers[0]
	l.forgetLocked(oldest)
	return oldest
}

// trust exempts a connection from eviction.
func (l *listener) trust(c *trackedConn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !slices.Contains(l.mu.strangers, c):
		return net.ErrClosed
	case len(l.mu.trusted) >= l.limit:
		return fmt.Errorf("the controller listener has %d connections, the most that the open file limit allows", l.limit)
	}
	l.forgetLocked(c)
	l.mu.trusted[c] = struct{}{}
	return nil
}

func (l *listener) warn(client, message string, err error) {
	host, _, _ := net.SplitHostPort(client)
	if suppressed, ok := l.burst.Allow(host, time.Now()); ok {
		l.s.log.Warn(message, "client", client, "err", err, "suppressed", suppressed)
	}
}

// close closes the sockets and all connections, and waits for their goroutines.
func (l *listener) close() {
	for _, socket := range l.sockets {
		socket.Close()
	}
	l.mu.Lock()
	l.mu.closed = true
	conns := slices.Clone(l.mu.strangers)
	for c := range l.mu.trusted {
		conns = append(conns, c)
	}
	l.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	l.running.Wait()
}
