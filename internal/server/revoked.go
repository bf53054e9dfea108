package server

import "sync"

// CloseRevoked closes the connections whose password or token has been revoked, and returns their
// number. Later requests therefore need no check of their own, but those already read from the socket
// may still be handled.
func (s *Server) CloseRevoked() (closed int) {
	// Closing a TLS connection waits for seconds if its client does not read, which must not delay the others.
	var closing sync.WaitGroup
	for _, c := range s.connections() {
		c.mu.Lock()
		leaving := c.mu.hungUp
		c.mu.Unlock()
		if !leaving && c.info.SASL.Revoked() {
			closing.Go(c.hangUp)
			closed++
		}
	}
	closing.Wait()
	return closed
}
