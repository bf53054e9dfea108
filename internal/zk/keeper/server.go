package keeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/jute"
)

// ErrClosed is returned after the Server was closed.
var ErrClosed = errors.New("keeper: closed")

// Options of a Server. The zero value of each field but Dir has a default.
type Options struct {
	Dir                  string        // store directory; "": nothing is persisted (for tests)
	TickTime             time.Duration // 2 s
	MinSessionTimeout    time.Duration // 2 ticks
	MaxSessionTimeout    time.Duration // 20 ticks
	MaxClientConnections int           // per address; 0: no limit
	MaxConnections       int           // from outside the process (maxCnxns); 0: no limit
	MaxBuffer            int           // bytes of a frame (jute.maxbuffer); 4 MiB, as Kafka's clients set it
	HandshakeTimeout     time.Duration // 10 s for the first frame
	Words                []string      // four-letter words that are served (4lw.commands.whitelist), "*" all; ruok, srvr, mntr, isro
	SuperDigest          string        // "user:hash" of the super user (DigestAuthenticationProvider.superDigest); "": none
	NoTTLNodes           bool          // reject TTL nodes, as ZooKeeper does without extendedTypesEnabled
	EnforceQuota         bool          // hard limits are enforced (enforceQuota)
	ContainerInterval    time.Duration // between checks for expired containers (znode.container.checkIntervalMs); 1 min
	ContainersPerMinute  int           // maximum deletions (znode.container.maxPerMinute); 10,000
	ContainerNeverUsed   time.Duration // lifetime of a container that never had a child (znode.container.maxNeverUsedIntervalMs); 0: unlimited
	Auth                 Authentication
	Logger               *slog.Logger
	FS                   vfs.FS // holds Dir; vfs.OS

	// Admission, if set, makes a new connection evict an idle one at MaxConnections,
	// and bounds the bytes that connections hold to MaxMemory, unless that is 0.
	Admission *admission.Controller
	MaxMemory int

	store store // set by tests
}

// dataDir returns the data directory as ZooKeeper reports it.
func (o Options) dataDir() string {
	if o.Dir == "" {
		return "<memory>"
	}
	dir := filepath.Join(o.Dir, dataSubdir)
	if absolute, err := filepath.Abs(dir); err == nil {
		return absolute
	}
	return dir
}

func (o Options) containers() containerPolicy {
	return containerPolicy{every: o.ContainerInterval, neverUsed: o.ContainerNeverUsed,
		perCheck: max(1, int(float64(o.ContainersPerMinute)*o.ContainerInterval.Minutes()))}
}

func (o Options) withDefaults() (Options, error) {
	set := func(d *time.Duration, v time.Duration) {
		if *d == 0 {
			*d = v
		}
	}
	set(&o.TickTime, 2*time.Second)
	set(&o.MinSessionTimeout, 2*o.TickTime)
	set(&o.MaxSessionTimeout, 20*o.TickTime)
	set(&o.HandshakeTimeout, 10*time.Second)
	set(&o.ContainerInterval, time.Minute)

	if o.ContainersPerMinute == 0 {
		o.ContainersPerMinute = 10_000
	}
	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.MaxBuffer == 0 {
		o.MaxBuffer = 4 << 20
	}
	if o.Words == nil {
		o.Words = defaultWords
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}

	if o.TickTime < time.Millisecond || o.MinSessionTimeout < time.Millisecond || o.MinSessionTimeout > o.MaxSessionTimeout || o.MaxBuffer < 64 || o.MaxClientConnections < 0 || o.MaxConnections < 0 {
		return o, fmt.Errorf("keeper: invalid options: tick %v, session timeouts %v to %v, buffer %d, connections %d and %d",
			o.TickTime, o.MinSessionTimeout, o.MaxSessionTimeout, o.MaxBuffer, o.MaxClientConnections, o.MaxConnections)
	}
	return o, nil
}

// Server is an embedded ZooKeeper server. Its methods may be called from any
// goroutine.
type Server struct {
	o            Options
	store        store
	replication  Replication // nil for a single server
	started      time.Time
	done         chan struct{} // closed by Close
	work         wakeup.Signal // there are pending writes
	timer        wakeup.Signal // wakes expireLoop after a connect
	snapshotting atomic.Bool   // a snapshot is being taken
	full         bool          // the last commit was rejected; owned by commitLoop
	wg           sync.WaitGroup

	polling sync.Once
	pollers []*poller     // set by polling
	turn    atomic.Uint32 // round-robin index into pollers

	// mu guards the core and with it all output buffers, the listeners and the
	// connections. Nothing is read, written or committed while it is held.
	mu struct {
		sync.Mutex
		core      *core
		listeners map[net.Listener]bool // true: TLS
		conns     map[*conn]struct{}
		byClient  map[*client]*conn
		limits    limits
		closed    bool
	}
}

// Open loads or creates the store and starts the server. Clients connect through Serve
// or Dial.
func Open(o Options) (*Server, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := newServer(o)
	switch {
	case s.store != nil:
	case o.Dir == "":
		s.store = memoryStore{}
	default:
		if s.store, err = openFiles(o.FS, o.Dir, o.Logger); err != nil {
			return nil, err
		}
	}
	img, err := s.store.load()
	if err == nil {
		s.mu.core = newCore(img, newSecret(), o, s.started)
	}
	if err != nil {
		return nil, errors.Join(err, s.store.close())
	}
	s.registerLimits()
	s.wg.Go(s.commitLoop)
	s.wg.Go(s.expireLoop)
	s.wg.Go(s.containerLoop)
	return s, nil
}

func newServer(o Options) *Server {
	s := &Server{o: o, store: o.store, started: time.Now(), done: make(chan struct{}), work: wakeup.NewSignal(), timer: wakeup.NewSignal()}
	s.mu.listeners, s.mu.conns, s.mu.byClient = map[net.Listener]bool{}, map[*conn]struct{}{}, map[*client]*conn{}
	return s
}

// Serve accepts connections until the listener or the server is closed. It
// returns nil when the server was closed, and closes the listener.
func (s *Server) Serve(l net.Listener) error { return s.serve(l, false) }

// ServeTLS is Serve for clients that speak TLS.
func (s *Server) ServeTLS(l net.Listener, c *tls.Config) error {
	return s.serve(tls.NewListener(l, c), true)
}

func (s *Server) serve(l net.Listener, secure bool) error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return errors.Join(ErrClosed, l.Close())
	}
	s.mu.listeners[l] = secure
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.mu.listeners, l)
		s.mu.Unlock()
	}()

	for {
		nc, err := l.Accept()
		if err != nil {
			select {
			case <-s.done:
				return nil
			default:
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			s.o.Logger.Warn("accept failed", "err", err)
			select { // out of descriptors, perhaps: do not spin
			case <-s.done:
				return nil
			case <-time.After(100 * time.Millisecond):
			}
			continue
		}

		if err := s.attach(nc, ""); err != nil {
			s.o.Logger.Warn("ZooKeeper client connection rejected", "client", nc.RemoteAddr(), "err", err)
			_ = nc.Close()
		}
	}
}

// Dial returns a connection to the server inside this process.
func (s *Server) Dial(ctx context.Context) (net.Conn, error) { return s.DialAsOwner(ctx, "") }

// DialAsOwner is Dial for the program that embeds the server. The connection has
// the SASL identity owner and bypasses all ACLs. An empty owner has no privilege.
func (s *Server) DialAsOwner(ctx context.Context, owner string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	if err := s.attach(far, owner); err != nil {
		return nil, errors.Join(err, near.Close(), far.Close())
	}
	return near, nil
}

// Data returns the applied content of a node, or nil. The caller must not change it.
func (s *Server) Data(path string) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.mu.core.tree.get(path); n != nil {
		return n.data
	}
	return nil
}

// attach registers nc and starts serving it.
func (s *Server) attach(nc net.Conn, owner string) error {
	from := Origin{Addr: "127.0.0.1", Peer: "127.0.0.1:0", Owner: owner} // inside the process
	outside, _ := nc.RemoteAddr().(*net.TCPAddr)
	if outside != nil {
		from.Addr, from.Peer, from.Outside = outside.IP.String(), outside.String(), true
	}
	return s.attachFrom(nc, from)
}

// attachFrom is attach for a known origin. The limit per address applies at the member
// that the client dialed.
func (s *Server) attachFrom(nc net.Conn, from Origin) error {
	addr := from.Addr
	c := &conn{s: s, nc: nc, addr: addr, origin: from, usage: usage{outside: from.Outside, active: time.Now()}}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return ErrClosed
	}

	if n := len(s.mu.conns); from.Outside && s.o.MaxConnections > 0 && n >= s.o.MaxConnections && !s.evictIdleLocked(time.Now()) {
		s.mu.core.stats.rejected++
		return fmt.Errorf("keeper: too many connections: %d", n)
	}
	if s.o.MaxClientConnections > 0 && from.Hops == 0 {
		n := 0
		for other := range s.mu.conns {
			if other.addr == addr && other.origin.Hops == 0 {
				n++
			}
		}
		if n >= s.o.MaxClientConnections {
			s.mu.core.stats.rejected++
			return fmt.Errorf("keeper: too many connections from %s: %d", addr, n)
		}
	}

	c.client = s.mu.core.connected(addr, from.Peer, time.Now())
	if from.Rules != nil {
		c.client.rules = from.Rules
	}
	c.origin.Rules = c.client.rules
	if c.client.owner = from.Owner != ""; c.client.owner {
		c.client.auth = append(c.client.auth, superID, jute.ID{Scheme: "sasl", ID: from.Owner})
	}

	s.mu.conns[c] = struct{}{}
	s.mu.byClient[c.client] = c
	s.wg.Go(c.begin)
	return nil
}

// detach unregisters a connection.
func (s *Server) detach(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.detachLocked(c)
}

func (s *Server) detachLocked(c *conn) {
	s.mu.core.disconnected(c.client)
	s.accountLocked(c)
	delete(s.mu.conns, c)
	delete(s.mu.byClient, c.client)
}

// step runs f on the core, sends the resulting output and wakes the goroutines that
// now have work.
func (s *Server) step(f func(*core, time.Time)) {
	var out outputs
	s.decide(f, &out)
	out.send()
}

func (s *Server) decide(f func(*core, time.Time), out *outputs) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.mu.core
	f(c, time.Now()) // read under the lock, so that time is monotonic for the core

	for _, cl := range c.dirty {
		cl.dirty = false
		if conn := s.mu.byClient[cl]; conn != nil {
			if cl.closed && conn.nc != nil { // bound the wait for the client to read its last replies
				_ = conn.nc.SetWriteDeadline(time.Now().Add(s.o.HandshakeTimeout))
			}
			if !out.addLocked(conn) {
				conn.wakeLocked()
			}
			if cl.outstanding == 0 || cl.outstanding < maxOutstanding/2 && cl.bytes < maxOutstandingBytes/2 {
				conn.resume.Wake()
			}
			s.accountLocked(conn)
		}
	}
	c.dirty = c.dirty[:0]

	for _, n := range c.violations {
		s.o.Logger.Warn("ZooKeeper quota exceeded", "path", n.path, "quota", n.what, "usage", n.have, "limit", n.limit, "rejected", n.hard)
	}
	c.violations = c.violations[:0]
	for _, f := range c.authFailures {
		s.o.Logger.Warn("ZooKeeper client failed to authenticate", "client", f.client, "user", f.user, "err", f.err)
	}
	c.authFailures = nil

	if len(c.pending) > 0 && c.inFlight == nil {
		s.work.Wake()
	}
}

// commitLoop is the only goroutine that commits. It group-commits all writes that were
// prepared during the previous commit.
func (s *Server) commitLoop() {
	for {
		select {
		case <-s.done:
			return
		case <-s.work:
		}
		for s.commitOnce() {
		}
	}
}

func (s *Server) commitOnce() bool {
	s.mu.Lock()
	b := s.mu.core.takeBatch()
	s.mu.Unlock()
	if b == nil {
		return false
	}

	var err error
	if b.durable {
		err = s.store.commit(b)
	}
	s.step(func(c *core, now time.Time) {
		switch {
		case err == nil:
			c.committed(b, now)
		case errors.Is(err, errNotWritten):
			c.commitRejected(b, now)
		default:
			c.commitFailed(b, now)
		}
	})

	switch rejected := errors.Is(err, errNotWritten); {
	case err == nil && s.full && b.durable:
		s.full = false
		s.o.Logger.Info("transaction log is writable again")
	case rejected && !s.full:
		s.full = true
		s.o.Logger.Error("transaction log write failed; rejecting writes until it succeeds", "err", err)
	case err != nil && !rejected:
		s.o.Logger.Error("transaction log failed; rejecting writes until restart", "err", err, "unacknowledged", len(b.txns))
	}

	if err == nil && b.durable && s.store.due() {
		s.startSnapshot()
	}
	return true
}

// recordsAtOnce is how many records of a snapshot are collected under the lock:
// some tens of microseconds.
const recordsAtOnce = 256

// startSnapshot starts a snapshot unless one is in progress or the server is closing.
func (s *Server) startSnapshot() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.closed && s.snapshotting.CompareAndSwap(false, true) {
		s.wg.Go(s.takeSnapshot)
	}
}

// takeSnapshot writes a snapshot concurrently with requests.
func (s *Server) takeSnapshot() {
	defer s.snapshotting.Store(false)

	s.mu.Lock()
	snap := s.mu.core.beginSnapshot()
	tree := s.mu.core.tree
	s.mu.Unlock()

	// Records are immutable (invariant 7), so only taking them needs the lock, and they are written without it.
	w, err := s.store.snapshot(snap)
	records := make([]*record, 0, recordsAtOnce)
	for err == nil {
		select {
		case <-s.done:
			err = ErrClosed
			continue
		default:
		}
		s.mu.Lock()
		records = tree.take(recordsAtOnce, records[:0])
		s.mu.Unlock()
		if len(records) == 0 {
			break
		}
		err = w.write(records)
	}

	s.mu.Lock()
	tree.endSnapshot()
	s.mu.Unlock()
	switch {
	case w == nil:
	case err == nil:
		err = w.finish()
	default:
		w.drop()
	}
	if err != nil && !errors.Is(err, ErrClosed) {
		s.o.Logger.Warn("snapshot failed; transaction logs grow until one succeeds", "err", err)
	}
}

// containerLoop deletes empty containers and expired TTL nodes.
func (s *Server) containerLoop() {
	tick := time.NewTicker(s.o.ContainerInterval)
	defer tick.Stop()
	for {
		select {
		case <-s.done:
			return
		case <-tick.C:
			s.step((*core).expireNodes)
		}
	}
}

// expireLoop closes expired sessions.
func (s *Server) expireLoop() {
	for {
		s.mu.Lock()
		d, ok := s.mu.core.expiry.wait(time.Now())
		s.mu.Unlock()
		var tick <-chan time.Time
		if ok {
			tick = time.After(max(d, time.Millisecond))
		}
		select {
		case <-s.done:
			return
		case <-s.timer:
		case <-tick:
			s.step((*core).expire)
		}
	}
}

// Close shuts the server down and waits for its goroutines. Prepared writes are
// committed and connections closed; sessions remain in the store.
func (s *Server) Close() error {
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		s.wg.Wait()
		return nil
	}

	s.mu.closed = true
	close(s.done)
	for l := range s.mu.listeners {
		_ = l.Close()
	}
	conns := make([]net.Conn, 0, len(s.mu.conns))
	for c := range s.mu.conns {
		if c.nc != nil {
			conns = append(conns, c.nc)
		} else {
			c.mustClose = true
			c.wakeLocked()
		}
	}
	s.mu.Unlock()

	for _, nc := range conns {
		_ = nc.Close()
	}
	s.wg.Wait()
	for _, p := range s.pollers {
		p.Close()
	}

	// The commit goroutine has exited, so the writes that are still prepared are committed here.
	for s.commitOnce() {
	}
	return s.store.close()
}
