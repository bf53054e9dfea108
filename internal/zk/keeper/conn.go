package keeper

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
)

// firstChunk bounds the buffer allocated for a frame before its bytes arrive.
const firstChunk = 16 << 10

// conn is a client connection. One goroutine waits for its first frame; then either a
// poller or a reader and a writer goroutine serve it.
type conn struct {
	s      *Server
	addr   string
	origin Origin
	polled

	// Guarded by s.mu.
	nc        net.Conn // nil while a poller owns the descriptor
	client    *client
	usage     usage
	sending   bool          // a goroutine has taken output and is sending it
	pipelined bool          // more requests are buffered, so replies are batched
	spare     []byte        // reusable output buffer
	direct    *directWriter // nil: only the writer writes

	// Used only with a reader and a writer goroutine.
	wake       wakeup.Signal // wakes the writer
	resume     wakeup.Signal // resumes the reader
	readerDone chan struct{} // closed when the reader exits
	// flushed is closed by the writer when it will send no more.
	flushed chan struct{}
}

// errMalformed is returned for a frame that closes its connection.
var errMalformed = errors.New("keeper: malformed frame")

// begin reads the first frame.
func (c *conn) begin() {
	nc := c.nc
	hello, err := c.hello(nc)
	var early []byte
	var local bool
	if err == nil && hello != nil {
		early, local = c.servedLocally(nc, hello)
	}
	if !local {
		c.logEnd(err)
		_ = nc.Close()
		c.s.detach(c)
		return
	}
	first := func() {
		c.s.step(func(core *core, now time.Time) { core.connect(c.client, hello, now) })
		c.s.timer.Wake()
	}
	if len(early) == 0 && c.poll(first) {
		return
	}
	first()
	c.s.mu.Lock()
	c.startLocked(early)
	c.s.mu.Unlock()
}

// hello returns the connect request, or serves a four-letter word and returns nil.
func (c *conn) hello(nc net.Conn) (*jute.ConnectRequest, error) {
	_ = nc.SetReadDeadline(time.Now().Add(c.s.o.HandshakeTimeout))
	var head [4]byte
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(head[:])

	if word := wordOf(length); word != "" {
		_ = nc.SetWriteDeadline(time.Now().Add(c.s.o.HandshakeTimeout))
		var argument [8]byte
		if word == "stmk" {
			if _, err := io.ReadFull(nc, argument[:]); err != nil {
				return nil, err
			}
		}
		_, err := io.WriteString(nc, c.s.word(word, int64(binary.BigEndian.Uint64(argument[:]))))
		if err == nil {
			c.linger(nc)
		}
		return nil, err
	}

	frame, err := c.readBody(nc, nil, length)
	if err != nil {
		return nil, err
	}
	r := new(jute.ConnectRequest)
	if err := jute.Unmarshal(frame, r); err != nil {
		return nil, fmt.Errorf("%w: connect request of %d bytes", errMalformed, length)
	}

	_ = nc.SetReadDeadline(time.Time{})
	return r, nil
}

// servedLocally adds the identity of the client's certificate and reports whether this
// server serves the connection. If another member does, it returns when that has ended.
func (c *conn) servedLocally(nc net.Conn, hello *jute.ConnectRequest) (early []byte, local bool) {
	from := c.origin
	if secure, ok := nc.(*tls.Conn); ok && from.Hops == 0 {
		if certs := secure.ConnectionState().PeerCertificates; len(certs) > 0 { // the TLS configuration has verified them
			from.X509 = keystore.SubjectName(certs[0])
		}
	}
	if from.X509 != "" {
		c.s.step(func(core *core, _ time.Time) { core.identify(c.client, jute.ID{Scheme: "x509", ID: from.X509}) })
	}
	if c.s.replication == nil {
		return nil, true
	}
	var e jute.Encoder
	start := e.BeginFrame()
	hello.Encode(&e)
	e.EndFrame(start)
	setRelayed := func(v bool) { c.s.step(func(*core, time.Time) { c.usage.relayed = v }) }
	setRelayed(true)
	defer setRelayed(false)
	return c.s.replication.Forward(nc, from, e.B)
}

// linger ends the output and discards input, such as the newline after a word,
// until the client closes. Closing a socket with unread input resets the
// connection and drops the part of the response that is still in flight.
func (c *conn) linger(nc net.Conn) {
	c.s.step(func(core *core, _ time.Time) { core.disconnected(c.client) })
	if half, ok := nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = nc.SetReadDeadline(time.Now().Add(time.Second))
		_, _ = io.CopyN(io.Discard, nc, firstChunk)
	}
}

// startLocked starts the reader and the writer. in is input not yet handled.
func (c *conn) startLocked(in []byte) {
	c.direct = newDirectWriter(c.nc)
	c.wake, c.resume, c.readerDone, c.flushed = wakeup.NewSignal(), wakeup.NewSignal(), make(chan struct{}), make(chan struct{})
	c.wake.Wake()
	c.resume.Wake()
	nc := c.nc
	c.s.wg.Go(func() { c.readLoop(nc, in) })
	c.s.wg.Go(func() { c.writeLoop(nc) })
}

func (c *conn) readLoop(nc net.Conn, in []byte) {
	err := c.read(bufio.NewReader(io.MultiReader(bytes.NewReader(in), nc)))
	c.logEnd(err)
	_ = nc.Close()
	c.s.detach(c)
	close(c.readerDone)
}

func (c *conn) logEnd(err error) {
	switch {
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed), errors.Is(err, io.ErrClosedPipe):
	case errors.Is(err, errMalformed):
		c.s.o.Logger.Warn("closing ZooKeeper client connection", "client", c.addr, "err", err)
	default:
		c.s.o.Logger.Debug("ZooKeeper client disconnected", "client", c.addr, "err", err)
	}
}

// read handles requests until the connection closes, pausing at the limits on
// outstanding requests.
func (c *conn) read(in *bufio.Reader) error {
	var buf []byte
	for full, ended := true, false; ; {
		if err := c.wait(full, ended); err != nil {
			return err
		}
		head, err := in.Peek(4)
		if err != nil {
			return err
		}
		length := binary.BigEndian.Uint32(head)
		_, _ = in.Discard(len(head))
		if buf, err = c.readBody(in, buf, length); err != nil {
			return err
		}
		if full, ended, err = c.request(buf, in.Buffered() > 0); err != nil {
			return err
		}
		if cap(buf) > firstChunk { // a large frame's buffer is not kept
			buf = nil
		}
	}
}

func (c *conn) checkLength(n uint32) error {
	rules := c.origin.Rules
	if n > uint32(rules.MaxBuffer) {
		return fmt.Errorf("%w: length %d exceeds jute.maxbuffer (%d)", errMalformed, int32(n), rules.MaxBuffer)
	}
	if n <= unauthenticatedBytes || len(rules.RequiredSchemes) == 0 {
		return nil
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if !c.client.authenticated() {
		return fmt.Errorf("%w: %d bytes from a client that has not authenticated", errMalformed, n)
	}
	return nil
}

// readBody reads a frame into buf, growing it as the bytes arrive.
func (c *conn) readBody(in io.Reader, buf []byte, length uint32) ([]byte, error) {
	if err := c.checkLength(length); err != nil {
		return nil, err
	}
	if length > firstChunk {
		defer c.holdInput(0)
	}
	buf = buf[:0]
	for n := int(length); len(buf) < n; {
		have := len(buf)
		want := min(n, max(cap(buf), firstChunk, 2*have))
		if want > firstChunk {
			c.holdInput(want)
		}
		if want > cap(buf) {
			buf = append(make([]byte, 0, want), buf...)
		}
		buf = buf[:want]
		if _, err := io.ReadFull(in, buf[have:]); err != nil {
			return nil, err
		}
	}
	return buf, nil
}

// decodeRequest decodes a request frame. A malformed body gets an error reply; a
// malformed header is an error.
func decodeRequest(frame []byte) (incoming, error) {
	d := jute.NewDecoder(frame)
	in := incoming{size: len(frame)}
	if in.Decode(d); d.Err() != nil {
		return in, fmt.Errorf("%w: request header in %d bytes", errMalformed, len(frame))
	}
	if in.body = jute.NewRequest(in.Op); in.body != nil {
		in.body.Decode(d)
	}
	in.bad = d.Err() != nil
	return in, nil
}

// request passes one request to the core. pipelined is true if more input is buffered.
func (c *conn) request(frame []byte, pipelined bool) (full, ended bool, err error) {
	in, err := decodeRequest(frame)
	if err != nil {
		return false, false, err
	}
	c.s.step(func(core *core, now time.Time) {
		c.pipelined, c.usage.input = pipelined, 0
		if in.Op != jute.OpPing {
			c.usage.active = now
		}
		core.request(c.client, in, now)
		full, ended = core.full(c.client), c.client.closed
	})
	return full, ended, nil
}

// wait blocks until the next request may be read.
func (c *conn) wait(full, ended bool) error {
	for full && !ended {
		select {
		case <-c.resume:
		case <-c.s.done:
			return ErrClosed
		}
		c.s.mu.Lock()
		full, ended = c.s.mu.core.full(c.client), c.client.closed
		c.s.mu.Unlock()
	}
	if ended { // stop reading, but send the remaining replies
		select {
		case <-c.flushed:
		case <-c.s.done:
		}
		return net.ErrClosed
	}
	return nil
}
