package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/config"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/storage/metafile"
	"barnabas/internal/zk/keeper"
)

// openKeeper starts the embedded ZooKeeper when no ensemble is configured. A voter thus
// votes before its logs are recovered, and until they are closed.
func (b *Broker) openKeeper(context.Context) error {
	c := b.config.Load()
	if !c.EmbeddedKeeper() {
		return nil
	}

	o, secure, err := zkauth.Embedded(c)
	if err != nil {
		return err
	}
	o.Dir, o.FS, o.Logger = c.String("keeper.dir"), b.fs, b.log.With("part", "keeper")
	o.MaxConnections, o.MaxSessionTimeout = b.descriptors.Keeper, max(40*time.Second, sessionTimeout(c))
	o.Admission, o.MaxMemory = b.admission, keeperMemory()

	if err := b.openVoters(c, o); err != nil || c.BrokerOnly() {
		return err
	}
	b.warnOfFullKeeperDisk()

	if listen := c.String("keeper.listen"); listen != "" {
		socket, err := b.listen("tcp", listen)
		if err != nil {
			return fmt.Errorf("keeper.listen=%s: %w; choose another port, or none (keeper.listen=) to keep the embedded ZooKeeper inside the process", listen, err)
		}
		b.info.Keeper = socket.Addr().String()
		if zkauth.BypassesAuthorizer(c, o) {
			b.log.Warn("embedded ZooKeeper accepts unauthenticated clients, which the authorizer does not restrict", "address", b.info.Keeper)
		}
		if c.IsSet("keeper.listen") {
			b.serveKeeper(socket, nil)
		} else {
			b.defaultKeeperPort = socket
			b.onClose("keeper's default port", closeOnce(socket))
		}
	}

	if listen := c.String("keeper.ssl.listen"); listen != "" {
		socket, err := b.listen("tcp", listen)
		if err != nil {
			return fmt.Errorf("keeper.ssl.listen=%s: %w", listen, err)
		}
		b.serveKeeper(socket, secure)
	}
	return nil
}

// serveDefaultKeeperPort follows readDynamicConfig. By default there is no port where clients are restricted,
// because whoever can write znodes can lift that, and a dynamic config can restrict them too.
func (b *Broker) serveDefaultKeeperPort(context.Context) error {
	socket := b.defaultKeeperPort
	if socket == nil {
		return nil
	}
	isWanted := func(c *config.Broker) bool { return c.String("keeper.listen") != "" }
	if !isWanted(b.config.Load()) {
		b.info.Keeper = ""
		return socket.Close()
	}

	served := b.serveKeeper(socket, nil)
	closePort := sync.OnceFunc(func() {
		_ = socket.Close() // fails only if the broker is stopping
		<-served
		if server, ok := b.voters.Local().(*keeper.Server); ok { // a voter has no default port
			server.ClosePlaintextConnections()
		}
		b.log.Info("closed the embedded ZooKeeper's port, because clients must now log in; keeper.listen keeps it open")
	})
	follow := func(_, now *config.Broker) {
		if !isWanted(now) {
			closePort()
		}
	}
	b.config.Subscribe(follow)
	follow(nil, b.config.Load())
	return nil
}

func (b *Broker) openVoters(c *config.Broker, k keeper.Options) (err error) {
	o := voters.Options{Config: c, Keeper: k, NewClusterID: b.bootstrap.ClusterID, MaxConnections: b.descriptors.Keeper + peerConnections,
		Listen: b.listen, Dial: b.dial, Logger: b.log.With("part", "quorum"), Audit: b.audit, Tickets: b.security.Tickets()}
	o.CheckStores = func() error { return b.security.CheckInterBrokerStores(b.config.Load()) }
	if c.KRaft() {
		stored, err := metafile.ResolveIdentity(b.fs, c.LogDirs(), c.ID())
		if err != nil {
			return err
		}
		o.StoredClusterID = stored.ClusterID
	}
	if b.voters, err = voters.Open(o); err != nil {
		return err
	}
	b.info.Controllers = b.voters.Listeners()
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case err := <-b.voters.Failed():
			b.fail(err)
			b.abortStart(err)
		case <-b.ctx.Done():
		}
	})
	b.onClose("keeper", func() error { watching.Wait(); return b.voters.Close() })
	return nil
}

// peerConnections are for Raft and brokers. Relayed ZooKeeper clients cannot take them,
// because the leader's server reaches its own limit first.
const peerConnections = 64

// serveKeeper serves the embedded ZooKeeper at a socket until the broker stops or the socket is closed,
// over TLS if secure is not nil. The channel is closed once it accepts no more connections.
func (b *Broker) serveKeeper(socket net.Listener, secure *tls.Config) <-chan struct{} {
	serve := b.voters.Local().Serve
	if secure != nil {
		serve = func(l net.Listener) error { return b.voters.Local().ServeTLS(l, secure) }
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := serve(socket); err != nil && b.ctx.Err() == nil && !errors.Is(err, net.ErrClosed) {
			b.fail(fmt.Errorf("embedded ZooKeeper: %w", err))
		}
	}()
	b.onClose("keeper's listener at "+socket.Addr().String(), func() error {
		err := closeOnce(socket)()
		<-served
		return err
	})
	return served
}

func sessionTimeout(c *config.Broker) time.Duration {
	return c.Duration("zookeeper.session.timeout.ms")
}
