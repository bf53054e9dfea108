package security

import (
	"bytes"
	"fmt"
	"slices"

	"barnabas/internal/config"
)

var errRevoked = fmt.Errorf("%w: revoked during the login", errInvalidCredentials)

// revocation is the latest one of a user.
type revocation struct {
	number uint64        // among all that this process has applied
	kept   []*credential // the user's credentials at that time
}

// Revoke marks as [Session.Revoked] the logins begun so far that used another password than the
// user's present one, or a deleted token that the user owned or requested. The caller then closes
// their connections.
func (c *Credentials) Revoke(user string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.revocations++
	c.mu.revoked[userPrefix+user] = revocation{number: c.mu.revocations, kept: c.mu.users[user]}
}

func (c *Credentials) revocationCount() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.revocations
}

func (c *Credentials) lastRevocation(principal string) revocation {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mu.revoked[principal]
}

// passwordRevoked returns identity.revoked for a login that began after so many revocations.
func (c *Credentials) passwordRevoked(principal string, used *credential, began uint64) func() bool {
	// A change of the user's quotas parses the credentials again, so their addresses say nothing.
	isUsed := func(kept *credential) bool { return kept != nil && bytes.Equal(kept.storedKey, used.storedKey) }
	return func() bool {
		last := c.lastRevocation(principal)
		return last.number > began && !slices.ContainsFunc(last.kept, isUsed)
	}
}

// tokenRevoked is passwordRevoked for a delegation token.
func (c *Credentials) tokenRevoked(tokens *Tokens, used *Token, began uint64) func() bool {
	return func() bool {
		last := max(c.lastRevocation(used.Owner).number, c.lastRevocation(used.Requester).number)
		return last > began && tokens.find(used.ID) == nil
	}
}

// Revoked reports whether the password or token of the session has been revoked. Any goroutine may
// call it, also on the nil session of a listener without SASL.
func (s *Session) Revoked() bool {
	if s == nil {
		return false
	}
	id := s.identity.Load()
	return id != nil && id.revoked != nil && id.revoked()
}

// LogsInAs reports whether this broker connects to the others with the SCRAM password of a user.
func (m *Manager) LogsInAs(c *config.Broker, user string) bool {
	if loginModule(c.String("sasl.mechanism.inter.broker.protocol")) != scramModule {
		return false
	}
	for _, l := range *m.listeners.Load() {
		if s := l.sasl.Load(); s != nil && s.principal == userPrefix+user {
			return true
		}
	}
	return false
}
