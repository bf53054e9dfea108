package voters

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	maxFrame = 64 << 10 // of a request; a Kerberos ticket is the largest
	// handshakeTimeout bounds TLS and SASL together, idleTimeout the wait for a request.
	handshakeTimeout = 30 * time.Second
	idleTimeout      = 10 * time.Minute
)

// served are the Kafka APIs of the controller listener.
var served = []kmsg.ApiVersionsResponseApiKey{
	{ApiKey: int16(kmsg.SASLHandshake), MaxVersion: 1},
	{ApiKey: int16(kmsg.ApiVersions), MaxVersion: 4},
	{ApiKey: int16(kmsg.SASLAuthenticate), MaxVersion: 2},
	{ApiKey: int16(kmsg.DescribeQuorum), MaxVersion: 2},
	{ApiKey: int16(kmsg.DescribeCluster), MaxVersion: 1},
	{ApiKey: int16(kmsg.AddRaftVoter)},
	{ApiKey: int16(kmsg.RemoveRaftVoter)},
}

// conn is a connection of the controller listener. It belongs to its goroutine.
type conn struct {
	net.Conn // with TLS, if the listener has it
	s        *Service
	tracked  *trackedConn
	listener string
	sasl     *security.Session // nil without SASL
	subject  string            // the principal of the client certificate
}

// serveConn serves a connection until it ends or belongs to package quorum. The
// error is why the client was rejected.
func serveConn(s *Service, tracked *trackedConn, listener string) error {
	settings := s.credentials.listener(listener)
	c := &conn{Conn: tracked, s: s, tracked: tracked, listener: listener, sasl: settings.Session()}
	handedOver, err := c.serve(settings)
	if !handedOver {
		tracked.Close()
	}
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) { // port probes too
		return nil
	}
	return err
}

func (c *conn) serve(settings *security.Listener) (handedOver bool, err error) {
	_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // if that fails, so does the next read
	if settings.TLS() != nil {
		secure := tls.Server(c.Conn, settings.TLS())
		if err := secure.Handshake(); err != nil {
			return false, fmt.Errorf("TLS handshake: %w", err)
		}
		if c.subject, err = settings.CertificatePrincipal(secure.ConnectionState()); err != nil {
			return false, err
		}
		c.Conn = secure
	}

	for {
		if c.sasl == nil || c.sasl.Authenticated() {
			_ = c.SetDeadline(time.Now().Add(idleTimeout))
		}
		frame, err := readFrame(c)
		if err != nil {
			return false, err
		}

		r := wire.NewReader(frame)
		h := wire.ReadHeader(&r)
		if r.Err() != nil {
			return false, fmt.Errorf("request header: %w", r.Err())
		}

		if h.Key == streamKey {
			return c.serveStream(h, r.Rest())
		}
		if err := c.serveRequest(h, r.Rest()); err != nil {
			return false, err
		}
	}
}

// readFrame reads no byte beyond the frame, since a stream may follow it.
func readFrame(r io.Reader) ([]byte, error) {
	var prefix [4]byte
	if _, err := io.ReadFull(r, prefix[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(prefix[:])
	if prefix[0] == 0x15 || prefix[0] == 0x16 {
		return nil, errors.New("one side uses TLS and the other does not; compare listener.security.protocol.map of both")
	} else if size > maxFrame {
		return nil, fmt.Errorf("a frame of %d bytes exceeds the limit of %d", size, maxFrame)
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func (c *conn) respond(h wire.Header, r kmsg.Response) error {
	frame, err := wire.AppendResponse(responseStart(h), r)
	if err != nil {
		return err
	}
	return c.writeFrame(frame)
}

// responseStart returns a response's header, after room for the length that writeFrame sets.
func responseStart(h wire.Header) []byte { return wire.AppendResponseHeader(make([]byte, 4, 256), h) }

func (c *conn) writeFrame(frame []byte) error {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	_, err := c.Write(frame)
	return err
}

func (c *conn) admit(key int16) error {
	if c.sasl == nil {
		return nil
	}
	return c.sasl.Admit(key, time.Now())
}

func (c *conn) principal() string {
	if c.sasl != nil {
		return c.sasl.Principal()
	}
	return cmp.Or(c.subject, security.Anonymous)
}

func (c *conn) authorize() error { return c.s.credentials.authorize(c.principal()) }

func (c *conn) serveRequest(h wire.Header, body []byte) error {
	if err := c.admit(h.Key); err != nil {
		return err
	}
	if h.Key == int16(kmsg.ApiVersions) {
		return c.respond(h, c.apiVersions(h))
	}
	in, err := decode(h, body)
	if err != nil {
		return err
	}
	var out kmsg.Response
	var failure error // closes the connection after the response
	switch in := in.(type) {
	case *kmsg.SASLHandshakeRequest:
		out, failure = c.handshake(in)
	case *kmsg.SASLAuthenticateRequest:
		out, failure = c.authenticate(in)
	default:
		if err := c.authorize(); err != nil {
			out = Reject(in, wire.ClusterAuthorizationFailed, err.Error())
		} else {
			out = c.s.Respond(c.s.ctx, in)
		}
		c.record(h, in, out)
	}
	out.SetVersion(h.Version)
	return cmp.Or(failure, c.respond(h, out))
}

func decode(h wire.Header, body []byte) (kmsg.Request, error) {
	if !slices.ContainsFunc(served, func(a kmsg.ApiVersionsResponseApiKey) bool {
		return a.ApiKey == h.Key && h.Version >= 0 && h.Version <= a.MaxVersion
	}) {
		return nil, fmt.Errorf("%s v%d is not served on the controller listener: clients use a broker's listener, and Apache Kafka's KRaft nodes cannot join this quorum",
			kmsg.NameForKey(h.Key), h.Version)
	}
	in := kmsg.RequestForKey(h.Key)
	in.SetVersion(h.Version)
	body, _, err := wire.Inspect(in, body)
	if err == nil {
		err = in.ReadFrom(body)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kmsg.NameForKey(h.Key), err)
	}
	return in, nil
}

func (c *conn) apiVersions(h wire.Header) kmsg.Response {
	r := kmsg.NewPtrApiVersionsResponse()
	r.Version, r.ApiKeys = h.Version, served
	if h.Version < 0 || h.Version > 4 { // the client retries with a listed version (KIP-511)
		r.Version, r.ErrorCode = 0, int16(wire.UnsupportedVersion)
	} else if c.sasl != nil {
		c.sasl.VersionsAsked()
	}
	return r
}

func (c *conn) handshake(in *kmsg.SASLHandshakeRequest) (kmsg.Response, error) {
	switch {
	case c.sasl == nil:
		return &kmsg.SASLHandshakeResponse{ErrorCode: int16(wire.IllegalSASLState)}, errors.New("the client uses SASL, but this listener does not")
	case in.Version == 0:
		return &kmsg.SASLHandshakeResponse{ErrorCode: int16(wire.UnsupportedVersion)}, errors.New("the controller listener needs SaslHandshake v1")
	}
	code, mechanisms, err := c.sasl.Handshake(in.Version, in.Mechanism, time.Now())
	return &kmsg.SASLHandshakeResponse{ErrorCode: int16(code), SupportedMechanisms: mechanisms}, err
}

func (c *conn) authenticate(in *kmsg.SASLAuthenticateRequest) (kmsg.Response, error) {
	out := &kmsg.SASLAuthenticateResponse{ErrorCode: int16(wire.IllegalSASLState), SASLAuthBytes: []byte{}}
	if c.sasl == nil {
		return out, errors.New("the client uses SASL, but this listener does not")
	}
	a, err := c.sasl.Authenticate(in.SASLAuthBytes, time.Now())
	if err != nil {
		return out, err
	}
	if a.Reason != nil { // slows down password guessing
		pause, cancel := context.WithTimeout(c.s.ctx, c.s.o.Config.Duration("connection.failed.authentication.delay.ms"))
		<-pause.Done()
		cancel()
	}
	out.ErrorCode, out.ErrorMessage, out.SessionLifetimeMillis = int16(a.Code), &a.Message, a.Lifetime.Milliseconds()
	out.SASLAuthBytes = append(out.SASLAuthBytes, a.Token...)
	return out, a.Reason
}
