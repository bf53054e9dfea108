package peer

import (
	"context"
	"fmt"
	"net"
	"time"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

const (
	maxToken  = 512 << 10 // bounds a response during authentication
	maxTokens = 16        // no mechanism needs as many
)

// SASL wraps a Dialer and authenticates with SaslHandshake v1 and SaslAuthenticate v1,
// which every broker since 2.2 supports.
type SASL struct {
	Dialer    Dialer
	Mechanism sasl.Mechanism
	ClientID  string
	Timeout   time.Duration // per response; 0: 30 s
	// Negotiate spends a round trip on ApiVersions, and so also reaches the brokers from 1.0 to 2.1,
	// which serve only SaslAuthenticate v0.
	Negotiate bool
}

// Dial connects to host:port and authenticates.
func (s SASL) Dial(ctx context.Context, address string) (net.Conn, error) {
	nc, err := s.Dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	lifetime, err := s.authenticate(ctx, nc, address)
	if err == nil {
		err = nc.SetDeadline(time.Time{}) // the quorum's streams would inherit that of the last request
	}
	if err != nil {
		nc.Close()
		return nil, fmt.Errorf("%w: authenticating to %s with %s: %w", ErrUnsafe, address, s.Mechanism.Name(), err)
	}
	if lifetime == 0 {
		return nc, nil
	}
	// Renew early, as Java's clients do.
	return expiringConn{nc, time.Now().Add(lifetime - lifetime/8)}, nil
}

// expiringConn is a connection that must be replaced before its SASL session expires.
type expiringConn struct {
	net.Conn
	renew time.Time
}

func (s SASL) authenticate(ctx context.Context, nc net.Conn, address string) (lifetime time.Duration, err error) {
	c := New(Options{ClientID: s.ClientID, Timeout: s.Timeout, MaxResponse: maxToken})
	c.nc = nc
	version, err := s.authenticateVersion(ctx, c)
	if err != nil {
		return 0, err
	}

	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, s.Mechanism.Name()
	resp := hello.ResponseKind().(*kmsg.SASLHandshakeResponse)
	if err := c.once(ctx, hello, resp); err != nil {
		return 0, err
	}
	if code := wire.Code(resp.ErrorCode); code != wire.None {
		return 0, fmt.Errorf("%w; enabled mechanisms: %v", code, resp.SupportedMechanisms)
	}

	session, token, err := s.Mechanism.Authenticate(ctx, address)
	if err != nil {
		return 0, err
	}
	done := false // GSSAPI is done before its last token is sent
	for range maxTokens {
		r := kmsg.NewPtrSASLAuthenticateRequest()
		r.Version, r.SASLAuthBytes = version, token
		resp := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		if err := c.once(ctx, r, resp); err != nil {
			return 0, err
		}
		if code := wire.Code(resp.ErrorCode); code != wire.None {
			return 0, s.rejected(address, code, resp.ErrorMessage)
		}

		if token = nil; !done {
			if done, token, err = session.Challenge(resp.SASLAuthBytes); err != nil {
				return 0, err
			}
		}
		if done && len(token) == 0 {
			return time.Duration(max(resp.SessionLifetimeMillis, 0)) * time.Millisecond, nil
		}
	}
	return 0, fmt.Errorf("%w: too many SASL round trips", ErrBadResponse)
}

// rejected returns the error for a rejected login. It also tells a mechanism that keeps a credential
// for each address, such as a Kerberos ticket, so that the next attempt has a new one.
func (s SASL) rejected(address string, code wire.Code, message *string) error {
	var err error = code
	if message != nil {
		err = fmt.Errorf("%w: %s", code, *message)
	}

	if m, ok := s.Mechanism.(interface{ Rejected(string, error) }); ok {
		m.Rejected(address, err)
	}
	return err
}

// authenticateVersion chooses the version of SaslAuthenticate. Version 1 adds the session's lifetime.
func (s SASL) authenticateVersion(ctx context.Context, c *Conn) (int16, error) {
	const newest = 1
	if !s.Negotiate {
		return newest, nil
	}
	versions, _, err := c.negotiate(ctx, []int16{0}) // every broker serves version 0
	if err != nil {
		return 0, err
	}
	return versions.Best(int16(kmsg.SASLAuthenticate), newest)
}

// once sends a request on a connection that is still being set up.
func (c *Conn) once(ctx context.Context, r kmsg.Request, resp kmsg.Response) error {
	body, err := c.send(ctx, wire.Header{Key: r.Key(), Version: r.GetVersion(), Flexible: r.IsFlexible()}, r.AppendTo)
	if err != nil {
		return err
	}
	resp.SetVersion(r.GetVersion())
	if err := resp.ReadFrom(body); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrBadResponse, kmsg.NameForKey(r.Key()), err)
	}
	return nil
}
