package server

import "time"

// removalGrace lets the response to the request that removed a listener reach a
// client that is connected through it.
const removalGrace = time.Second

// AddListener starts accepting on another socket, which then belongs to the
// server. Its name must not be in use, and Start must have been called.
func (s *Server) AddListener(l Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closing {
		l.Close()
		return
	}
	s.registerLocked(&l)
	s.startAccepting(&l)
}

// RemoveListener closes a listener's socket now, and its connections shortly
// after.
func (s *Server) RemoveListener(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeLocked(name)
}

func (s *Server) registerLocked(l *Listener) {
	l.removed = make(chan struct{})
	s.mu.listeners[l.Name] = l
}

func (s *Server) removeLocked(name string) {
	if l := s.mu.listeners[name]; l != nil {
		delete(s.mu.listeners, name)
		close(l.removed)
		l.Close()
	}
}

func (s *Server) removeAllListeners() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.mu.listeners {
		s.removeLocked(name)
	}
}

// startAccepting runs the listener's goroutine. It alone adds connections to the
// listener, so it misses none when it closes them.
func (s *Server) startAccepting(l *Listener) {
	useRenoOnLoopback(l.Listener)
	s.accepts.Go(func() {
		s.accept(l)
		<-l.removed
		select {
		case <-s.stop: // Close drains all connections
		case <-time.After(removalGrace):
			for _, c := range s.connectionsOf(l) {
				c.hangUp()
			}
		}
	})
}

func (s *Server) connectionsOf(l *Listener) (conns []*conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if c.listener == l {
			conns = append(conns, c)
		}
	}
	return conns
}
