package security

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
)

// passwordExchange is an exchange in which the client names a user.
type passwordExchange interface {
	// existingPrincipal returns whom the client claimed to be when a token was rejected, or "" if
	// there is no such user. The name may then be a password that was typed into the wrong field.
	existingPrincipal(token []byte) string
}

func (x plainExchange) existingPrincipal(token []byte) string {
	parts := bytes.SplitN(token, []byte{0}, 3)
	if len(parts) < 3 {
		return ""
	}
	user := string(parts[1])
	if _, exists := x.passwords[user]; !exists {
		return ""
	}
	return userPrefix + user
}

func (x *scramExchange) existingPrincipal([]byte) string {
	if x.id == nil {
		return ""
	}
	user := strings.TrimPrefix(x.id.principal, userPrefix)
	hasCredential := func(m *SCRAM) bool { return x.credentials.find(m, user) != nil }
	if x.found == nil && !slices.ContainsFunc(SCRAMs, hasCredential) {
		return ""
	}
	return x.id.principal
}

// loginFailure is why a session failed, in words that quote nothing from the client.
type loginFailure struct{ principal, reason string }

// noteRejected remembers that the exchange has rejected a token.
func (s *Session) noteRejected(token []byte) {
	s.failure.reason = "invalid credentials for " + s.mechanism.name
	if x, ok := s.exchange.(passwordExchange); ok {
		s.failure.principal = x.existingPrincipal(token)
		if s.failure.principal == "" {
			s.failure.reason = "unknown user for " + s.mechanism.name
		}
	}
}

// Failure returns why the login of a connection that ended with err has failed, or "". The
// principal is set only if it exists.
func (s *Session) Failure(err error) (principal, reason string) {
	switch {
	case s.Failed() || s.rejection != nil:
		return s.failure.principal, cmp.Or(s.failure.reason, "the SASL exchange was rejected")
	case errors.Is(err, ErrUnauthenticated):
		return "", "a request without SASL"
	}
	return "", ""
}
