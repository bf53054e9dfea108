package voters

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/sys/audit"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/loopback"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Options are the arguments of [Open].
type Options struct {
	// CheckStores, if set, reports why the node's broker rejects the TLS stores that are now on disk.
	CheckStores func() error

	Config *config.Broker // static properties only (invariant 2)
	// Keeper configures the ZooKeeper server. Dir, FS and Logger are required.
	Keeper keeper.Options
	// StoredClusterID is from meta.properties. NewClusterID is what a new cluster is to get,
	// and a node without data joins no other. Both are optional.
	StoredClusterID, NewClusterID string
	// ApacheLogDir is the dataLogDir of an Apache ZooKeeper that is taken over.
	ApacheLogDir   string
	Observer       bool // the node is never promoted to a voter
	MaxConnections int  // of other nodes to the controller listener

	Listen func(network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *slog.Logger
	Audit  *audit.Log // optional
	// Tickets, optional, are the broker's, which then also has a Kerberos ticket for the host of each voter.
	Tickets *kerberos.Tickets
}

// Server is a ZooKeeper server in this process: standalone, or a member of a quorum.
type Server interface {
	DialAsOwner(ctx context.Context, owner string) (net.Conn, error)
	Serve(net.Listener) error
	ServeTLS(net.Listener, *tls.Config) error
	Usage() keeper.Usage
	Data(path string) []byte
	Close() error
}

// Service is a node's part in the embedded ZooKeeper. It is safe for concurrent use.
type Service struct {
	o      Options
	log    *slog.Logger
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	local       Server       // nil on a broker-only node
	node        *quorum.Node // local, if that is a member of a quorum
	credentials *credentials // nil unless the node has a controller listener or uses one
	listener    *listener    // nil unless it has one

	stopPublishing func()         // nil unless publishDefaults was started
	prefetching    sync.WaitGroup // keepTickets

	clusterID atomic.Pointer[string] // once it is known

	// Of a broker-only node.
	lastFailure atomic.Pointer[error] // of the latest connection attempt; nil if it succeeded
	failures    logburst.Limiter[string]
	strangers   strangers
}

// Open starts the embedded ZooKeeper, or a client of it. It does not wait for
// other nodes. Close must be called.
func Open(o Options) (*Service, error) {
	s := &Service{o: o, log: o.Logger}
	s.strangers.failed = make(chan error, 1)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if o.StoredClusterID != "" {
		s.clusterID.Store(&o.StoredClusterID)
	}
	if err := s.open(); err != nil {
		return nil, errors.Join(err, s.Close())
	}

	if s.credentials != nil && !s.Standalone() && prefetcherOf(s.credentials.current()) != nil {
		s.prefetching.Go(s.keepTickets)
	}
	return s, nil
}

func (s *Service) open() error {
	c, dir := s.o.Config, s.o.Keeper.Dir
	standalone := c.OwnsKeeper() && !quorum.IsDir(s.o.Keeper.FS, dir)
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	if !standalone && !c.KRaft() { // invariant 4
		return fmt.Errorf("keeper.dir %s belongs to a quorum: set process.roles and controller.quorum.voters as on its other nodes (see docs/operate/scaling/quorum.md)", dir)
	}

	if err := s.openListener(); err != nil && standalone {
		s.log.Warn("controller listener is not opened, so no other node can join", "reason", err)
	} else if err != nil {
		return err
	}

	var err error
	switch {
	case c.BrokerOnly():
		return nil
	case standalone:
		var server *keeper.Server
		if server, err = keeper.Open(s.o.Keeper); err == nil {
			s.local = server
		}
	default:
		if s.node, err = quorum.Open(s.quorumOptions()); err == nil {
			s.local = s.node
		}
	}
	if errors.Is(err, keeper.ErrLocked) {
		return fmt.Errorf("a broker is already running in keeper.dir %s; stop it, or use other directories and ports: %w", dir, err)
	}
	if err != nil {
		return fmt.Errorf("keeper.dir %s: %w", dir, err)
	}

	if s.listener == nil {
		return nil
	}
	s.listener.start()

	publishing, cancel := context.WithCancel(s.ctx)
	published := make(chan struct{})
	s.stopPublishing = func() { cancel(); <-published }
	go func() {
		defer close(published)
		s.publishDefaults(publishing)
	}()

	if standalone && s.o.StoredClusterID == "" {
		return s.checkOwnAddress()
	}
	return nil
}

// A new sole voter tries its bootstrap address this often, within this time.
const (
	ownAddressProbes  = 16
	ownAddressTimeout = 500 * time.Millisecond
)

// checkOwnAddress fails if the only bootstrap address also leads to another node. A node
// takes a name that it advertises for its own, but so do all nodes behind a load balancer.
// An address that cannot be reached proves nothing.
func (s *Service) checkOwnAddress() error {
	c := s.o.Config
	if len(c.Quorum().Bootstrap) == 0 {
		return nil
	}
	address := c.Quorum().Bootstrap[0]
	if host, _, _ := net.SplitHostPort(address); loopback.IsHost(host) {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, ownAddressTimeout)
	defer cancel()
	for range ownAddressProbes {
		voter := s.connect(address)
		out, err := voter.Request(ctx, DescribeRequest())
		voter.Close()
		if err != nil {
			continue
		}
		if there, err := Summarize(out.(*kmsg.DescribeQuorumResponse)); err == nil && there.Leader != c.ID() {
			return fmt.Errorf("%w: controller.quorum.bootstrap.servers has only %s, which also leads to node %d, so each node would form a cluster of its own; list each voter by its own name",
				quorum.ErrVoterList, address, there.Leader)
		}
	}
	return nil
}

func (s *Service) openListener() (err error) {
	c := s.o.Config
	if !c.KRaft() {
		return nil
	}
	if closed := c.Quorum().Closed; closed != "" {
		s.log.Info("controller listener is not opened, so no other node can join", "reason", closed)
		return nil
	}
	anonymous := slices.ContainsFunc(c.Quorum().Listeners, func(l config.Listener) bool { return !c.Authenticates(l) })
	if c.OwnsKeeper() && anonymous && len(s.o.Keeper.Auth.RequiredSchemes) > 0 && !c.Bool(config.AllowUnauthenticated) {
		return errors.New("the controller listener has no authentication, which ZooKeeper's clients need; secure it, or set " + config.AllowUnauthenticated + "=true")
	}

	shared := security.Options{Logger: s.log, Tickets: s.o.Tickets}
	if s.credentials, err = loadCredentials(c, peer.Plaintext{Connect: s.connectTCP}, shared); err != nil {
		return err
	}
	s.credentials.checkStores = s.o.CheckStores
	for _, w := range s.credentials.warnings() {
		s.log.Warn("configuration warning", "detail", w)
	}
	if !c.BrokerOnly() {
		s.listener, err = bind(s)
	}
	return err
}

func (s *Service) quorumOptions() quorum.Options {
	c, q := s.o.Config, s.o.Config.Quorum()
	o := quorum.Options{NodeID: c.ID(), Dir: s.o.Keeper.Dir, LogDir: s.o.ApacheLogDir, Bootstrap: q.Bootstrap, Advertise: q.Advertised,
		Learner: s.o.Observer, ClusterID: s.o.StoredClusterID, ConfiguredClusterID: s.o.NewClusterID, Keeper: s.o.Keeper,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if s.credentials == nil {
				return nil, errors.New("the controller listener is not opened: " + q.Closed)
			}
			return s.dialStream(ctx, address, peerStream, "")
		}}
	o.DialIP = func(ctx context.Context, address, ip string) (net.Conn, error) {
		return o.Dial(context.WithValue(ctx, resolvedIP{}, ip), address)
	}
	for _, v := range q.Voters {
		o.Voters = append(o.Voters, quorum.Voter(v))
	}
	return o
}

// Close hands over Raft leadership, then closes the server and the controller listener.
func (s *Service) Close() (err error) {
	if s.stopPublishing != nil {
		s.stopPublishing()
	}
	if s.node != nil {
		err = s.node.Close() // needs its peers' connections
	}
	s.cancel()
	s.prefetching.Wait()
	if s.listener != nil {
		s.listener.close()
	}
	if s.node == nil && s.local != nil {
		err = s.local.Close()
	}
	return err
}

// Local returns the server in this process, or nil on a broker-only node.
func (s *Service) Local() Server { return s.local }

// Yield hands leadership of the quorum to another voter, if this node has it.
func (s *Service) Yield() {
	if s.node != nil {
		s.node.Yield()
	}
}

// Standalone reports whether the server is in this process and not replicated.
func (s *Service) Standalone() bool { return s.local != nil && s.node == nil }

// Listeners returns the bound controller listeners.
func (s *Service) Listeners() (bound []config.Listener) {
	if s.listener == nil {
		return nil
	}
	for i, l := range s.o.Config.Quorum().Listeners {
		l.Port = s.listener.sockets[i].Addr().(*net.TCPAddr).Port
		bound = append(bound, l)
	}
	return bound
}

// Failed returns a channel that receives a fatal error, such as a wrong voter list.
func (s *Service) Failed() <-chan error {
	if s.node == nil {
		return s.strangers.failed
	}
	return s.node.Failed()
}

// Status returns this node's view of the quorum, if it is a member of one.
func (s *Service) Status() (status quorum.Status, ok bool) {
	if s.node == nil {
		return status, false
	}
	return s.node.Status(), true
}

// Certificates returns those that the controller listeners need, by listener.
func (s *Service) Certificates() map[string][]*x509.Certificate {
	if s.credentials == nil {
		return nil
	}
	s.credentials.current() // a renewed file is otherwise read only by the next connection
	return s.credentials.servers.Certificates()
}

// Waiting returns for which nodes this one waits and why, or "" if it can reach
// a ZooKeeper that serves.
func (s *Service) Waiting() string {
	if status, ok := s.Status(); ok && !status.Serving {
		return status.Waiting
	}
	if err := s.lastFailure.Load(); err != nil {
		return fmt.Sprintf("waiting for one of the voters %s: %v", s.o.Config.Quorum(), *err)
	}
	return ""
}

// Await is [quorum.Node.Await] if this node is a member of a quorum.
func (s *Service) Await(ctx context.Context) error {
	if s.node == nil {
		return nil
	}
	return s.node.Await(ctx)
}

// DialAsOwner returns a ZooKeeper connection that has the SASL identity owner and
// bypasses all ACLs. A broker-only node connects to the voter at address; other nodes
// ignore it.
func (s *Service) DialAsOwner(ctx context.Context, address, owner string) (net.Conn, error) {
	if s.local != nil {
		return s.local.DialAsOwner(ctx, owner)
	}
	nc, err := s.dialStream(ctx, address, zooKeeperStream, owner)
	if err == nil {
		s.lastFailure.Store(nil)
		if len(s.o.Config.Quorum().Addresses()) == 1 { // there is no other to turn to
			return nc, nil
		}
		return watch(nc, func(ctx context.Context) bool { return s.reachable(ctx, address, nc.RemoteAddr()) }), nil
	}
	s.lastFailure.Store(&err)
	if _, ok := s.failures.Allow(address, time.Now()); ok && !errors.Is(err, context.Canceled) {
		s.log.Warn("connection to a voter failed", "address", address, "err", err)
	}
	return nil, err
}

// Connect returns a Service that is only a client of the voters, whatever the roles in
// c. It opens no file of theirs and no port. Close must be called.
func Connect(c *config.Broker) (s *Service, err error) {
	s = &Service{o: Options{Config: c}, log: slog.New(slog.DiscardHandler)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if s.credentials, err = loadCredentials(c, peer.Plaintext{}, security.Options{Logger: s.log}); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}
