package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	// ErrNoAddress means that the broker is not registered.
	ErrNoAddress = errors.New("broker address is unknown")
	// ErrClosed means that Close was called.
	ErrClosed = errors.New("connection is closed")
	// ErrBadResponse means that a response is too large, truncated or does not match the
	// request.
	ErrBadResponse = errors.New("invalid response")
	// ErrUnsafe means that one side rejected the other's credentials or certificate.
	ErrUnsafe = errors.New("secure connection failed")
	// ErrVersion means that the brokers have no version of the request in common.
	ErrVersion = errors.New("broker does not support this request")
)

const (
	firstPause  = 10 * time.Millisecond // after the first failure; then it doubles
	keptBuffer  = 1 << 20               // a larger buffer is released after shrinkAfter small responses
	shrinkAfter = 16
)

// Options are the arguments of [New].
type Options struct {
	// Address returns the broker's current host:port, or false if it is unknown. It is
	// called for each connection attempt.
	Address func() (string, bool)
	// Cluster and Broker are who must be at that address (invariant 4). An empty
	// Cluster.ID accepts anybody.
	Cluster Cluster
	Broker  int32
	// ClientID names this broker in the request headers.
	ClientID string
	// Negotiate requests the broker's ApiVersions on each connection.
	Negotiate bool
	// Timeout bounds connecting and each response. 0: 30 s.
	Timeout time.Duration
	// MaxResponse bounds a response's size in bytes. 0: 100 MiB, like
	// socket.request.max.bytes.
	MaxResponse int
	// MaxPause bounds the reconnect backoff. 0: 1 s.
	MaxPause time.Duration
	Dialer   Dialer // nil: Plaintext{}
}

// Conn is a connection to one broker for one purpose. It is safe for concurrent use;
// calls are serialized.
type Conn struct {
	o   Options
	sem semaphore.Semaphore // guards the following fields

	nc         net.Conn
	used       bool // nc has delivered a response
	lastID     int32
	unanswered int32 // requests in flight in a Pipeline
	out, in    []byte
	small      int // consecutive responses that used little of in
	versions   *Versions
	failures   int
	notBefore  time.Time

	mu struct {
		sync.Mutex
		closed bool
		nc     net.Conn // the socket, for Close
	}
}

// New returns a Conn, which connects on first use.
func New(o Options) *Conn {
	if o.Timeout <= 0 {
		o.Timeout = 30 * time.Second
	}
	if o.MaxResponse <= 0 {
		o.MaxResponse = 100 << 20
	}
	if o.MaxPause <= 0 {
		o.MaxPause = time.Second
	}
	if o.Dialer == nil {
		o.Dialer = Plaintext{}
	}
	return &Conn{o: o, sem: semaphore.New(1)}
}

// Close closes the connection permanently. A call in progress fails.
func (c *Conn) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.closed = true
	if c.mu.nc != nil {
		c.mu.nc.Close()
	}
}

// Request sends r at its version, without modifying it, and returns the response.
// After an error it is unknown whether the request was executed.
func (c *Conn) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	return c.RequestFor(ctx, func(*Versions) (kmsg.Request, error) { return r, nil })
}

// RequestFor is Request for a request that depends on the broker's versions. build is
// called, possibly twice, with the versions of the connection that will carry the
// request (nil without Options.Negotiate).
func (c *Conn) RequestFor(ctx context.Context, build func(*Versions) (kmsg.Request, error)) (kmsg.Response, error) {
	var response kmsg.Response
	err := c.exchange(ctx, func(versions *Versions) (header wire.Header, appendBody func([]byte) []byte, err error) {
		r, err := build(versions)
		if err != nil {
			return header, nil, err
		}
		response = r.ResponseKind()
		response.SetVersion(r.GetVersion())
		return wire.Header{Key: r.Key(), Version: r.GetVersion(), Flexible: r.IsFlexible()}, r.AppendTo, nil
	}, func(body []byte) error {
		return response.ReadFrom(bytes.Clone(body)) // tagged and byte fields alias it
	})
	if err != nil {
		return nil, err
	}
	return response, nil
}

// Versions connects if necessary and returns the broker's API versions, or nil without
// Options.Negotiate.
func (c *Conn) Versions(ctx context.Context) (*Versions, error) {
	if err := c.sem.Acquire(ctx); err != nil {
		return nil, err
	}
	defer c.sem.Release()

	if err := c.connect(ctx); err != nil {
		return nil, err
	}
	return c.versions, nil
}

// RoundTrip sends a request whose body appendBody writes, and passes the response body
// to read, which must not retain it. An error from read closes the connection.
// appendBody may be called twice.
func (c *Conn) RoundTrip(ctx context.Context, key, version int16, appendBody func([]byte) []byte, read func(body []byte) error) error {
	first, ok := wire.FirstFlexible(key)
	h := wire.Header{Key: key, Version: version, Flexible: ok && version >= first}
	return c.exchange(ctx, func(*Versions) (wire.Header, func([]byte) []byte, error) { return h, appendBody, nil }, read)
}

// RetainResponse keeps the last body from RoundTrip or [Pipeline.Receive] valid: later responses get
// another buffer. It is for a Conn that only the calling goroutine uses, and may be called from read.
func (c *Conn) RetainResponse() {
	c.in = bytes.Clone(c.in) // a pipeline may have read ahead
}

type builder func(*Versions) (wire.Header, func([]byte) []byte, error)

func (c *Conn) exchange(ctx context.Context, build builder, read func([]byte) error) error {
	if err := c.sem.Acquire(ctx); err != nil {
		return err
	}
	defer c.sem.Release()

	for {
		stale := c.nc != nil && c.used
		if err := c.connect(ctx); err != nil {
			return err
		}
		h, appendBody, err := build(c.versions)
		if err != nil {
			return err
		}
		body, err := c.send(ctx, h, appendBody)
		if errors.Is(err, wire.ErrLongString) {
			return err // nothing was sent, so the peer has not failed
		}
		if err == nil {
			if err = read(body); err != nil {
				err = fmt.Errorf("%w: %w", ErrBadResponse, err)
			}
		}
		if err == nil {
			c.used, c.failures = true, 0
			c.trim(len(body))
			return nil
		}
		c.drop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if stale && closedByPeer(err) {
			continue // the peer closed an idle connection, or was restarted
		}
		c.failed()
		return err
	}
}

// closedByPeer reports whether the other side closed a socket or net.Pipe.
func closedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

func (c *Conn) reportFailure() {
	if c.o.Cluster.Failed != nil {
		c.o.Cluster.Failed(c.o.Broker)
	}
}

// failed reports a failure and increases the reconnect backoff.
func (c *Conn) failed() {
	c.reportFailure()
	pause := pacing.Backoff(firstPause, c.o.MaxPause, c.failures)
	c.failures++
	c.notBefore = time.Now().Add(pause - rand.N(pause/4+1))
}

// Eager resets the reconnect backoff, for callers that know the broker is back.
func (c *Conn) Eager() {
	if c.sem.TryTake() { // otherwise a call is in flight
		c.failures, c.notBefore = 0, time.Time{}
		c.sem.Release()
	}
}

// Disconnect makes the next request open a new connection. It waits for a call in flight.
func (c *Conn) Disconnect() {
	c.sem.Take()
	c.drop()
	c.sem.Release()
}

// drop closes the connection.
func (c *Conn) drop() {
	if c.nc == nil {
		return
	}
	c.nc.Close()
	c.mu.Lock()
	c.mu.nc = nil
	c.mu.Unlock()
	c.nc, c.used, c.versions, c.unanswered = nil, false, nil, 0
}

// connect connects, unless already connected, once the backoff has elapsed.
func (c *Conn) connect(ctx context.Context) error {
	c.mu.Lock()
	closed := c.mu.closed
	c.mu.Unlock()
	if closed {
		c.drop()
		return ErrClosed
	}

	if l, ok := c.nc.(expiringConn); ok && time.Now().After(l.renew) || c.unanswered > 0 {
		c.drop()
	}
	if c.nc != nil {
		return nil
	}

	if pause := time.Until(c.notBefore); pause > 0 {
		if !pacing.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
	address, ok := c.o.Address()
	if !ok {
		c.failed()
		return ErrNoAddress
	}

	within, cancel := context.WithTimeout(ctx, c.o.Timeout)
	defer cancel()
	nc, err := c.o.Dialer.Dial(within, address)
	if err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.failed()
		return err
	}

	// Close may have run during the dial. It cannot have seen this socket, so the socket is closed here in that case.
	c.mu.Lock()
	if closed = c.mu.closed; !closed {
		c.mu.nc = nc
	}
	c.mu.Unlock()
	if closed {
		nc.Close()
		return ErrClosed
	}

	c.nc, c.used = nc, false
	if err := c.handshake(ctx, address); err != nil {
		c.drop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.failed()
		return err
	}
	return nil
}

// encode puts the next request into c.out. Its error is wire.ErrLongString.
func (c *Conn) encode(h wire.Header, appendBody func([]byte) []byte) (err error) {
	if len(c.o.ClientID) > wire.MaxString {
		return fmt.Errorf("the client id: %w", wire.ErrLongString)
	}

	c.lastID++
	w := wire.Writer{B: append(c.out[:0], 0, 0, 0, 0)}
	w.Int16(h.Key)
	w.Int16(h.Version)
	w.Int32(c.lastID)
	if h.Key != int16(kmsg.ControlledShutdown) || h.Version > 0 { // which has no client id
		w.String(false, c.o.ClientID)
		w.Tags(h.Flexible)
	}
	if c.out, err = wire.Append(w.B, appendBody); err != nil {
		return fmt.Errorf("the %s request was not sent: %w", kmsg.NameForKey(h.Key), err)
	}
	binary.BigEndian.PutUint32(c.out, uint32(len(c.out)-4))
	return nil
}

// send writes a request and returns the response body, which aliases c.in.
func (c *Conn) send(ctx context.Context, h wire.Header, appendBody func([]byte) []byte) ([]byte, error) {
	if err := c.encode(h, appendBody); err != nil {
		return nil, err
	}

	// Set the deadline first, so that cancellation can override it.
	if err := c.nc.SetDeadline(time.Now().Add(c.o.Timeout)); err != nil {
		return nil, err
	}
	nc := c.nc
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	body, err := c.transfer(h)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if cap(c.out) > keptBuffer {
		c.out = nil
	}
	return body, err
}

func (c *Conn) transfer(h wire.Header) ([]byte, error) {
	if _, err := c.nc.Write(c.out); err != nil {
		return nil, err
	}
	frame, err := c.readFrame()
	if err != nil {
		return nil, err
	}
	return responseBody(frame, h, c.lastID)
}

// responseBody checks a response's header and returns the rest.
func responseBody(frame []byte, h wire.Header, want int32) ([]byte, error) {
	r := wire.NewReader(frame)
	id := r.Int32()
	r.Tags(h.Flexible && h.Key != int16(kmsg.ApiVersions)) // its header has none (KIP-511)
	if r.Err() != nil || id != want {
		return nil, fmt.Errorf("%w: correlation id %d, expected %d", ErrBadResponse, id, want)
	}
	return r.Rest(), nil
}

// readFrame reads one response into c.in, which grows as bytes arrive. No bytes may
// follow it, because only one request is in flight.
func (c *Conn) readFrame() ([]byte, error) {
	if cap(c.in) == 0 {
		c.in = make([]byte, 0, 4096)
	}
	c.in = c.in[:0]

	size := 4
	for len(c.in) < size {
		if len(c.in) == cap(c.in) {
			grown := make([]byte, len(c.in), min(size, 2*cap(c.in)))
			copy(grown, c.in)
			c.in = grown
		}

		n, err := c.nc.Read(c.in[len(c.in):cap(c.in)])
		c.in = c.in[:len(c.in)+n]
		if err != nil && len(c.in) < size {
			if err == io.EOF && len(c.in) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
		if size == 4 && len(c.in) >= 4 {
			if size, err = c.frameSize(c.in); err != nil {
				return nil, err
			}
		}
	}

	if len(c.in) > size {
		return nil, fmt.Errorf("%w: unexpected bytes after the response", ErrBadResponse)
	}
	return c.in[4:], nil
}

// frameSize returns the size, with its length prefix, of the response that b begins with.
func (c *Conn) frameSize(b []byte) (int, error) {
	length := int32(binary.BigEndian.Uint32(b))
	if length < 4 || int(length) > c.o.MaxResponse {
		return 0, fmt.Errorf("%w: size of %d bytes is outside the limit of %d", ErrBadResponse, length, c.o.MaxResponse)
	}
	return 4 + int(length), nil
}

// trim releases a large buffer once it is no longer needed.
func (c *Conn) trim(size int) {
	if cap(c.in) <= keptBuffer || size > cap(c.in)/4 {
		c.small = 0
		return
	}
	if c.small++; c.small >= shrinkAfter {
		c.in, c.small = nil, 0
	}
}
