package server

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/security/quota"
)

// maxHeldConnections bounds the rejected connections that wait to be closed.
const maxHeldConnections = 128

// CreationRates are the values of max.connection.creation.rate, in connections
// per second.
type CreationRates struct {
	// ByListener holds the limited listeners by name, and the limit of the whole
	// broker under "".
	ByListener map[string]int
	Window     quota.Window
}

// acceptThrottle paces new connections (KIP-612).
type acceptThrottle struct {
	held atomic.Int32
	mu   struct {
		sync.Mutex
		meters map[string]*quota.Meter // keyed like CreationRates.ByListener
	}
}

// set replaces the rates. A limit that remains keeps its meter, so the connections counted so far are
// not forgotten.
func (t *acceptThrottle) set(rates CreationRates) {
	t.mu.Lock()
	defer t.mu.Unlock()
	meters := map[string]*quota.Meter{}
	for name, rate := range rates.ByListener {
		if meters[name] = t.mu.meters[name]; meters[name] == nil {
			meters[name] = quota.NewMeter(quota.Connection, float64(rate), rates.Window)
		}
		meters[name].SetRate(float64(rate), time.Now())
	}
	t.mu.meters = meters
}

// record counts a connection and returns how long its listener must pause.
func (t *acceptThrottle) record(l *Listener, now time.Time) (delay time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.mu.meters[l.Name]; m != nil {
		delay = m.Record(1, now)
	}
	if m := t.mu.meters[""]; m != nil && !l.InterBroker {
		delay = max(delay, m.Record(1, now))
	}
	return delay
}

// admitRate applies the connection rate quotas to a new connection. It waits if the rate of the listener
// or the broker is exceeded. If the rate of the address is, it returns false and takes over closing nc.
func (s *Server) admitRate(l *Listener, nc net.Conn, host string) bool {
	now := time.Now()
	delay, ok := s.o.Quotas.AdmitConnection(host, now)
	if ok {
		s.pause(s.throttle.record(l, now))
		return true
	}
	s.warn(host, "connection rejected: connection_creation_rate exceeded", "listener", l.Name, "client", nc.RemoteAddr().String())
	// Holding the connection slows down a client that reconnects at once.
	if s.throttle.held.Add(1) > maxHeldConnections {
		delay = 0
	}
	s.conns.Go(func() {
		s.pause(delay)
		nc.Close()
		s.throttle.held.Add(-1)
	})
	return false
}

// pause waits for d or until shutdown.
func (s *Server) pause(d time.Duration) {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-s.stop:
		}
	}
}

// waitUnmuted blocks while a quota mutes the connection. A disconnect goes
// unnoticed meanwhile, so connections.max.idle.ms bounds the wait.
func (c *conn) waitUnmuted() error {
	for wait := c.info.Muted(); wait > 0; wait = c.info.Muted() {
		c.mu.Lock()
		closed := c.mu.closing || c.mu.hungUp
		c.mu.Unlock()
		if closed {
			return errDone
		}
		if idle := time.Duration(c.s.maxIdle.Load()); idle > 0 {
			if wait = min(wait, idle-time.Since(c.lastActive())); wait <= 0 {
				return errIdle
			}
		}
		select {
		case <-time.After(wait):
		case <-c.room:
		case <-c.s.stop:
			return errShutdown
		}
	}
	return nil
}
