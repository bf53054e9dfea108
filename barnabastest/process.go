package barnabastest

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/sys/vfs"
)

var errKilled = errors.New("the broker was killed")

// process is one run of a broker. Its files and connections go through it, so
// that kill can cut them off.
type process struct {
	node      *node
	zookeeper string
	broker    *broker.Broker
	muted     atomic.Bool // its log is dropped

	mu struct {
		sync.Mutex
		killed bool
		conns  map[*conn]struct{}
	}
}

// kill ends the broker without letting it write to a file, a client or a broker.
func (p *process) kill() {
	p.muted.Store(true)
	p.mu.Lock()
	conns := p.mu.conns
	p.mu.killed, p.mu.conns = true, nil
	p.mu.Unlock()
	for c := range conns {
		c.Close()
	}
	p.broker.Abort()
}

func (p *process) beforeIO(vfs.Op, string, int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.killed {
		return errKilled
	}
	return nil
}

// dial exempts ZooKeeper from kill: closing the session spares the test the wait
// for its timeout.
func (p *process) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	nc, err := peer.DialTCP(ctx, network, addr)
	if err != nil || addr == p.zookeeper {
		return nc, err
	}
	return p.track(nc), nil
}

type conn struct {
	net.Conn
	p *process
}

func (p *process) track(nc net.Conn) net.Conn {
	c := &conn{nc, p}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.killed {
		nc.Close()
	} else {
		p.mu.conns[c] = struct{}{}
	}
	return c
}

func (c *conn) Close() error {
	c.p.mu.Lock()
	delete(c.p.mu.conns, c)
	c.p.mu.Unlock()
	return c.Conn.Close()
}

// port is a socket that stays bound while its broker is down, so that no other
// test can take the address. Its goroutine ends when the socket is closed.
type port struct {
	requested string // the address as configured
	socket    net.Listener
	user      atomic.Pointer[listener] // nil while the broker is down
}

func (p *port) serve() {
	for {
		nc, err := p.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond) // out of file descriptors
			continue
		}
		if l := p.user.Load(); l != nil {
			select {
			case l.accepted <- nc:
				continue
			case <-l.closed:
			}
		}
		nc.Close()
	}
}

// listener is a process's use of a port.
type listener struct {
	p        *process
	port     *port
	accepted chan net.Conn
	closed   chan struct{}
}

// listen reuses the ports of earlier runs, in the order in which they were bound.
func (p *process) listen(network, addr string) (net.Listener, error) {
	l := &listener{p: p, accepted: make(chan net.Conn), closed: make(chan struct{})}
	ports := &p.node.ports
	ports.Lock()
	defer ports.Unlock()
	for _, l.port = range ports.all {
		if l.port.requested == addr && l.port.user.CompareAndSwap(nil, l) {
			return l, nil
		}
	}
	socket, err := net.Listen(network, addr)
	if err != nil {
		return nil, err
	}
	l.port = &port{requested: addr, socket: socket}
	l.port.user.Store(l)
	ports.all = append(ports.all, l.port)
	p.node.accepting.Go(l.port.serve)
	return l, nil
}

func (l *listener) Addr() net.Addr { return l.port.socket.Addr() }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.accepted:
		return l.p.track(nc), nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	if l.port.user.CompareAndSwap(l, nil) {
		close(l.closed)
	}
	return nil
}

// logHandler drops the errors that a killed broker logs about its lost disk.
type logHandler struct {
	slog.Handler
	p *process
}

func (h logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.Handler.Enabled(ctx, level) && !h.p.muted.Load()
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{h.Handler.WithAttrs(attrs), h.p}
}

func (h logHandler) WithGroup(name string) slog.Handler {
	return logHandler{h.Handler.WithGroup(name), h.p}
}

// scratchFS skips fsync: the data does not outlive the test, let alone power loss.
type scratchFS struct{ vfs.FS }

type scratchFile struct{ vfs.File }

func (s scratchFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return scratchFile{f}, nil
}

func (scratchFS) SyncDir(string) error                  { return nil }
func (scratchFS) OpenVolume(string) (vfs.Volume, error) { return vfs.NoVolume, nil }
func (scratchFile) Sync() error                         { return nil }
