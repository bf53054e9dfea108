package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/zk/jute"
)

// SASLSession is the client side of one SASL exchange.
type SASLSession interface {
	// Challenge responds to a token from the server. A response that comes with
	// done is still sent.
	Challenge(token []byte) (done bool, response []byte, err error)
}

// SASL starts an exchange and returns its first token. host is the server's name
// in the connect string, and addr the address that is being dialed.
type SASL func(ctx context.Context, host, addr string) (SASLSession, []byte, error)

// saslError is a failed authentication, as opposed to a failed connection.
type saslError struct{ cause error }

func (e saslError) Error() string {
	return "SASL authentication to ZooKeeper failed: " + e.cause.Error()
}
func (e saslError) Unwrap() error { return jute.ErrAuthFailed }

// startSASL runs before the dial, because Kerberos may have to wait for its KDC.
func (c *Client) startSASL(host, addr string) (SASLSession, []byte, error) {
	if c.options.SASL == nil {
		return nil, nil, nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.attemptTimeout())
	defer cancel()
	session, token, err := c.options.SASL(ctx, host, addr)
	if err != nil && ctx.Err() == nil {
		err = c.saslFailed(saslError{err})
	}
	return session, token, err
}

// authenticate runs the exchange before any other request of the connection.
func (c *Client) authenticate(in *reader, session SASLSession, token []byte) error {
	for xid, done := int32(1), false; !done || len(token) > 0; xid++ {
		challenge, err := c.saslRoundTrip(in, xid, token)
		if err != nil {
			return c.saslFailed(err)
		}
		if done {
			break
		}
		if xid == 1 && challenge == nil {
			if c.options.RequireSASL {
				return c.saslFailed(saslError{errors.New("the server has no SASL configuration")})
			}
			c.options.Logger.Warn("ZooKeeper server has no SASL configuration; continuing unauthenticated")
			break
		}
		if done, token, err = session.Challenge(challenge); err != nil {
			return c.saslFailed(saslError{err})
		}
	}
	c.dial.authenticated, c.dial.rejectedSince = true, time.Time{}
	return nil
}

func (c *Client) saslRoundTrip(in *reader, xid int32, token []byte) ([]byte, error) {
	var e jute.Encoder
	start := e.BeginFrame()
	(&jute.RequestHeader{Xid: xid, Op: jute.OpSASL}).Encode(&e)
	(&jute.SASLToken{Token: append([]byte{}, token...)}).Encode(&e) // never null
	e.EndFrame(start)
	if _, err := in.nc.Write(e.B); err != nil {
		return nil, err
	}
	frame, err := in.frame(c.options.MaxFrame)
	if err != nil { // also how ZooKeeper before 3.6 rejects credentials
		return nil, fmt.Errorf("connection lost during SASL authentication (check the JAAS credentials): %w", err)
	}
	var header jute.ReplyHeader
	var response jute.SASLToken
	switch err := jute.Unmarshal(frame, &header, &response); {
	case header.Err == jute.ErrUnimplemented:
		return nil, saslError{errors.New("the server does not support SASL")}
	case header.Err != jute.OK:
		return nil, saslError{errors.New("the server rejected the credentials")}
	case err != nil || header.Xid != xid:
		return nil, fmt.Errorf("%w: malformed SASL response", errProtocol)
	}
	return response.Token, nil
}

// saslFailed decides what a failed exchange means. Credentials that never worked
// end the client. Later failures are retried, but each attempt keeps the session
// alive, so the session is abandoned after its timeout: its ephemeral nodes must
// not outlive the owner's access.
func (c *Client) saslFailed(err error) error {
	switch {
	case !c.dial.authenticated && errors.Is(err, jute.ErrAuthFailed):
		c.endSession(authFailed, jute.StateAuthFailed, err)
		return errEnded
	case c.dial.rejectedSince.IsZero():
		c.dial.rejectedSince = time.Now()
	case c.SessionID() != 0 && time.Since(c.dial.rejectedSince) > c.SessionTimeout():
		c.endSession(expired, jute.StateExpired, jute.ErrSessionExpired)
		return errEnded
	}
	return err
}
