package voters

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/sys/wakeup"
)

const (
	// overdueAfter is how long a request waits for a response before the voter is probed.
	overdueAfter = 500 * time.Millisecond
	probeTimeout = 2 * time.Second
)

// watchedConn is a broker-only node's ZooKeeper connection, which closes when its voter
// cannot be reached (invariant 6). The client alone would wait for two thirds of the session
// timeout, and the broker could neither report a failure nor act on one meanwhile. A shorter
// timeout would also end the connections whose requests merely wait for an fsync.
type watchedConn struct {
	net.Conn
	awaiting atomic.Bool   // nothing has arrived since the last write
	reads    atomic.Uint64 // counts what has arrived
	wrote    wakeup.Signal
	stop     context.CancelFunc
	stopped  chan struct{}
}

// watch starts a goroutine that Close ends. It calls reachable while a response is overdue.
func watch(nc net.Conn, reachable func(context.Context) bool) *watchedConn {
	ctx, stop := context.WithCancel(context.Background())
	c := &watchedConn{Conn: nc, wrote: wakeup.NewSignal(), stop: stop, stopped: make(chan struct{})}
	go func() {
		defer close(c.stopped)
		c.run(ctx, reachable)
	}()
	return c
}

func (c *watchedConn) run(ctx context.Context, reachable func(context.Context) bool) {
	for {
		before := c.reads.Load()
		silent := func() bool { return c.reads.Load() == before }
		var overdue <-chan time.Time
		wrote := c.wrote
		if c.awaiting.Load() {
			overdue, wrote = time.After(overdueAfter), nil
		}
		select {
		case <-ctx.Done():
			return
		case <-wrote:
		case <-overdue:
			if !silent() || reachable(ctx) {
				continue
			}
			if silent() { // also during the probe
				c.Conn.Close()
				return
			}
		}
	}
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.awaiting.Store(false)
	c.reads.Add(1)
	return n, err
}

func (c *watchedConn) Write(p []byte) (int, error) {
	c.awaiting.Store(true)
	c.wrote.Wake()
	return c.Conn.Write(p)
}

func (c *watchedConn) Close() error {
	c.stop()
	err := c.Conn.Close()
	<-c.stopped
	return err
}

// reachable reports whether the voter that address has led to responds on a new connection,
// which needs no disk, leader or DNS.
func (s *Service) reachable(ctx context.Context, address string, remote net.Addr) bool {
	if tcp, ok := remote.(*net.TCPAddr); ok {
		ctx = context.WithValue(ctx, resolvedIP{}, tcp.IP.String())
	}
	probing, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	voter := s.connect(address)
	defer voter.Close()
	_, err := voter.Versions(probing)
	// After a certificate has expired, the open connection is the only one to be had.
	rejected := errors.Is(err, peer.ErrUnsafe) && probing.Err() == nil
	if err == nil || rejected {
		return true
	}
	if ctx.Err() == nil {
		s.log.Warn("voter does not respond", "address", address, "err", err)
	}
	return false
}
