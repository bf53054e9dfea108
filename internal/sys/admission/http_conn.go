package admission

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// strangerPatience is how long a client that has proved nothing may keep a full port waiting, in all.
	strangerPatience = time.Second
	// handshakePatience is for each of the client's two turns in a TLS handshake, and until its first request
	// begins. A sender that opens thousands of connections at once needs seconds for their cryptography.
	handshakePatience = 4 * time.Second
	// transferPatience is the longest pause in a body or a response. It outlasts a few retransmissions.
	transferPatience = 3 * time.Second
)

// HTTPConn is a connection of an [HTTPQueue]. It is overdue, and is closed if a newer one needs its
// place, once its client has kept the server waiting for too long. Only time in Read and Write counts,
// so a server that is slow in a burst of TLS handshakes does not blame its clients.
//
// A handler says what its request is doing. The methods for that do nothing on a nil HTTPConn.
type HTTPConn struct {
	net.Conn
	socket syscall.RawConn // nil for a connection in memory
	queue  *HTTPQueue
	cancel context.CancelFunc // ends the contexts of its requests; set before the next Accept

	mu struct {
		sync.Mutex
		stage stage
		// reading and writing can both be set, since net/http reads to notice a client that hangs up.
		reading, writing bool
		since            time.Time     // when the stage or a call last began, or a call ended
		patience         time.Duration // what was left at that time
		isDoubtful       func() bool   // for stageLogin
	}
}

// stage is what the server waits for.
type stage int

const (
	stageStranger  stage = iota // a header, or the end of a request that is not served
	stageHello                  // the beginning of a TLS handshake
	stageHandshake              // the client's second turn in that handshake
	stageIdle                   // the first byte of a request
	stageLogin                  // the check of a password
	stageBody                   // an authenticated client's body
	stageWork                   // only itself or the brokers
	stageResponse               // a client that reads its response
)

type httpConnKey struct{}

// HTTPConnOf returns the connection of a request, or nil if it did not come through an [HTTPQueue].
func HTTPConnOf(r *http.Request) *HTTPConn {
	conn, _ := r.Context().Value(httpConnKey{}).(*HTTPConn)
	return conn
}

func newHTTPConn(nc net.Conn, queue *HTTPQueue) *HTTPConn {
	c := &HTTPConn{Conn: nc, queue: queue, cancel: func() {}}
	c.mu.patience = strangerPatience
	if tcp, ok := nc.(*net.TCPConn); ok {
		c.socket, _ = tcp.SyscallConn() // fails only for a nil connection
	}
	return c
}

// BeginLogin keeps the connection while its password is checked. After a second, it is overdue
// whenever isDoubtful returns true. That function must not block.
func (c *HTTPConn) BeginLogin(isDoubtful func() bool) {
	c.begin(stageLogin, strangerPatience, isDoubtful)
}

// BeginBody keeps the connection as long as bytes arrive.
func (c *HTTPConn) BeginBody() { c.begin(stageBody, transferPatience, nil) }

// BeginResponse keeps the connection as long as the client reads. No body may be read in this stage.
func (c *HTTPConn) BeginResponse() { c.begin(stageResponse, transferPatience, nil) }

// BeginWork keeps the connection, however long the server takes.
func (c *HTTPConn) BeginWork() { c.begin(stageWork, 0, nil) }

// BeginRejection leaves the client a second for the rest of a body that nobody wants.
func (c *HTTPConn) BeginRejection() { c.begin(stageStranger, strangerPatience, nil) }

// IsCrowded reports whether the port is near its limit.
func (c *HTTPConn) IsCrowded() bool { return c != nil && c.queue.isCrowded() }

// IsAwaited reports whether a new connection waits for room at the port.
func (c *HTTPConn) IsAwaited() bool {
	if c == nil {
		return false
	}
	_, waiting := c.queue.usage()
	return waiting > 0
}

// CloseIfOverdue closes a stalled connection although the port has room. It is for a request whose memory others await.
func (c *HTTPConn) CloseIfOverdue() {
	if c != nil && c.overdue(time.Now()) > 0 && !c.waitsForServer() {
		_ = c.Close()
		c.queue.meter.Reached("closing an idle or stalled connection")
	}
}

func (c *HTTPConn) stateChanged(state http.ConnState) {
	switch state {
	case http.StateActive:
		c.begin(stageStranger, strangerPatience, nil)
	case http.StateIdle:
		c.begin(stageIdle, strangerPatience, nil)
	}
}

func (c *HTTPConn) begin(s stage, patience time.Duration, isDoubtful func() bool) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.stage, c.mu.patience, c.mu.isDoubtful, c.mu.since = s, patience, isDoubtful, time.Now()
}

// Read counts only its wait, and takes the bytes afterwards. Otherwise a goroutine that has taken them,
// and is then late to run, would look as if its client had sent nothing.
func (c *HTTPConn) Read(into []byte) (n int, err error) {
	c.noteCall(&c.mu.reading, true, 0)
	if c.socket != nil {
		_ = c.socket.Read(func(fd uintptr) bool { return isReady(fd, unix.POLLIN) }) // the read gets the same error
		c.noteCall(&c.mu.reading, false, 0)
	}

	n, err = c.Conn.Read(into)
	c.noteCall(&c.mu.reading, false, n)
	return n, err
}

func isReady(fd uintptr, event int16) bool {
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: event}}, 0)
	return ready > 0 || err != nil
}

func (c *HTTPConn) Write(from []byte) (n int, err error) {
	c.noteCall(&c.mu.writing, true, 0)
	n, err = c.Conn.Write(from)
	c.noteCall(&c.mu.writing, false, n)
	return n, err
}

// noteCall charges the wait so far, and records that a call begins, or has ended and moved some bytes.
func (c *HTTPConn) noteCall(inCall *bool, begins bool, moved int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	if c.mu.reading || c.mu.writing {
		c.mu.patience -= now.Sub(c.mu.since)
	}
	*inCall, c.mu.since = begins, now

	// A stranger's bytes earn time only once in a stage, or one byte now and then would keep its place.
	switch {
	case moved == 0:
	case c.mu.stage == stageHello && inCall == &c.mu.writing:
		c.mu.stage, c.mu.patience = stageHandshake, handshakePatience
	case c.mu.stage == stageHandshake && inCall == &c.mu.reading:
		c.mu.stage, c.mu.patience = stageIdle, handshakePatience
	case c.mu.stage == stageIdle && inCall == &c.mu.reading:
		c.mu.stage, c.mu.patience = stageStranger, strangerPatience
	case c.mu.stage == stageBody, c.mu.stage == stageResponse:
		c.mu.patience = transferPatience
	}
}

// overdue returns for how long the connection has been overdue. It is not positive if it must stay.
func (c *HTTPConn) overdue(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	counts := c.mu.reading || c.mu.writing
	switch c.mu.stage {
	case stageWork:
		counts = false
	case stageResponse:
		counts = c.mu.writing
	case stageLogin:
		counts = c.mu.isDoubtful()
	}
	if !counts {
		return 0
	}
	return now.Sub(c.mu.since) - c.mu.patience
}

// waitsForServer reports whether a pending call could go on. On a busy or paused machine, its goroutine can be late.
func (c *HTTPConn) waitsForServer() (ready bool) {
	if c.socket == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	// The lock keeps a reader from taking its bytes during the check.
	var event int16
	switch {
	case c.mu.stage == stageLogin:
		return false
	case c.mu.writing:
		event = unix.POLLOUT
	case c.mu.reading:
		event = unix.POLLIN
	default:
		return true
	}
	_ = c.socket.Control(func(fd uintptr) { ready = isReady(fd, event) }) // fails only if the connection is closed
	return ready
}

// CloseWrite lets net/http end a response without the reset that an unread body would cause.
func (c *HTTPConn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close frees the connection's place, and ends the context of its request. It may be called again.
func (c *HTTPConn) Close() error {
	err := c.Conn.Close()
	c.cancel()
	c.queue.remove(c)
	return err
}
