package server

import (
	"slices"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// priority orders connections for eviction, lowest first.
type priority = int32

const (
	anonymous priority = iota // no request yet, or not authenticated
	ordinary
	interBroker // has carried replication or controller requests
)

// evictAfter is how long a connection must have been idle, or anonymous, to be
// evicted when descriptors run out.
var evictAfter = [...]time.Duration{anonymous: 2 * time.Second, ordinary: time.Second, interBroker: 10 * time.Second}

const (
	// floodGrace replaces evictAfter[anonymous] once anonymous connections exceed
	// their allowance, a quarter of all connections.
	floodGrace = 250 * time.Millisecond
	// evictRetry is the delay before the search for an idle connection is repeated.
	evictRetry = 50 * time.Millisecond
	// saturationDelay is how long new connections must have been waiting before busy
	// clients are evicted from the brokers' reserve, an eighth of the descriptors.
	saturationDelay = 3 * time.Second
)

// promote updates the connection's eviction priority after a request was handled. Until it has
// authenticated, the priority does not change. A control request or a probe sets it to interBroker if
// the sender may be a broker, and otherwise to ordinary. Any other request raises an anonymous
// connection to ordinary, and lowers one whose priority rested on probes alone. The reading goroutine
// calls it.
func (c *conn) promote(key int16) {
	control := api.FromController(key) || key == int16(kmsg.AlterPartition)
	probe := key == int16(kmsg.ApiVersions) && c.clientID == wire.ProbeClientID
	switch now := c.priority.Load(); {
	case c.in.authenticating():
	case (control || probe) && !c.mayBeBroker():
		c.probing = false
		c.priority.Store(ordinary)
	case control:
		c.probing = false
		c.priority.Store(interBroker)
	case probe:
		c.probing = c.probing || now != interBroker
		c.priority.Store(interBroker)
	case c.probing: // a broker sends nothing else on that connection
		c.probing = false
		c.priority.Store(ordinary)
	case now == anonymous:
		c.priority.CompareAndSwap(anonymous, ordinary)
	}
}

func (c *conn) mayBeBroker() bool { return c.s.o.Broker.MayBeBroker(&c.info) }

// evictIdle tries to free a descriptor for a new connection by closing the one that idlest picks. If
// there is none, it may close a recent client's connection even if that is busy, so that brokers in the
// same accept queue can connect. It does that only once saturated, the time for which new connections
// have been waiting, reaches saturationDelay. Clients reconnect when they next need the broker.
func (s *Server) evictIdle(saturated time.Duration) {
	now := time.Now()
	if c := s.idlest(now); c != nil {
		s.descriptors.Reached("closing an idle connection")
		c.hangUp()
	} else if saturated >= saturationDelay && s.brokersShareListener() {
		if c := s.inReserve(now); c != nil {
			s.descriptors.Reached("closing a new client connection, so that brokers can connect")
			c.hangUp()
		}
	}
}

// brokersShareListener reports whether other brokers wait in the clients' accept queue.
func (s *Server) brokersShareListener() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.mu.listeners {
		if l.InterBroker {
			return false
		}
	}
	return len(s.o.Broker.Metadata.Cluster().Brokers) > 1
}

// inReserve returns a client connection to evict from the reserve, or nil. The reserve is about the
// newest eighth of the connections not known to be brokers', so older ones are not picked. A broker is
// recognized only by its requests, so every waiting connection has to be accepted. It is not picked
// during its first second, which gives it time to send one.
func (s *Server) inReserve(now time.Time) *conn {
	conns := slices.DeleteFunc(s.connections(), func(c *conn) bool { return c.priority.Load() == interBroker })
	slices.SortFunc(conns, func(a, b *conn) int { return a.accepted.Compare(b.accepted) })
	for _, c := range conns[max(len(conns)-len(conns)/8-1, 0):] {
		c.mu.Lock()
		leaving := c.mu.hungUp || c.mu.closing
		c.mu.Unlock()
		if !leaving && c.priority.Load() == ordinary && now.Sub(c.accepted) >= time.Second {
			return c
		}
	}
	return nil
}

// idlest returns the evictable connection to close, or nil. It takes the lowest priority in which one
// has been idle for evictAfter, and there the one that has been idle longest. An anonymous connection
// counts as idle since it was accepted. If over a quarter of the connections are anonymous and one of
// them is evictable, it picks only among those, after floodGrace.
func (s *Server) idlest(now time.Time) *conn {
	var oldest [len(evictAfter)]*conn
	var idle [len(evictAfter)]time.Duration
	conns, unknown := s.connections(), 0
	for _, c := range conns {
		rank, since := c.priority.Load(), c.lastActive()
		if rank == anonymous {
			unknown++
			since = c.accepted // requests before authentication do not extend its time
		}
		if d := now.Sub(since); d > idle[rank] && c.evictable(rank) {
			oldest[rank], idle[rank] = c, d
		}
	}
	if unknown > len(conns)/4 && oldest[anonymous] != nil {
		if idle[anonymous] < floodGrace {
			return nil
		}
		return oldest[anonymous]
	}
	for rank, c := range oldest {
		if idle[rank] >= evictAfter[rank] {
			return c
		}
	}
	return nil
}

// evictable reports whether the connection may be closed to free a descriptor. It must not be closing
// already. It must have no request in flight and no large frame arriving, unless it is an anonymous
// connection of a SASL listener.
func (c *conn) evictable(rank priority) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.hungUp || c.mu.closing {
		return false
	}
	return !c.receiving.Load() && c.mu.n == 0 && c.mu.turn == nobody || rank == anonymous && c.info.SASL != nil
}
