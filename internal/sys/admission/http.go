package admission

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
)

// LimitHTTP keeps a server within one HTTP port's share of the descriptors. At
// the limit a new connection evicts an old one instead of waiting, so that idle
// clients cannot block health checks. It must be called before s serves.
func (c *Controller) LimitHTTP(s *http.Server, address string) {
	p := &httpPort{}
	p.meter = c.Meter("http_connections", address, int64(HTTPShare(DescriptorLimit())), func() (used, waiting int64) {
		p.mu.Lock()
		defer p.mu.Unlock()
		return int64(len(p.mu.idle) + len(p.mu.active)), 0
	})
	s.ConnState = p.stateChanged
}

type httpPort struct {
	meter *Meter
	mu    struct {
		sync.Mutex
		// Oldest first. A connection is idle until a request's header is complete.
		idle, active []net.Conn
	}
}

// stateChanged runs in the accept loop for a new connection, so the next one is
// accepted only after the eviction.
func (p *httpPort) stateChanged(nc net.Conn, state http.ConnState) {
	evicted := p.move(nc, state)
	if evicted == nil {
		return
	}
	if secure, ok := evicted.(*tls.Conn); ok {
		evicted = secure.NetConn() // sending close_notify could block
	}
	_ = evicted.Close()
	p.meter.Reached("closing the oldest connection")
}

func (p *httpPort) move(nc net.Conn, state http.ConnState) (evicted net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !remove(&p.mu.idle, nc) && !remove(&p.mu.active, nc) && state != http.StateNew {
		return nil // already evicted
	}
	switch state {
	case http.StateNew, http.StateIdle:
		p.mu.idle = append(p.mu.idle, nc)
	case http.StateActive:
		p.mu.active = append(p.mu.active, nc)
	}
	limit := int(p.meter.limit)
	if len(p.mu.idle)+len(p.mu.active) <= limit {
		return nil
	}
	from := &p.mu.idle
	if len(p.mu.idle) <= limit/4 { // stuck requests must leave room for new connections to send theirs
		from = &p.mu.active
	}
	evicted = (*from)[0]
	remove(from, evicted)
	return evicted
}

func remove(conns *[]net.Conn, nc net.Conn) bool {
	i := slices.Index(*conns, nc)
	if i >= 0 {
		*conns = slices.Delete(*conns, i, i+1)
	}
	return i >= 0
}
