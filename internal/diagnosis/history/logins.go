package history

import (
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/service/clients"
)

const (
	// maxLoginSources bounds the pairs of user and address that are counted apart, since anybody can fail to log in.
	maxLoginSources = 100
	// loginQuiet is the pause that ends a series of failures.
	loginQuiet = 10 * time.Minute
)

// LoginFailed counts a failed login. The identity has a principal only if that user exists, and the reason quotes
// nothing that the client sent, so a password that was typed as a name is never stored. Nor is the client id.
func (s *Service) LoginFailed(id clients.Identity, reason string) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	key := episodeKey{eventreq.FailedLogins, problem.Cluster(), id.Address + " " + id.Principal}
	if s.mu.episodes[key] == nil && s.mu.lasting[key.kind] >= maxLoginSources {
		key.detail, id = "", clients.Identity{}
	}
	s.touchLocked(key, s.scaled(loginQuiet), func(e *episode) bool {
		e.User, e.Address, e.Text = id.Principal, id.Address, reason
		e.Count++
		return true
	})
}
