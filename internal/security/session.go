package security

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Anonymous is the principal of a connection without authentication.
const Anonymous = userPrefix + "ANONYMOUS"

const userPrefix = "User:"

// betweenReauthentications must pass before a client may authenticate again
// (KafkaChannel.MIN_REAUTH_INTERVAL_ONE_SECOND_NANOS).
const betweenReauthentications = time.Second

// maxLifetime keeps the nanosecond arithmetic of clients from overflowing.
const maxLifetime = 10 * 365 * 24 * time.Hour

var (
	// ErrUnauthenticated reports a request that is not allowed before authentication.
	ErrUnauthenticated = errors.New("request before SASL authentication")
	// ErrExpired reports a session that has outlived connections.max.reauth.ms or its
	// token.
	ErrExpired = errors.New("SASL session has expired without re-authentication (connections.max.reauth.ms or token expiry)")
	// ErrOtherMechanism reports a re-authentication with a different mechanism.
	ErrOtherMechanism = errors.New("SASL mechanism differs from that of the first authentication")
)

// state is the progress of a session (SaslServerAuthenticator.SaslState).
type state int8

const (
	initial        state = iota // expects SaslHandshake or ApiVersions
	versionsKnown               // after ApiVersions: expects SaslHandshake
	tokens                      // after SaslHandshake: the mechanism's tokens
	wrongMechanism              // a re-authentication named another mechanism: the next token is rejected
	complete
	failed
)

// Session is the authentication of one connection of a SASL listener.
type Session struct {
	listener  *Listener
	state     state
	raw       bool // tokens come without a Kafka header (SaslHandshake v0)
	mechanism *mechanism
	exchange  exchange
	identity  atomic.Pointer[identity] // nil until the first authentication
	rejection error                    // a failure that the client has yet to acknowledge
	failure   loginFailure
	ends      time.Time
	began     time.Time // of the last authentication after the first

	credentialEnds time.Time // identity.expires, by the same clock as ends
}

// Response is the result of one authentication step.
type Response struct {
	Code     wire.Code
	Message  string
	Token    []byte        // nil: the mechanism has nothing to send
	Lifetime time.Duration // of the session; 0 if unlimited or not authenticated yet
	Reason   error         // if not nil, why the connection closes after this response
}

// Authenticated reports whether all requests are allowed.
func (s *Session) Authenticated() bool { return s.state == complete }

// Failed reports whether authentication has failed. No further request is read.
func (s *Session) Failed() bool { return s.state == failed }

// Raw reports whether the next frame is a bare token.
func (s *Session) Raw() bool { return s.raw && s.Exchanging() }

// MaxReceive returns the maximum frame size before authentication.
func (s *Session) MaxReceive() int { return s.listener.sasl.Load().maxReceive }

// Principal returns the authenticated principal. Unlike the other methods, it
// may be called from any goroutine.
func (s *Session) Principal() string {
	if id := s.identity.Load(); id != nil {
		return id.principal
	}
	return Anonymous
}

// User returns who has logged in, by the latest authentication. Any goroutine may call it.
func (s *Session) User() User {
	if id := s.identity.Load(); id != nil {
		return User{Principal: id.principal, Groups: id.groups, Name: id.name}
	}
	return User{Principal: Anonymous}
}

// Delegated reports whether the client authenticated with a delegation token.
func (s *Session) Delegated() bool {
	id := s.identity.Load()
	return id != nil && id.delegated
}

// Rejection returns why the client's credentials were rejected, if it has been
// sent a challenge that says so. Many clients disconnect at that point.
func (s *Session) Rejection() error { return s.rejection }

// StartBareGSSAPI reports whether a frame that starts like this key is a GSSAPI
// token without a SaslHandshake before it, as Kafka 0.9 and sarama send.
func (s *Session) StartBareGSSAPI(key int16) bool {
	if key>>8 != 0x60 || s.state > versionsKnown || !slices.Contains(s.listener.sasl.Load().names, gssapiName) {
		return false
	}
	_, _, err := s.Handshake(0, gssapiName, time.Time{})
	return err == nil
}

// Admit checks whether a request with this key is allowed now. An error closes the
// connection without a response.
func (s *Session) Admit(key int16, now time.Time) error {
	handshake, versions := key == int16(kmsg.SASLHandshake), key == int16(kmsg.ApiVersions)
	ok := false
	switch s.state {
	case complete:
		if s.expired(now) && !(handshake && s.mayReauthenticate(now)) {
			return ErrExpired
		}
		return nil
	case initial:
		ok = handshake || versions
	case versionsKnown:
		ok = handshake
	case tokens, wrongMechanism:
		ok = key == int16(kmsg.SASLAuthenticate) || handshake || versions // the latter two get an error response
	}
	if ok {
		return nil
	}
	if s.state != failed {
		s.outcomes().failed.Add(1)
	}
	return fmt.Errorf("%w: %s; is the client's security.protocol SASL_PLAINTEXT or SASL_SSL, as the listener's?", ErrUnauthenticated, kmsg.NameForKey(key))
}

// expired reports whether an authenticated session has outlived its lifetime, or a delegation
// token that has been deleted or given an earlier expiry since the login.
func (s *Session) expired(now time.Time) bool {
	if s.ends.IsZero() {
		return false
	}
	if now.After(s.ends) {
		return true
	}

	id := s.identity.Load()
	if id.shortened == nil {
		return false
	}
	by, exists := id.shortened()
	return !exists || by > 0 && now.After(s.credentialEnds.Add(-by))
}

func (s *Session) mayReauthenticate(now time.Time) bool {
	return !s.ends.IsZero() && (s.began.IsZero() || now.Sub(s.began) >= betweenReauthentications)
}

// VersionsAsked records a successful ApiVersions request.
func (s *Session) VersionsAsked() {
	if s.state == initial {
		s.state = versionsKnown
	}
}

// Exchanging reports whether the token exchange is in progress.
func (s *Session) Exchanging() bool { return s.state == tokens || s.state == wrongMechanism }

// Unexpected fails a session that received another request during the token exchange.
// The client gets ILLEGAL_SASL_STATE.
func (s *Session) Unexpected(key int16) error {
	s.fail()
	return fmt.Errorf("unexpected Kafka request of type %s during SASL authentication", kmsg.NameForKey(key))
}

// Handshake selects the client's mechanism and returns the error code and mechanisms
// for the response. With an error, the connection closes after the response.
func (s *Session) Handshake(version int16, name string, now time.Time) (wire.Code, []string, error) {
	switch s.state {
	case complete:
		if !s.mayReauthenticate(now) {
			return wire.IllegalSASLState, nil, nil
		}
		s.began = now
	case tokens, wrongMechanism:
		return wire.IllegalSASLState, nil, s.Unexpected(int16(kmsg.SASLHandshake))
	}
	settings := s.listener.sasl.Load()
	for _, m := range settings.mechanisms {
		if m.name != name {
			continue
		}
		s.raw, s.state = version == 0, tokens
		if s.identity.Load() != nil && m.name != s.mechanism.name {
			s.state = wrongMechanism
		} else {
			s.mechanism, s.exchange = m, m.start()
		}
		return wire.None, settings.names, nil
	}
	s.fail()
	s.failure.reason = "the SASL mechanism is not enabled"
	return wire.UnsupportedSASLMechanism, settings.names, fmt.Errorf("SASL mechanism %.100q is not in sasl.enabled.mechanisms", name)
}

// Authenticate takes the client's next token. With an error, the connection closes
// without a response.
func (s *Session) Authenticate(token []byte, now time.Time) (Response, error) {
	return s.AuthenticateAt(token, now, now)
}

// AuthenticateAt is Authenticate on a broker whose clock may be wrong. Credentials expire by
// clusterTime, and the session's lifetime counts from now.
func (s *Session) AuthenticateAt(token []byte, now, clusterTime time.Time) (Response, error) {
	switch s.state {
	case tokens:
	case wrongMechanism:
		s.fail()
		return Response{}, fmt.Errorf("%w, %s", ErrOtherMechanism, s.mechanism.name)
	default:
		return Response{}, s.Unexpected(int16(kmsg.SASLAuthenticate))
	}
	if s.rejection != nil {
		return s.reject(s.rejection), nil
	}

	response, id, err := s.exchange.next(token, clusterTime)
	if err != nil {
		s.noteRejected(token)
	}
	switch old := s.identity.Load(); {
	case err != nil && response == nil:
		return s.reject(err), nil
	case err != nil || id == nil:
		if s.rejection = err; err != nil {
			s.outcomes().failed.Add(1)
		}
		return Response{Token: response}, nil
	case id.principal == NodePrincipal:
		return s.reject(errNodePrincipal), nil
	case old != nil && old.principal != id.principal:
		return s.reject(publicError("Cannot change principals during re-authentication from " +
			strings.Replace(old.principal, ":", ".", 1) + ": " + strings.Replace(id.principal, ":", ".", 1))), nil
	}

	// A session lasts no longer than its credentials. It gets at least a millisecond, because zero means no limit.
	lifetime := max(s.mechanism.lifetime, 0)
	left := id.expires.Sub(clusterTime)
	if !id.expires.IsZero() && (lifetime == 0 || left < lifetime) {
		lifetime = min(max(left, time.Millisecond), maxLifetime)
	}

	outcomes := s.outcomes()
	// In this order, a concurrent revocation either finds the identity or is seen here.
	previous := s.identity.Swap(id)
	if s.Revoked() {
		s.identity.Store(previous)
		s.failure = loginFailure{id.principal, "the credentials are revoked"}
		return s.reject(errRevoked), nil
	}

	outcomes.successful.Add(1)
	s.exchange, s.state, s.ends = nil, complete, time.Time{}
	if lifetime > 0 {
		s.ends = now.Add(lifetime)
		s.credentialEnds = now.Add(left)
	}
	return Response{Token: response, Lifetime: lifetime}, nil
}

// reject ends the session. The client learns the cause only if it is public.
func (s *Session) reject(err error) Response {
	s.fail()
	s.exchange, s.rejection = nil, nil
	during := "authentication"
	if s.identity.Load() != nil {
		during = "re-authentication"
	}
	var told publicError
	if !errors.As(err, &told) {
		told = publicError("Authentication failed during " + during + " due to invalid credentials with SASL mechanism " + s.mechanism.name)
	}
	return Response{Code: wire.SASLAuthenticationFailed, Message: string(told), Reason: fmt.Errorf("%s failed: %w", during, err)}
}
