package zookeeper

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
)

// Backoff between rounds over all servers. A connection that lasts for steady resets
// it.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = time.Second
	steady     = 200 * time.Millisecond
)

// errProtocol ends a connection whose server breaks the protocol.
var errProtocol = errors.New("zookeeper: protocol violation by the server")

// errEnded tells run that the session has ended.
var errEnded = errors.New("session over")

// run connects, reads, and connects again, until Close.
func (c *Client) run() {
	defer close(c.ended)
	backoff := minBackoff
	for at := 0; c.ctx.Err() == nil; at++ {
		began := time.Now()
		err := c.tryServer(c.servers[at%len(c.servers)])
		if errors.Is(err, errEnded) {
			if !c.waitForRenewal() {
				return
			}
			at--
			continue
		}
		if c.isClosing() {
			return
		}
		if time.Since(began) > steady {
			backoff = minBackoff
		}
		if (at+1)%len(c.servers) != 0 {
			continue
		}
		pacing.Sleep(c.ctx, backoff)
		backoff = pacing.Double(backoff, maxBackoff)
	}
}

func (c *Client) isClosing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.closing
}

// waitForRenewal blocks until Renew is called. It returns false after Close.
func (c *Client) waitForRenewal() bool {
	for {
		c.mu.Lock()
		renew, changed := c.mu.renew, c.mu.changed
		c.mu.renew = false
		c.mu.Unlock()
		if renew {
			return true
		}
		select {
		case <-changed:
		case <-c.ctx.Done():
			return false
		}
	}
}

// connection runs one connection to an address of host. established reports whether
// the session was attached. errEnded means that the session has ended and its owner
// was notified.
func (c *Client) connection(host, addr string) (established bool, err error) {
	exchange, token, err := c.startSASL(host, addr)
	if err != nil {
		return false, err
	}
	deadline := time.Now().Add(c.attemptTimeout())
	ctx, cancel := context.WithDeadline(c.ctx, deadline)
	socket, err := c.options.Dial(ctx, addr)
	cancel()
	if err != nil {
		return false, err
	}
	// Close ends reads and writes by closing the socket.
	stop := context.AfterFunc(c.ctx, func() { socket.Close() })
	defer stop()
	defer socket.Close()

	nc := socket
	if c.options.TLS != nil {
		nc = tls.Client(socket, c.options.TLS(host))
	}
	in := &reader{nc: nc}
	in.Reader = bufio.NewReaderSize(in.source(), 32<<10)
	_ = nc.SetDeadline(deadline) // fails only if closed, and then so does the next read
	response, err := c.handshake(nc, in)
	if err != nil {
		return false, err
	}
	if response.Timeout <= 0 || response.SessionID == 0 {
		c.endSession(expired, jute.StateExpired, jute.ErrSessionExpired)
		return false, errEnded
	}
	if exchange != nil {
		_ = nc.SetDeadline(time.Now().Add(c.attemptTimeout()))
		if err := c.authenticate(in, exchange, token); err != nil {
			return false, err
		}
	}
	_ = nc.SetDeadline(time.Time{})
	wake, granted := wakeup.NewSignal(), time.Duration(response.Timeout)*time.Millisecond
	silence := granted * 2 / 3
	in.timeout = silence
	c.attach(wake, &response)
	c.options.Logger.Info("ZooKeeper session established", "server", addr, "session", fmt.Sprintf("0x%x", response.SessionID), "timeout", granted)

	var background sync.WaitGroup
	alive, end := context.WithCancel(context.Background())
	background.Go(func() { c.write(nc, wake, alive.Done(), silence/2) })
	if c.options.BatchSize > 0 && !c.options.HasMultiRead {
		background.Go(func() { c.detectMultiRead(alive, host, addr) })
	}

	err = c.read(in)
	socket.Close()
	end()
	background.Wait()
	return true, c.detach(addr, err)
}

// handshake creates or reattaches the session.
func (c *Client) handshake(nc net.Conn, in *reader) (jute.ConnectResponse, error) {
	c.mu.Lock()
	request := jute.ConnectRequest{
		LastZxidSeen: c.mu.lastZxid,
		Timeout:      int32(c.options.SessionTimeout / time.Millisecond),
		SessionID:    c.mu.sessionID,
		Password:     c.mu.password,
	}
	c.mu.Unlock()
	if len(request.Password) == 0 {
		request.Password = make([]byte, jute.PasswordSize)
	}

	var e jute.Encoder
	start := e.BeginFrame()
	request.Encode(&e)
	e.EndFrame(start)
	var response jute.ConnectResponse
	if _, err := nc.Write(e.B); err != nil {
		return response, err
	}

	frame, err := in.frame(c.options.MaxFrame)
	if err != nil {
		return response, err
	}
	d := jute.NewDecoder(frame)
	response.Decode(d)
	if d.Err() != nil {
		return response, fmt.Errorf("%w: malformed connect response", errProtocol)
	}
	return response, nil
}

// noConnection records a failed connection attempt.
func (c *Client) noConnection(addr string, err error) {
	if c.ctx.Err() != nil {
		return
	}
	c.mu.Lock()
	logged := c.mu.lastErr != nil && c.mu.lastErr.Error() == err.Error()
	c.mu.lastErr = err
	c.mu.Unlock()
	if !logged {
		c.options.Logger.Warn("failed to connect to ZooKeeper; retrying", "server", addr, "err", err)
	}
}

// attach restores the identities and watches on a new connection and opens it for
// calls, the first time only once the chroot exists.
func (c *Client) attach(wake wakeup.Signal, response *jute.ConnectResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.lastErr = nil
	c.mu.sessionID, c.mu.password = response.SessionID, bytes.Clone(response.Password)
	c.mu.timeout = time.Duration(response.Timeout) * time.Millisecond
	c.mu.wake = wake
	c.mu.hasMultiRead = c.options.HasMultiRead
	c.mu.out = c.mu.out[:0]
	for _, auth := range c.mu.auth {
		c.queueFrameLocked(jute.XidAuth, jute.OpAuth, &jute.AuthPacket{Scheme: auth.Scheme, Auth: auth.Data})
	}
	for _, request := range c.mu.watches.requests(c.mu.lastZxid) {
		if len(request.Persistent)+len(request.PersistentRecursive) > 0 {
			c.queueFrameLocked(jute.XidSetWatches, jute.OpSetWatches2, &request)
		} else { // supported by servers before 3.6
			c.queueFrameLocked(jute.XidSetWatches, jute.OpSetWatches, &request.SetWatchesRequest)
		}
	}
	if c.mu.chrooted {
		c.openLocked()
	} else {
		c.queueChrootLocked(jute.OpExists, c.chroot, &jute.PathWatchRequest{Path: c.chroot})
	}
}

func (c *Client) openLocked() {
	c.announce(jute.StateSyncConnected)
	c.setStateLocked(connected)
}

// queueFrameLocked queues an internal request.
func (c *Client) queueFrameLocked(xid int32, op jute.Op, record jute.Record) {
	e := jute.Encoder{B: c.mu.out}
	start := e.BeginFrame()
	(&jute.RequestHeader{Xid: xid, Op: op}).Encode(&e)
	if record != nil {
		record.Encode(&e)
	}
	e.EndFrame(start)
	c.mu.out = e.B
	c.wakeWriterLocked()
}

func (c *Client) queueChrootLocked(op jute.Op, path string, record jute.Record) {
	call := &Call{code: op, xid: c.nextXidLocked(), path: path, chroot: true, done: make(chan struct{})}
	c.queueFrameLocked(call.xid, op, record)
	c.mu.pending.push(call)
}

// chrootReplyLocked handles a reply to queueChrootLocked. It creates missing nodes and
// opens the connection once the chroot exists.
func (c *Client) chrootReplyLocked(call *Call, err jute.Error) error {
	switch {
	case call.code == jute.OpExists && err == jute.ErrNoNode:
		for _, path := range withParents([]string{c.chroot}) {
			c.queueChrootLocked(jute.OpCreate, path, &jute.CreateRequest{Path: path, ACL: c.options.ACL(path), Mode: jute.Persistent})
		}
	case call.path != c.chroot: // an ancestor, which may exist or be denied to us
	case err == jute.OK, call.code == jute.OpCreate && err == jute.ErrNodeExists:
		c.mu.chrooted = true
		c.openLocked()
	default:
		return fmt.Errorf("creating chroot %s: %w", c.chroot, err)
	}
	return nil
}

// detach fails the calls of a connection that ended with err.
func (c *Client) detach(addr string, err error) error {
	if errors.Is(err, errEnded) {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.wake = nil
	if c.mu.closing {
		c.mu.state = connecting
		c.failAllLocked(ErrClosed)
		return err
	}
	c.mu.lastErr = err
	if c.mu.state == connected {
		c.announce(jute.StateDisconnected)
		c.setStateLocked(connecting)
	}
	c.failAllLocked(jute.ErrConnectionLoss)
	c.options.Logger.Warn("connection to ZooKeeper lost", "server", addr, "err", err)
	return err
}

// endSession ends the session and notifies its owner (invariant 6).
func (c *Client) endSession(s state, event jute.KeeperState, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.wake = nil
	c.mu.watches, c.mu.endErr = newWatches(), err
	c.announce(event)
	c.setStateLocked(s)
	c.failAllLocked(err)
	c.options.Logger.Warn("ZooKeeper session ended", "session", fmt.Sprintf("0x%x", c.mu.sessionID), "err", err)
}

func (c *Client) wakeWriterLocked() {
	c.mu.wake.Wake()
}

// write sends what is queued, and pings when nothing was sent for a while.
func (c *Client) write(nc net.Conn, wake, quit <-chan struct{}, idle time.Duration) {
	idle = min(idle, 10*time.Second)
	timer := time.NewTimer(idle)
	defer timer.Stop()

	var e jute.Encoder
	start := e.BeginFrame()
	(&jute.RequestHeader{Xid: jute.XidPing, Op: jute.OpPing}).Encode(&e)
	e.EndFrame(start)
	ping := e.B

	// The callers and this goroutine swap two buffers, so a batch is written without the lock.
	var spare []byte
	for {
		batch := ping
		select {
		case <-quit:
			return
		case <-timer.C:
		case <-wake:
			c.mu.Lock()
			batch = c.mu.out
			c.mu.out = spare[:0]
			if c.mu.waiting > 0 {
				c.capacity.Broadcast()
			}
			c.mu.Unlock()
			spare = batch
			if cap(spare) > maxUnsent {
				spare = nil
			}
		}

		if len(batch) > 0 {
			// The reader's timeout closes the connection, which unblocks a stuck write.
			if _, err := nc.Write(batch); err != nil {
				nc.Close() // the reader sees it
				return
			}
		}
		timer.Reset(idle)
	}
}

// read handles replies and events until the connection ends.
func (c *Client) read(in *reader) error {
	for {
		frame, err := in.frame(c.options.MaxFrame)
		if err != nil {
			return err
		}
		d := jute.NewDecoder(frame)
		var h jute.ReplyHeader
		h.Decode(d)
		if d.Err() != nil {
			return fmt.Errorf("%w: malformed response header", errProtocol)
		}

		switch h.Xid {
		case jute.XidPing:
		case jute.XidSetWatches:
			if h.Err != jute.OK {
				return fmt.Errorf("restoring watches: %w", h.Err) // retried on the next connection
			}
		case jute.XidAuth:
			if h.Err != jute.OK {
				c.endSession(authFailed, jute.StateAuthFailed, jute.ErrAuthFailed)
				return errEnded
			}
		case jute.XidNotification:
			if err := c.event(d); err != nil {
				return err
			}
		default:
			if err := c.reply(&h, d); err != nil {
				return err
			}
		}
	}
}

func (c *Client) event(d *jute.Decoder) error {
	var m jute.WatcherEvent
	m.Decode(d)
	if d.Err() != nil {
		return fmt.Errorf("%w: malformed event", errProtocol)
	}
	c.mu.Lock()
	c.mu.watches.fired(m.Type, m.Path)
	c.mu.Unlock()
	c.events.push(Event{Type: m.Type, State: jute.StateSyncConnected, Path: c.clientPath(m.Path)})
	return nil
}

func (c *Client) reply(h *jute.ReplyHeader, d *jute.Decoder) error {
	c.mu.Lock()
	call := c.mu.pending.first()
	c.mu.Unlock()
	if call == nil || call.xid != h.Xid {
		return fmt.Errorf("%w: out-of-order response to request %d", errProtocol, h.Xid)
	}

	switch h.Err {
	case jute.OK:
		c.decode(call, d)
		if d.Err() != nil {
			return fmt.Errorf("%w: malformed response to %v", errProtocol, call.code)
		}
	case jute.ErrSessionExpired:
		c.endSession(expired, jute.StateExpired, jute.ErrSessionExpired)
		return errEnded
	case jute.ErrSessionMoved: // not executed; the session has moved to another server
		return jute.ErrSessionMoved
	}

	// The watch is registered before the call finishes, so it is active when the caller sees the reply (invariant 2).
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.pending.pop()
	c.mu.lastZxid = max(c.mu.lastZxid, h.Zxid)
	if call.path != "" && !call.chroot {
		c.mu.watches.onReply(call, h.Err)
	}
	if c.mu.waiting > 0 && c.mu.pending.len() < maxPending/2 {
		c.capacity.Broadcast()
	}

	if call.chroot {
		return c.chrootReplyLocked(call, h.Err)
	}
	err := h.Err.OrNil()
	if err == nil && call.code == jute.OpMulti {
		err = multiError(call.paths, call.result.Multi)
	}
	if !call.queued.IsZero() {
		c.counters.Latency.Observe(time.Since(call.queued))
	}
	call.finish(err)
	return nil
}

// reader reads frames from a connection.
type reader struct {
	*bufio.Reader
	nc      net.Conn
	timeout time.Duration // idle timeout; 0: the deadline is already set
}

// source sets the deadline before each read of the socket.
func (r *reader) source() io.Reader {
	return readFunc(func(p []byte) (int, error) {
		if r.timeout > 0 {
			if err := r.nc.SetReadDeadline(time.Now().Add(r.timeout)); err != nil {
				return 0, err
			}
		}
		return r.nc.Read(p)
	})
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

// frame returns the next frame in a new buffer.
func (r *reader) frame(limit int) ([]byte, error) {
	var prefix [4]byte
	if _, err := io.ReadFull(r.Reader, prefix[:]); err != nil {
		return nil, err
	}
	n := int32(binary.BigEndian.Uint32(prefix[:]))
	if int(n) > limit {
		return nil, fmt.Errorf("response of %d bytes exceeds the limit of %d; raise -Djute.maxbuffer in KAFKA_OPTS", n, limit)
	}
	if n < 0 {
		return nil, fmt.Errorf("%w: a frame of %d bytes", errProtocol, n)
	}
	frame := make([]byte, n)
	if _, err := io.ReadFull(r.Reader, frame); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return frame, nil
}
