package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kgo"
)

// faults are the failures of one broker. Its ZooKeeper session is never affected,
// so only the failure detector can move its partitions.
type faults struct {
	silent    atomic.Bool // it and its peers receive nothing from each other
	noFetches atomic.Bool // Fetch requests to it are lost
	writeErr  atomic.Pointer[func() error]
	full      atomic.Bool
	fullDir   atomic.Pointer[string] // only this log directory is full
	healed    chan struct{}
}

// fillingFS reports no free space while a broker's disk is full.
type fillingFS struct {
	vfs.FS
	*faults
}

func (f fillingFS) Free(dir string) (free, total int64, err error) {
	if only := f.fullDir.Load(); f.full.Load() || only != nil && *only == dir {
		return 8 << 20, 1 << 30, nil
	}
	return 1 << 30, 1 << 30, nil
}

// faultyConn holds back what it reads and writes while a broker is silent.
type faultyConn struct {
	net.Conn
	ends   []*faults
	closed chan struct{}
	once   sync.Once
}

// hold waits while either end is silent, and reports whether the connection is still open.
func (c *faultyConn) hold() bool {
	for _, f := range c.ends {
		if f.silent.Load() {
			select {
			case <-f.healed:
			case <-c.closed:
				return false
			}
		}
	}
	return true
}

func (c *faultyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.hold() {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *faultyConn) Write(p []byte) (int, error) {
	if fetch := len(p) > 5 && p[4] == 0 && p[5] == 1; fetch && c.ends[1].noFetches.Load() {
		return len(p), nil
	}
	if !c.hold() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

func (c *faultyConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// startFaultyCluster starts three brokers and a topic t of three partitions. The first
// broker also uses moreDirs.
func startFaultyCluster(t *testing.T, moreDirs ...string) (c *cluster, all []*faults, heal func()) {
	healed := make(chan struct{})
	for range 3 {
		all = append(all, &faults{healed: healed})
	}
	var byAddress sync.Map
	properties := map[string]string{failureDetection: "600", "replica.fetch.backoff.ms": "50", "replica.socket.timeout.ms": "2000",
		"replica.lag.time.max.ms": "600000", "auto.leader.rebalance.enable": "false", "controlled.shutdown.enable": "false", "min.insync.replicas": "1"}
	c = startCluster(t, 3, properties, func(i int, o *Options) {
		o.FS = vfs.NewFaulty(fillingFS{vfs.OS, all[i]}, func(op vfs.Op, name string, _ int) error {
			if fail := all[i].writeErr.Load(); fail != nil && op == vfs.OpWrite && (strings.HasSuffix(name, ".log") || strings.HasSuffix(name, ".disk-check")) {
				return (*fail)()
			}
			return nil
		})
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if to, ok := byAddress.Load(address); ok && err == nil {
				conn = &faultyConn{Conn: conn, ends: []*faults{all[i], to.(*faults)}, closed: make(chan struct{})}
			}
			return conn, err
		}
		o.Listen = func(network, address string) (net.Listener, error) {
			l, err := net.Listen(network, address)
			if err == nil {
				byAddress.Store(l.Addr().String(), all[i])
			}
			return l, err
		}
	})
	if len(moreDirs) > 0 {
		c.stop(0)
		c.dirs[0] += "," + strings.Join(moreDirs, ",")
		c.start(0)
	}
	heal = sync.OnceFunc(func() {
		for _, f := range all {
			f.silent.Store(false)
			f.noFetches.Store(false)
			f.writeErr.Store(nil)
		}
		close(healed)
	})
	t.Cleanup(heal)
	until(t, "failure detection on all brokers", func() bool {
		return !slices.ContainsFunc(c.brokers, func(b *Broker) bool { return len(b.health.Verdict().View) < 3 })
	})
	c.makeTopic("t", 3)
	c.inSync("t", 3, 3)
	if err := c.produceToAll(t.Context(), c.client()); err != nil {
		t.Fatal(err)
	}
	return c, all, heal
}

func (c *cluster) produceToAll(ctx context.Context, client *kgo.Client) error {
	return client.ProduceSync(ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t", Partition: 1}, &kgo.Record{Topic: "t", Partition: 2}).FirstErr()
}

// awaitFailover waits until the other brokers lead everything without the victim,
// and checks that acks=all succeeds and that the victim is still registered.
func (c *cluster) awaitFailover(victim int) {
	c.t.Helper()
	id, other := int32(victim+1), c.brokers[(victim+1)%3]
	until(c.t, "the victim to leave all ISRs", func() bool {
		for i, b := range c.brokers {
			for p := range int32(3) {
				if i != victim && b != nil && slices.Contains(b.replicas.Partition(wire.TopicPartition{Topic: "t", Partition: p}).View().ISR, id) {
					return false
				}
			}
		}
		return true
	})
	client := c.client(kgo.DisableIdempotentWrite(), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == c.seeds()[victim] {
			return nil, syscall.ECONNREFUSED
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}))
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	defer time.AfterFunc(time.Minute, client.Close).Stop() // ctx does not abort a record that was sent
	err := c.produceToAll(ctx, client)
	for errors.Is(err, syscall.ECONNREFUSED) && ctx.Err() == nil { // it asked the victim for metadata
		err = c.produceToAll(ctx, client)
	}
	if err != nil {
		c.t.Fatalf("acks=all after the failover: %v", err)
	}
	if _, ok, err := other.zk.Exists(ctx, znode.BrokerPath(id)); !ok {
		c.t.Fatalf("the victim's registration is gone: %v", err)
	}
}

func (c *cluster) activeController() (index int) {
	until(c.t, "a controller", func() bool {
		index = slices.IndexFunc(c.brokers, func(b *Broker) bool { return b.controller.IsActive() })
		return index >= 0
	})
	return index
}

func TestSilentBrokerIsDemotedAndReturns(t *testing.T) {
	for offset, role := range []string{"controller", "other"} {
		t.Run(role, func(t *testing.T) {
			c, faults, heal := startFaultyCluster(t)
			victim := (c.activeController() + offset) % 3
			faults[victim].silent.Store(true)
			c.awaitFailover(victim)
			until(t, "the victim to step down", func() bool {
				b := c.brokers[victim]
				return !b.controller.IsActive() && !slices.ContainsFunc(b.replicas.Partitions(), func(p *replica.Partition) bool { return p.View().Role == replica.Leader })
			})
			until(t, "the victim to know the controller", func() bool {
				return c.brokers[victim].metadata.Cluster().ControllerID == int32(c.activeController()+1)
			})
			why, err := c.brokers[c.activeController()].controller.Why(t.Context(), "t")
			if want := fmt.Sprintf("Broker %d is suspect: unreachable", victim+1); !strings.Contains(fmt.Sprint(why), want) {
				t.Errorf("why says %q (%v), want %q", why, err, want)
			}
			heal()
			c.inSync("t", 3, 3)
			c.same("t", 3)
		})
	}
}

func TestBrokerWithBrokenDiskHandsOver(t *testing.T) {
	for _, fault := range []string{"EIO", "hang"} {
		t.Run(fault, func(t *testing.T) {
			c, faults, heal := startFaultyCluster(t)
			victim := c.activeController()
			fail := func() error {
				if fault == "EIO" {
					return syscall.EIO
				}
				<-faults[victim].healed
				return nil
			}
			faults[victim].writeErr.Store(&fail)
			client := c.client()
			for p := range int32(3) {
				client.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: p}, nil)
			}
			c.awaitFailover(victim)
			until(t, "the victim rejects requests for every partition", func() bool {
				return !slices.ContainsFunc(c.brokers[victim].replicas.Partitions(), func(p *replica.Partition) bool {
					_, code := p.Leading(-1)
					return p.Topic == "t" && code == wire.None
				})
			})
			until(t, "the victim's metadata names the new leaders", func() bool {
				return !slices.ContainsFunc(c.brokers[victim].metadata.Topic("t").Partitions, func(p *metadata.Partition) bool { return p.Leader == int32(victim+1) })
			})
			heal()
			c.inSync("t", 3, 3)
			c.same("t", 3)
		})
	}
}

func TestFullBrokerHandsOverToTheOnlyOtherLiveReplica(t *testing.T) {
	c, faults, _ := startFaultyCluster(t)
	c.stop(2)
	c.inSync("t", 3, 2)
	faults[0].full.Store(true)
	c.awaitFailover(0)
}

func TestFollowerWithOneFullDirectoryLeavesTheISR(t *testing.T) {
	c, faults, _ := startFaultyCluster(t, t.TempDir())
	followed := slices.DeleteFunc(c.brokers[0].replicas.Partitions(), func(p *replica.Partition) bool { return p.View().Role == replica.Leader })[0]
	dir := followed.Log().Dir()
	faults[0].fullDir.Store(&dir)
	until(t, "only the full directory's replicas are out of their ISRs", func() bool {
		return !slices.ContainsFunc(c.brokers[0].replicas.Partitions(), func(p *replica.Partition) bool {
			return slices.Contains(c.brokers[1].metadata.Partition("t", p.Index).ISR, 1) == (p.Log().Dir() == dir)
		})
	})
	if err := c.produceToAll(t.Context(), c.client()); err != nil {
		t.Fatal(err)
	}
}

// Only one leader writes, so the other brokers have no I/O of their own that could hang.
func TestIdleBrokersNoticeAStallOfSharedStorage(t *testing.T) {
	c, faults, _ := startFaultyCluster(t)
	c.same("t", 3)
	hang := func() error { <-faults[0].healed; return nil }
	for _, f := range faults {
		f.writeErr.Store(&hang)
	}
	leader := c.brokers[0].metadata.Partition("t", 0).Leader
	c.client(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck())).Produce(t.Context(), &kgo.Record{Topic: "t"}, nil) // never retried
	until(t, "the stall is known to be shared", func() bool {
		verdict := c.brokers[0].health.Verdict()
		return verdict.View[leader].DiskFault != "" && verdict.SharedStall(leader)
	})
}

func TestLeaderThatServesProbesButNoFetchesHandsOver(t *testing.T) {
	c, faults, heal := startFaultyCluster(t)
	victim := (c.activeController() + 1) % 3
	faults[victim].noFetches.Store(true)
	id := int32(victim + 1)
	until(t, "another leader for each partition", func() bool {
		partitions := c.brokers[(victim+1)%3].metadata.Topic("t").Partitions
		return !slices.ContainsFunc(partitions, func(p *metadata.Partition) bool { return p.Leader == id })
	})
	heal()
	c.inSync("t", 3, 3)
}

func TestBrokerWhoseWritesCrawlHandsOver(t *testing.T) {
	c, faults, heal := startFaultyCluster(t)
	victim := c.activeController()
	crawl := func() error { // too short to count as a hang
		select {
		case <-time.After(500 * time.Millisecond):
		case <-faults[victim].healed:
		}
		return nil
	}
	faults[victim].writeErr.Store(&crawl)
	ctx, cancel := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	client := c.client()
	producing.Go(func() {
		for ctx.Err() == nil {
			_ = c.produceToAll(ctx, client) // only to keep the disks busy
		}
	})
	defer func() { cancel(); heal(); producing.Wait() }()
	c.awaitFailover(victim)
}

func TestControllerThatShutsDownIsNoSuspect(t *testing.T) {
	var log logged
	var holding atomic.Bool
	release := make(chan struct{})
	c := startCluster(t, 3, nil, func(i int, o *Options) {
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		o.FS = vfs.NewFaulty(vfs.OS, func(_ vfs.Op, name string, _ int) error {
			if i == 0 && holding.Load() && strings.Contains(name, ".kafka_cleanshutdown") {
				<-release // with its port closed and its session open
			}
			return nil
		})
	})
	until(t, "failure detection on all brokers", func() bool {
		return !slices.ContainsFunc(c.brokers, func(b *Broker) bool { return len(b.health.Verdict().View) < 3 })
	})
	log.take()
	holding.Store(true)
	var stopping sync.WaitGroup
	stopping.Go(func() { c.stop(0) })
	defer func() { close(release); stopping.Wait() }()
	until(t, "another controller", func() bool { return c.brokers[1].controller.IsActive() || c.brokers[2].controller.IsActive() })
	if text := log.take(); !strings.Contains(text, "controller that is shutting down") || strings.Contains(text, "suspect controller") {
		t.Errorf(`log = %q, want "controller that is shutting down" and no "suspect controller"`, text)
	}
}

// ISR changes travel on the control plane listener, so its links count too.
func TestControllerMovesOffABrokenControlPlaneLink(t *testing.T) {
	var controlPlane atomic.Pointer[string] // of broker 1
	properties := map[string]string{failureDetection: "600", "controlled.shutdown.enable": "false",
		"listeners": "PLAINTEXT://127.0.0.1:0,CONTROL://127.0.0.1:0", "control.plane.listener.name": "CONTROL",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROL:PLAINTEXT"}
	c := startCluster(t, 3, properties, func(i int, o *Options) {
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if blocked := controlPlane.Load(); i == 1 && blocked != nil && address == *blocked {
				return nil, syscall.EHOSTUNREACH
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	})
	address := fmt.Sprint("127.0.0.1:", c.brokers[0].Info().Listeners[1].Port)
	controlPlane.Store(&address)
	c.stop(1)
	c.start(1)
	until(t, "the third broker to be the controller", c.brokers[2].controller.IsActive)
}
