package keeper

import "time"

// Usage describes a server for metrics. The srst command resets its counters.
type Usage struct {
	Znodes, Ephemerals, Watches int
	Sessions, Connections       int
	Outstanding                 int // requests without a response
	DataBytes                   int64
	Requests, ExpiredSessions   int64
	RequestTime                 time.Duration // of all Requests
}

// Usage returns the current values.
func (s *Server) Usage() Usage {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.mu.core
	u := Usage{Znodes: c.nodeCount(), Sessions: len(c.sessions), Connections: len(c.clients), Outstanding: c.outstanding(),
		DataBytes: c.tree.bytes, Requests: c.stats.replies, ExpiredSessions: c.stats.expired, RequestTime: c.stats.sumTime}
	for kind := range watchKinds {
		u.Watches += c.watches[kind].total
	}
	for _, paths := range c.tree.ephemerals {
		u.Ephemerals += len(paths)
	}
	return u
}
