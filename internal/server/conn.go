package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/poll"
	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Reading a connection pauses at maxInFlight requests, or maxInFlightBytes of frames
	// and responses.
	maxInFlight      = 64
	maxInFlightBytes = 4 << 20
)

var (
	errUnsupported = errors.New("unsupported API key or version")
	errDone        = errors.New("connection closed")
	errShutdown    = errors.New("server is shutting down")
)

// conn is one connection.
type conn struct {
	s         *Server
	listener  *Listener
	nc        net.Conn // closed while parked; replaced under mu on unparking
	info      api.Conn
	out       sender
	in        frameReader
	clientID  string                   // of the last request; most clients never change it
	active    atomic.Int64             // the time of the last request, as a duration since accepted
	software  atomic.Pointer[Software] // nil until the client has named it
	parkState parkState
	attached  attachment

	lastProduce time.Time // when that request last came; owned by the reading goroutine

	accepted  time.Time
	priority  atomic.Int32
	probing   bool         // priority rests on probes alone; owned by the reading goroutine
	receiving atomic.Bool  // a large frame has begun and is not yet in the queue
	writes    atomic.Int64 // counts completed writes, to detect a stalled client

	interrupt   func()        // closes interrupted; may be called repeatedly
	interrupted chan struct{} // ends the reader's wait for memory

	room wakeup.Signal // signals the reader that the queue shrank or the turn is free
	wake wakeup.Signal // signals the writer that it has the turn or must exit

	mu struct {
		sync.Mutex
		first, last *request // in-flight requests, in order
		n           int
		bytes       int    // of their frames and responses
		tasks       []task // continuations of completed waits, run by the turn's holder
		turn        turn   // the goroutine that may write
		writer      bool   // the writing goroutine exists
		closing     bool   // nothing more is written
		parked      bool   // a watcher owns the socket
		hungUp      bool   // hangUp was called
		readErr     error  // why reading ended
	}
}

// turn names the holder of the right to write.
type turn int8

const (
	nobody turn = iota
	reader
	writer
)

type task struct {
	r *request
	f func(*api.Request)
}

func newConn(s *Server, l *Listener, nc net.Conn, host string) *conn {
	c := &conn{s: s, listener: l, nc: nc, room: wakeup.NewSignal(), wake: wakeup.NewSignal()}
	c.info = api.Conn{ID: s.lastID.Add(1), Listener: l.Name, RemoteAddr: nc.RemoteAddr().String(), RemoteHost: host, Done: make(chan struct{})}
	c.info.SASL = l.Security.Session()
	c.accepted, c.interrupted = time.Now(), make(chan struct{})
	c.interrupt = sync.OnceFunc(func() { close(c.interrupted) })
	c.parkState.required, c.parkState.readable, c.parkState.write = minStreak, c.readRequest, c.writeResponses
	c.in.c = c
	bufferSizes(nc, s.o.SendBuffer, s.o.ReceiveBuffer)
	if secure := l.Security.TLS(); secure != nil {
		c.nc = tls.Server(nc, secure)
	}
	c.out.init(c)
	return c
}

// serve reads and handles requests until the connection closes or is parked.
func (c *conn) serve() {
	c.runReader(func() error {
		c.attach("", false, c.accepted)
		if err := c.handshake(); err != nil {
			return err
		}
		c.identify(time.Now())
		return c.loop()
	})
}

// runReader is the body of the reading goroutine. It calls read, and then closes the connection unless
// read has parked it.
func (c *conn) runReader(read func() error) {
	isParked := false
	defer func() {
		if p := recover(); p != nil { // a bug closes this connection, not the broker
			c.s.log().Error("connection handler panicked", "client", c.info.RemoteAddr, "panic", p, "stack", string(debug.Stack()))
			c.shut()
		}
		if !isParked {
			c.detach(time.Now())
			c.s.leave(c)
		}
	}()
	err := read()
	if isParked = errors.Is(err, errParked); isParked {
		return
	}
	// The client may have half-closed after its last request. So drain cancels the
	// waits, and leaves time to send the responses.
	c.logClose(err)
	c.noteFailedLogin(err)
	c.mu.Lock()
	c.mu.readErr = err
	c.mu.Unlock()
	wait := c.lingerTime()
	if c.drain() && wait > 0 && c.s.stopping() {
		c.linger(wait)
	}
	c.shut()
	close(c.info.Done)
	c.endWaits(true)
}

// handshake performs the TLS handshake on a TLS listener.
func (c *conn) handshake() error {
	t, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	t.SetDeadline(time.Now().Add(c.s.o.Stall))
	if c.s.stopping() { // Close may have set its deadline before ours
		return errShutdown
	}
	err := t.Handshake()
	t.SetDeadline(time.Time{})
	if err == nil {
		c.info.CertificatePrincipal, err = c.listener.Security.CertificatePrincipal(t.ConnectionState())
	}
	if failed := c.listener.Security.CountHandshake(err); failed {
		c.attached.client.FailLogin("the TLS handshake failed", time.Now())
	}
	var op *net.OpError
	switch {
	case err == nil || c.s.stopping():
		return err
	case errors.As(err, &op) && op.Op == "remote error":
		return fmt.Errorf("TLS handshake: alert from the client: %v", op.Err)
	default:
		return fmt.Errorf("TLS handshake: %w", err)
	}
}

// loop reads and handles requests one after another. It returns why reading ended, which is errParked
// if a watcher has taken over the connection.
func (c *conn) loop() error {
	for {
		if err := c.waitForRoom(); err != nil {
			return err
		}
		if err := c.in.next(); err != nil {
			return err
		}
		f := c.in.frame
		c.in.frame = frame{}
		if err := c.handle(f); err != nil {
			return err
		}
		if c.mayPark(f.api) && c.park() {
			return errParked
		}
	}
}

// logClose logs why a connection closes, unless the reason is routine.
func (c *conn) logClose(err error) {
	kind := "" // other errors of an address must not suppress a failed login
	if s := c.info.SASL; s != nil && s.Rejection() != nil {
		kind, err = "login ", fmt.Errorf("authentication failed: %v", s.Rejection())
	}
	if errors.Is(err, io.EOF) || errors.Is(err, errDone) || errors.Is(err, errShutdown) || errors.Is(err, errIdle) {
		return
	}
	if _, ok := errors.AsType[*net.OpError](err); ok { // reset by the client, or closed by us
		return
	}
	args := []any{"client", c.info.RemoteAddr, "listener", c.info.Listener, "err", err}
	if c.info.SASL != nil {
		args = append(args, "principal", c.info.SASL.Principal())
	}
	c.s.warn(kind+c.info.RemoteHost, "closing connection", args...)
}

// waitForRoom pauses reading while the in-flight queue is full. After a failed login it waits for the
// connection to close, so that no further request is read.
func (c *conn) waitForRoom() error {
	for {
		c.mu.Lock()
		closing, n, bytes := c.mu.closing, c.mu.n, c.mu.bytes
		c.mu.Unlock()
		if closing {
			return errDone
		}
		rejected := c.info.SASL != nil && c.info.SASL.Failed() // its last response is being sent
		if !rejected && n < maxInFlight && (bytes < maxInFlightBytes || n == 0) {
			return nil
		}
		select {
		case <-c.room:
		case <-c.s.stop:
			return errShutdown
		}
	}
}

// shut closes the connection and ends the writing goroutine. Requests that complete
// later are recycled without a response.
func (c *conn) shut() {
	c.mu.Lock()
	was := c.mu.closing
	c.mu.closing = true
	c.mu.Unlock()
	if !was {
		c.nc.Close()
	}
	c.wake.Wake()
	c.room.Wake()
	c.flush(nobody, false)
}

// hangUp closes the connection from any goroutine; its reader cleans up.
func (c *conn) hangUp() {
	c.mu.Lock()
	c.mu.hungUp = true
	nc := c.nc
	if c.mu.parked {
		poll.Hangup(c.parkState.fd)
	}
	c.mu.Unlock()
	nc.Close()
	c.interrupt()
	c.room.Wake() // the reader may be muted
}

// stopReading interrupts the reader at shutdown. It does not affect a parked
// connection.
func (c *conn) stopReading() {
	c.mu.Lock()
	nc := c.nc
	c.mu.Unlock()
	nc.SetReadDeadline(time.Unix(1, 0))
	c.interrupt()
}

// frame is an undecoded request.
type frame struct {
	buf    *buffer
	size   int
	claim  admission.Claim
	budget *admission.Memory // of claim; nil for a small frame
	paid   bool              // claim already covers the decoded request
	api    *api.API
}

// handle decodes the header of a frame, waits for the memory that the request needs, queues it and runs
// its handler. It then writes the responses that are ready, if the turn is free. An error ends the
// connection.
func (c *conn) handle(f frame) error {
	r := c.s.getRequest(c)
	r.api, r.frame, r.reuse = f.api, f.buf, f.api.Reuse
	r.Received = time.Now()
	c.active.Store(int64(r.Received.Sub(c.accepted)))
	if f.api.Key == int16(kmsg.Produce) && f.api != api.SASLToken {
		c.lastProduce = r.Received
	}
	if err := c.header(r, f); err != nil {
		f.claim.Release()
		r.recycle()
		return err
	}

	r.Client = c.identify(r.Received)
	r.size = f.size
	if !c.admit(r, &f) {
		r.recycle()
		return errShutdown
	}

	r.W.B = append(r.W.B[:0], 0, 0, 0, 0)
	if f.api != api.SASLToken {
		r.W.B = wire.AppendResponseHeader(r.W.B, r.Header)
	}
	c.push(r, f.size)
	if f.budget != nil {
		c.receiving.Store(false)
	}

	c.run(f.api, r)
	r.mark(Local)
	c.noteSoftware()
	c.attachSoftware()
	if !c.attached.authenticated {
		c.identify(r.Received) // the request may have completed the login
	}
	c.promote(f.api.Key)
	return c.afterHandler(r)
}

// header decodes the request header and sets Body. A bare token has no header.
func (c *conn) header(r *request, f frame) error {
	if f.api == api.SASLToken {
		r.Body = f.buf.b[:f.size]
		return nil
	}
	in := wire.NewReader(f.buf.b[:f.size])
	h := wire.Header{Key: in.Int16(), Version: in.Int16(), CorrelationID: in.Int32()}
	first, ok := wire.FirstFlexible(h.Key)
	h.Flexible = ok && h.Version >= first
	if h.Key != int16(kmsg.ControlledShutdown) || h.Version != 0 { // which has no client id
		id := in.NullableString(false)
		if string(id) != c.clientID {
			c.clientID = string(id)
		}
		h.ClientID = c.clientID
		in.Tags(h.Flexible)
	}
	if in.Err() != nil {
		return fmt.Errorf("request header of %s v%d: %w", kmsg.NameForKey(h.Key), h.Version, in.Err())
	}
	r.Header, r.Body = h, in.Rest()
	return nil
}

// lookup validates a request by its key, version and size, so that an invalid one is rejected without
// reading its body. It returns the request's API. For a bare GSSAPI token, it starts the SASL exchange.
func (c *conn) lookup(key, version int16, size int) (*api.API, error) {
	if c.info.SASL != nil {
		if c.info.SASL.StartBareGSSAPI(key) {
			return api.SASLToken, nil
		}
		if err := c.info.SASL.Admit(key, time.Now()); err != nil {
			return nil, err
		}
	}
	a := api.Lookup(key)
	switch {
	case a == nil || version < a.Min,
		version > a.Max && key != int16(kmsg.ApiVersions): // its handler responds in v0
		return nil, fmt.Errorf("%w: key %d version %d", errUnsupported, key, version)
	case a.MaxFrame > 0 && size > a.MaxFrame:
		return nil, fmt.Errorf("%s request of %d bytes exceeds the limit of %d", a.Name, size, a.MaxFrame)
	case !c.s.fitsProcess(a, size):
		return nil, fmt.Errorf("%s request of %d bytes is too large to decode within the memory limit of %d bytes", a.Name, size, c.s.o.MemoryLimit)
	}
	return a, nil
}

// run calls the handler. A panic closes the connection unless the handler had already completed the
// request. After a panic the request is not recycled, because it may still be referenced.
func (c *conn) run(a *api.API, r *request) {
	defer func() {
		if p := recover(); p != nil {
			c.panicked(p, a.Name, r)
		}
	}()
	a.Handle(c.s.o.Broker, &r.Request)
}

// panicked logs the panic of a handler or continuation, and keeps the request from being recycled. If
// the request was not complete yet, it completes it with an outcome that closes the connection.
func (c *conn) panicked(p any, what string, r *request) {
	c.s.log().Error("request handler panicked; closing connection", "api", what, "version", r.Version,
		"client", c.info.RemoteAddr, "panic", p, "stack", string(debug.Stack()))
	c.mu.Lock()
	defer c.mu.Unlock()
	if !r.done {
		r.done, r.Outcome = true, api.CloseConn
	}
	r.panicked = true
}

func isTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

// lastActive returns the time of the last request, or else of the accept. The result has a monotonic
// reading, so a step of the wall clock makes no connection seem idle.
func (c *conn) lastActive() time.Time { return c.accepted.Add(time.Duration(c.active.Load())) }
