package health

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/replica"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

const (
	testTimeout  = 3 * time.Second
	testInterval = testTimeout / ticksPerTimeout
)

// link leads from one broker to another.
type link struct{ from, to int32 }

// cluster runs monitors in virtual time, on a ZooKeeper in memory. Their peers are mocks that
// respond to every probe that arrives.
type cluster struct {
	t       *testing.T
	ctx     context.Context
	server  *keeper.Server
	nodes   map[int32]*node
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		losesLarge    func(link) bool
		crashed       int32        // the broker whose port is closed, or 0
		small, padded map[link]int // probes sent
	}
}

// node is a broker's session, and its monitor if it runs one.
type node struct {
	c       *cluster
	id      int32
	epoch   int64
	zk      *zookeeper.Client
	monitor *Monitor

	requests, responses gate // to and from ZooKeeper
	events              gate // from the session to the monitor

	mu struct {
		sync.Mutex
		views []View
		conn  net.Conn // to ZooKeeper
	}
}

// gate holds back those who pass it while it is shut.
type gate struct {
	mu     sync.Mutex
	opened chan struct{}
}

func (g *gate) shut() (open func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	opened := make(chan struct{})
	g.opened = opened
	return func() { close(opened) }
}

func (g *gate) pass(ctx context.Context) {
	g.mu.Lock()
	opened := g.opened
	g.mu.Unlock()
	if opened != nil {
		await(ctx, opened)
	}
}

// gatedConn is a node's connection to ZooKeeper.
type gatedConn struct {
	net.Conn
	n *node
}

func (c gatedConn) Write(p []byte) (int, error) {
	c.n.requests.pass(c.n.c.ctx)
	return c.Conn.Write(p)
}

func (c gatedConn) Read(p []byte) (int, error) {
	defer c.n.responses.pass(c.n.c.ctx)
	return c.Conn.Read(p)
}

// inCluster runs f with the registered brokers 1 to brokers, of which the first monitors run a monitor.
func inCluster(t *testing.T, brokers, monitors int32, f func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		server, err := keeper.Open(keeper.Options{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		c := &cluster{t: t, ctx: ctx, server: server, nodes: map[int32]*node{}}
		c.loseLargePackets(func(link) bool { return false })
		c.takeProbes()
		defer func() {
			cancel()
			for _, n := range c.nodes {
				n.zk.Close()
			}
			c.running.Wait()
			c.check(server.Close())
		}()

		for id := int32(1); id <= brokers; id++ {
			n := c.connect(id)
			n.register()
			n.report()
		}
		for id := int32(1); id <= monitors; id++ {
			c.nodes[id].startMonitor()
		}
		synctest.Wait()
		f(c)
	})
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// advance lets virtual time pass, and waits until all have done what was due.
func (c *cluster) advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (c *cluster) connect(id int32) *node {
	n := &node{c: c, id: id}
	zk, err := zookeeper.New(zookeeper.Options{Connect: "zookeeper", Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := c.server.Dial(ctx)
		n.mu.Lock()
		defer n.mu.Unlock()
		n.mu.conn = conn
		return gatedConn{conn, n}, err
	}})
	c.check(err)
	n.zk, c.nodes[id] = zk, n
	c.check(zk.Start(c.ctx))
	return n
}

func (n *node) register() {
	endpoint := znode.Endpoint{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "broker", Port: n.id}
	data := znode.Broker{Version: 4, Endpoints: []znode.Endpoint{endpoint}}.Encode()
	_, _, err := n.zk.CreateRecursive(n.c.ctx, znode.BrokerPath(n.id), data, zookeeper.Ephemeral)
	n.c.check(err)

	stat, _, err := n.zk.Exists(n.c.ctx, znode.BrokerPath(n.id))
	n.c.check(err)
	n.epoch = stat.Czxid
}

// report publishes a report that accuses some brokers, as the node's monitor would.
func (n *node) report(accused ...int32) {
	h := znode.Health{Epoch: n.epoch}
	for _, id := range accused {
		h.Unreachable = append(h.Unreachable, znode.Unreachable{Broker: id, Epoch: n.c.nodes[id].epoch, Reason: "silent"})
	}
	n.c.check(New(Options{BrokerID: n.id, ZooKeeper: n.zk}).publish(n.c.ctx, h.Encode()))
}

func (n *node) startMonitor() {
	none, log := func() []string { return nil }, slog.New(slog.DiscardHandler)
	replicas := replica.NewManager(replica.Options{BrokerID: n.id, Logger: log})
	n.monitor = New(Options{
		BrokerID: n.id, Timeout: testTimeout, ZooKeeper: n.zk, Disk: WatchDisk(vfs.NewMem()),
		Replicas: replicas, Metadata: metadata.New(),
		LogDirs: []string{"/data"}, FullDirs: none, OnlineDirs: none,
		Listeners: []string{"PLAINTEXT"}, Dialer: func(string) peer.Dialer { return n },
		AllBarnabas: func() bool { return true }, Controller: func() int32 { return 1 },
		Logger: log,
		Changed: func(v View) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.mu.views = append(n.mu.views, v)
		},
	})

	n.c.running.Go(func() {
		defer replicas.Close()
		n.monitor.Run(n.c.ctx)
	})
	n.c.running.Go(func() {
		for e := range n.zk.Events() {
			n.events.pass(n.c.ctx)
			n.monitor.Event(e)
		}
	})
}

// Dial connects the node's monitor to the mock of a peer.
func (n *node) Dial(_ context.Context, address string) (net.Conn, error) {
	l := link{from: n.id}
	if _, err := fmt.Sscanf(address, "broker:%d", &l.to); err != nil {
		return nil, err
	}
	if n.c.hasCrashed(l.to) {
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	n.c.running.Go(func() { n.c.respond(far, l) })
	return near, nil
}

func (c *cluster) respond(conn net.Conn, l link) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		if !c.deliver(l, len(request) > len(padding)) {
			continue
		}

		correlationID := request[4:8]
		if _, err := conn.Write(append([]byte{0, 0, 0, 4}, correlationID...)); err != nil {
			return
		}
	}
}

// deliver counts a probe, and reports whether it arrives.
func (c *cluster) deliver(l link, padded bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !padded {
		c.mu.small[l]++
		return true
	}
	c.mu.padded[l]++
	return !c.mu.losesLarge(l)
}

func (c *cluster) loseLargePackets(on func(link) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.losesLarge = on
}

// crash closes a broker's port, and opens any other.
func (c *cluster) crash(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.crashed = id
}

func (c *cluster) hasCrashed(id int32) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.crashed == id
}

// takeProbes returns how many probes each link has carried since the last call.
func (c *cluster) takeProbes() (small, padded map[link]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	small, padded = c.mu.small, c.mu.padded
	c.mu.small, c.mu.padded = map[link]int{}, map[link]int{}
	return small, padded
}

// takeViews returns the views that the monitor has passed on since the last call.
func (n *node) takeViews() []View {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	views := n.mu.views
	n.mu.views = nil
	return views
}

// requestsDuring returns how many requests the node sends to ZooKeeper because of f.
func (n *node) requestsDuring(f func()) int64 {
	synctest.Wait()
	before := n.zk.Counters().Latency.Snapshot().Count
	f()
	synctest.Wait()
	return n.zk.Counters().Latency.Snapshot().Count - before
}
