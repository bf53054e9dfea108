package keeper

import (
	"cmp"
	"crypto/tls"
	"time"

	"barnabas/internal/sys/admission"
)

// minIdle is how long a session must have sent only pings before its connection
// may be evicted. The session survives, and its client reconnects.
const minIdle = time.Second

// limits applies Options.Admission to the connections from outside the process.
// It is guarded by Server.mu.
type limits struct {
	connections, memory *admission.Meter // nil: not enforced
	held                int              // sum of usage.held
}

// usage is what limits knows of one connection. It is guarded by Server.mu.
type usage struct {
	outside bool
	relayed bool // only the leader knows its session, and evicts it if necessary
	evicted bool
	active  time.Time // of the last request other than a ping
	input   int       // bytes buffered for an incomplete frame
	output  int       // bytes being sent
	held    int       // bytes counted in limits.held
}

func (s *Server) registerLimits() {
	meter := func(resource string, limit int, used func() int) *admission.Meter {
		if s.o.Admission == nil || limit == 0 {
			return nil
		}
		return s.o.Admission.Meter(resource, "", int64(limit), func() (int64, int64) {
			s.mu.Lock()
			defer s.mu.Unlock()
			return int64(used()), 0
		})
	}
	s.mu.limits.connections = meter("zookeeper_connections", s.o.MaxConnections, func() int { return len(s.mu.conns) })
	s.mu.limits.memory = meter("zookeeper_memory", s.o.MaxMemory, func() int { return s.mu.limits.held })
}

// evictIdleLocked closes a connection to admit a new one and reports whether it
// did. It chooses one without a session, else an idle anonymous one, else an idle
// authenticated one. Sessions with ephemeral nodes, such as brokers, are exempt.
func (s *Server) evictIdleLocked(now time.Time) bool {
	meter := s.mu.limits.connections
	if meter == nil {
		return false
	}

	var victim *conn
	var lowest int
	for c := range s.mu.conns {
		rank, cl := 0, c.client
		switch {
		case !c.usage.outside || c.usage.relayed:
			continue
		case cl.session == nil:
		case cl.outstanding > 0 || now.Sub(c.usage.active) < minIdle || len(s.mu.core.tree.ephemerals[cl.session.id]) > 0:
			continue
		default:
			rank = min(len(cl.auth), 2) // the address is the first identity
		}
		if victim == nil || cmp.Or(cmp.Compare(rank, lowest), c.usage.active.Compare(victim.usage.active)) < 0 {
			victim, lowest = c, rank
		}
	}

	if victim == nil {
		meter.Reached("rejecting new connections")
		return false
	}
	meter.Reached("closing an idle connection")
	s.evictLocked(victim)
	return true
}

// ClosePlaintextConnections closes those that [Server.Serve] has accepted, which outlive its listener.
func (s *Server) ClosePlaintextConnections() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if _, secure := c.nc.(*tls.Conn); c.usage.outside && !c.usage.evicted && !secure {
			s.evictLocked(c)
		}
	}
}

// evictLocked closes a connection without sending its output.
func (s *Server) evictLocked(c *conn) {
	c.usage.evicted, c.mustClose = true, true
	s.detachLocked(c)
	c.resume.Wake()
	switch nc := c.nc.(type) {
	case nil:
		c.wakeLocked()
	case *tls.Conn:
		_ = nc.NetConn().Close() // sending close_notify could block
	default:
		_ = nc.Close()
	}
}

// holdInput records the size of the buffer of an incomplete frame.
func (c *conn) holdInput(n int) {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.usage.input = n
	c.s.accountLocked(c)
}

// accountLocked updates the memory that c holds. Over the budget it evicts the
// largest holders: waiting would not free partial frames, unread output or watches.
func (s *Server) accountLocked(c *conn) {
	l, u, cl := &s.mu.limits, &c.usage, c.client
	if l.memory == nil || !u.outside {
		return
	}
	held := 0
	if !cl.gone {
		held = u.input + u.output + len(cl.out) + cl.bytes + cl.retained
	}
	l.held += held - u.held
	u.held = held
	for held > 0 && l.held > s.o.MaxMemory {
		largest := c
		for other := range s.mu.conns {
			if other.usage.held > largest.usage.held {
				largest = other
			}
		}
		l.memory.Reached("closing the connection that holds the most memory")
		s.evictLocked(largest)
	}
}
