package voters

import (
	"barnabas/internal/config"
	"barnabas/internal/security"
)

// Stores returns what the controller listeners have loaded. A broker-only node has no such
// listener, but may report why it dials the voters with its previous stores.
func (s *Service) Stores() security.Stores {
	k := s.credentials
	if k == nil {
		return nil
	}
	k.current() // a renewed file is otherwise read only by the next connection
	stores := k.servers.Stores()
	q := k.config.Quorum()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.rejected != nil && (q.Protocol == config.SSL || q.Protocol == config.SASLSSL) {
		loaded := stores[q.ListenerName]
		loaded.Rejected = k.mu.rejected.Error()
		stores[q.ListenerName] = loaded
	}
	return stores
}

// Security returns the settings of the controller listeners, or nil if the node has none.
func (s *Service) Security() *security.Manager {
	if s == nil || s.credentials == nil {
		return nil
	}
	return s.credentials.servers
}

// AdmitsPeers reports why a voter with this configuration would reject the other nodes,
// which are taken to have the same credentials.
func (s *Service) AdmitsPeers() error { return s.credentials.admitsPeers() }
