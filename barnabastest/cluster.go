package barnabastest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"barnabas/internal/broker"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// timeout bounds each wait for the cluster. It allows for an overloaded machine.
const timeout = time.Minute

// Cluster is one or more running brokers. Addrs and ZooKeeper may be called from
// any goroutine. The other methods may call Fatal on the test that was given to
// [Start], so call them from that test's goroutine.
type Cluster struct {
	tb        testing.TB
	logger    *slog.Logger
	zookeeper string
	addrs     []string
	registry  []string
	nodes     []*node // by broker id
	voters    int     // the first nodes; 0 with a separate ZooKeeper
	orphans   []session
	bootstrap broker.Bootstrap
}

// node is what outlasts the restarts of a broker.
type node struct {
	config   *config.Broker
	process  *process // nil while the broker is down
	starting *startup // nil unless it waits for a majority of the voters

	accepting sync.WaitGroup // the goroutines of the ports
	ports     struct {
		sync.Mutex
		all []*port
	}
}

// startup is a broker.Start in progress.
type startup struct {
	process *process
	cancel  context.CancelFunc
	result  chan error
}

// Start starts a cluster, and returns when every broker serves and the topics
// have leaders. The cluster and its data are removed when the test ends. Any
// error fails the test.
func Start(tb testing.TB, options ...Option) *Cluster {
	tb.Helper()
	c := &Cluster{tb: tb}
	o, err := newOptions(options)
	c.check("invalid option", err)
	c.bootstrap.Credentials = o.firstUsers
	if c.logger = o.logger; c.logger == nil {
		c.logger = slog.New(slog.NewTextHandler(tb.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	}

	// Not tb.TempDir: it keeps a comma in the test's name, which would split log.dirs.
	dir, err := os.MkdirTemp("", "barnabastest")
	c.check("creating the data directory", err)
	tb.Cleanup(func() { c.check("removing the data directory", os.RemoveAll(dir)) })

	for range o.brokers {
		c.nodes = append(c.nodes, &node{})
	}
	if c.voters = o.voters; c.voters == 0 {
		c.check("starting ZooKeeper", c.startZooKeeper())
	}
	tb.Cleanup(c.close)

	quorum := make([]map[string]string, o.brokers)
	if c.voters > 0 {
		quorum = c.reserveVoterPorts(cmp.Or(o.properties["listeners"], defaultListeners))
	}
	for _, w := range o.warnings() {
		c.logger.Warn("configuration warning", "warning", w.String())
	}

	for id, n := range c.nodes {
		n.config, err = o.brokerConfig(id, filepath.Join(dir, strconv.Itoa(id)), c.zookeeper, quorum[id])
		c.check("invalid property", err)
		if c.start(id); id >= c.voters-1 { // a new quorum needs all of its voters
			c.awaitStarts()
		}
	}

	for _, n := range c.nodes {
		c.addrs = append(c.addrs, n.process.broker.Info().Advertised[0].Address())
		if url := n.process.broker.Info().Registry; url != "" {
			c.registry = append(c.registry, url)
		}
	}

	c.settle()
	c.createTopics(o)
	c.createDeclared(o.declared)
	return c
}

// Addrs returns the host:port of each broker's first listener, in order of
// broker id. A broker keeps its address across restarts.
func (c *Cluster) Addrs() []string { return slices.Clone(c.addrs) }

// SchemaRegistryURLs returns the URL of each broker's schema registry, in order of broker id,
// or nil without [WithSchemaRegistry]. All have the same schemas. Like Addrs, it may be called
// from any goroutine, and the addresses outlast restarts.
func (c *Cluster) SchemaRegistryURLs() []string { return slices.Clone(c.registry) }

// ZooKeeper returns the host:port of the cluster's ZooKeeper, which keeps running
// while brokers are down. With [WithVoters] it lists each voter's, separated by commas.
func (c *Cluster) ZooKeeper() string { return c.zookeeper }

// Leader returns the id of the broker that leads a partition, or -1 if none does.
func (c *Cluster) Leader(topic string, partition int) int {
	if b := c.controller(); b != nil {
		if p := b.Metadata().Partition(topic, int32(partition)); p != nil {
			return int(p.Leader)
		}
	}
	return -1
}

// Stop shuts a broker down cleanly, as SIGTERM does, and returns when the others
// have taken over. It does nothing if the broker is down.
func (c *Cluster) Stop(id int) {
	c.tb.Helper()
	c.createInternalTopics(id)
	if p := c.detach(id); p != nil {
		c.orphan(p)
		c.check(fmt.Sprint("stopping broker ", id), p.broker.Stop())
		c.settle()
	}
}

// Kill ends a broker as kill -9 does: requests in flight get no response, and the
// next start recovers the logs. Its ZooKeeper session ends at once, and Kill
// returns when the others have taken over. It does nothing if the broker is down.
func (c *Cluster) Kill(id int) {
	c.tb.Helper()
	c.createInternalTopics(id)
	if p := c.detach(id); p != nil {
		c.orphan(p)
		p.kill()
		c.settle()
	}
}

// Restart starts a broker again with its address and data, after a Stop if it is
// running. It returns when the broker is in sync wherever there is a leader.
func (c *Cluster) Restart(id int) {
	c.tb.Helper()
	c.Stop(id)
	c.start(id)
	c.settle()
}

func (c *Cluster) check(what string, err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatalf("barnabastest: %s: %v", what, err)
	}
}

func (c *Cluster) startZooKeeper() error {
	k, err := keeper.Open(keeper.Options{Logger: c.logger})
	if err != nil {
		return err
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return errors.Join(err, k.Close())
	}
	c.zookeeper = socket.Addr().String()
	served := make(chan error, 1)
	go func() { served <- k.Serve(socket) }()
	c.tb.Cleanup(func() {
		if err := errors.Join(k.Close(), <-served); err != nil && !errors.Is(err, keeper.ErrClosed) {
			c.tb.Errorf("barnabastest: ZooKeeper: %v", err)
		}
	})
	return nil
}

// start begins to start a broker; awaitStarts completes it.
func (c *Cluster) start(id int) {
	ctx, cancel := context.WithCancel(context.Background())
	n := c.nodes[id]
	p := &process{node: n}
	if c.voters == 0 {
		p.zookeeper = c.zookeeper
	}
	p.mu.conns = map[*conn]struct{}{}
	s := &startup{p, cancel, make(chan error, 1)}
	n.starting = s
	go func() {
		var err error
		p.broker, err = broker.Start(ctx, broker.Options{
			// Not "broker": many lines use that key for a peer.
			Config: n.config, Logger: slog.New(logHandler{c.logger.Handler(), p}).With("node", id),
			FS: vfs.NewFaulty(scratchFS{vfs.OS}, p.beforeIO), Listen: p.listen, Dial: p.dial,
			BootID:    "barnabastest", // no test outlives the page cache
			Bootstrap: c.bootstrap,
		})
		s.result <- err
	}()
}

func (c *Cluster) awaitStarts() {
	c.tb.Helper()
	for id, n := range c.nodes {
		if n.starting != nil {
			c.check(fmt.Sprint("starting broker ", id), n.awaitStart(timeout))
		}
	}
}

// awaitStart cancels the startup after limit.
func (n *node) awaitStart(limit time.Duration) error {
	s := n.starting
	defer s.cancel()
	defer time.AfterFunc(limit, s.cancel).Stop()
	err := <-s.result
	if n.starting = nil; err == nil {
		n.process = s.process
	}
	return err
}

// detach takes a broker's process out of the cluster; nil if it is down.
func (c *Cluster) detach(id int) *process {
	c.tb.Helper()
	if id < 0 || id >= len(c.nodes) {
		c.tb.Fatalf("barnabastest: there is no broker %d: the ids are 0 to %d", id, len(c.nodes)-1)
	}
	if n := c.nodes[id]; n.starting != nil {
		_ = n.awaitStart(0) // it fails, unless it had completed
	}
	p := c.nodes[id].process
	c.nodes[id].process = nil
	if p != nil {
		select {
		case err := <-p.broker.Failed():
			c.tb.Errorf("barnabastest: broker %d failed: %v", id, err)
		default:
		}
	}
	return p
}

// close kills all brokers together, so that none reports the loss of another.
func (c *Cluster) close() {
	var running []*process
	for id := range c.nodes {
		if p := c.detach(id); p != nil {
			p.muted.Store(true)
			running = append(running, p)
		}
	}
	for _, p := range running {
		p.kill()
	}
	for _, n := range c.nodes {
		for _, p := range n.ports.all {
			p.socket.Close()
		}
		n.accepting.Wait()
	}
}

// controller returns the broker that is the active controller, or nil.
func (c *Cluster) controller() *broker.Broker {
	for _, n := range c.nodes {
		if n.process != nil && n.process.broker.Controller().IsActive() {
			return n.process.broker
		}
	}
	return nil
}

func (c *Cluster) createTopics(o *options) {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	conf := c.nodes[0].config
	for name, partitions := range o.topics {
		topic := controller.NewTopic{Name: name, Config: o.topicConfigs[name], Assignment: make([][]int32, partitions)}
		_, err := conf.Topic(topic.Config)
		c.check("invalid config of topic "+name, err)
		for p := range partitions {
			for r := range min(conf.Int("default.replication.factor"), o.brokers) {
				topic.Assignment[p] = append(topic.Assignment[p], int32((p+r)%o.brokers))
			}
		}
		c.check("creating topic "+name, c.controller().CreateTopic(ctx, topic))
		c.await("topic "+name, func(m *metadata.Cache) bool {
			t := m.Topic(name)
			return t != nil && len(t.Partitions) == partitions && c.settled(m)
		})
	}
}

func (c *Cluster) settle() {
	c.tb.Helper()
	if !c.hasMajority() {
		return
	}
	c.closeOrphans()
	c.awaitStarts()
	c.await("the brokers to agree on leaders and ISRs", c.settled)
}

// await waits until the metadata of every running broker meets a condition.
func (c *Cluster) await(what string, ok func(*metadata.Cache) bool) {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for id, n := range c.nodes {
		if n.process == nil {
			continue
		}
		if m := n.process.broker.Metadata(); !m.WaitFor(func() bool { return ok(m) }, ctx.Done()) {
			c.tb.Fatalf("barnabastest: timed out after %v waiting for %s on broker %d", timeout, what, id)
		}
	}
}

func (c *Cluster) running(id int32) bool {
	return id >= 0 && int(id) < len(c.nodes) && c.nodes[id].process != nil
}

// settled reports whether metadata lists exactly the running brokers, and whether
// they lead and are in sync wherever they can be.
func (c *Cluster) settled(m *metadata.Cache) bool {
	cluster := m.Cluster()
	for id := range int32(len(c.nodes)) {
		if c.running(id) != (cluster.Broker(id) != nil) {
			return false
		}
	}
	for _, t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader < 0 && !slices.ContainsFunc(p.ISR, c.running) {
				continue // it waits for a broker that is down
			}
			if !c.running(p.Leader) || slices.ContainsFunc(p.Replicas, func(id int32) bool { return c.running(id) != slices.Contains(p.ISR, id) }) {
				return false
			}
		}
	}
	return c.running(cluster.ControllerID)
}
