package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/zk/keeper"
)

// openKeeper starts the embedded ZooKeeper when no ensemble is configured.
func (b *Broker) openKeeper(context.Context) error {
	c := b.config.Load()
	if !c.EmbeddedKeeper() {
		return nil
	}
	dir := c.String("keeper.dir")
	o, secure, err := zkauth.Embedded(c)
	if err != nil {
		return err
	}
	o.Dir, o.FS, o.Logger = dir, b.fs, b.log.With("part", "keeper")
	o.MaxConnections, o.MaxSessionTimeout = b.descriptors.Keeper, max(40*time.Second, sessionTimeout(c))
	o.Admission, o.MaxMemory = b.admission, keeperMemory()
	k, err := keeper.Open(o)
	if err != nil {
		return fmt.Errorf("keeper.dir %s: %w", absolute(dir), err)
	}
	b.keeper = k
	b.onClose("keeper", k.Close)
	if listen := c.String("keeper.listen"); listen != "" {
		socket, err := b.listen("tcp", listen)
		if err != nil {
			return fmt.Errorf("keeper.listen=%s: %w; choose another port, or none (keeper.listen=) to keep the embedded ZooKeeper inside the process", listen, err)
		}
		b.info.Keeper = socket.Addr().String()
		if zkauth.BypassesAuthorizer(c, o) {
			b.log.Warn("embedded ZooKeeper accepts unauthenticated clients, which the authorizer does not restrict", "address", b.info.Keeper)
		}
		b.serveKeeper(socket, nil)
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

// serveKeeper serves the embedded ZooKeeper at a socket until the broker stops,
// over TLS if secure is not nil.
func (b *Broker) serveKeeper(socket net.Listener, secure *tls.Config) {
	serve := b.keeper.Serve
	if secure != nil {
		serve = func(l net.Listener) error { return b.keeper.ServeTLS(l, secure) }
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := serve(socket); err != nil && b.ctx.Err() == nil {
			b.fail(fmt.Errorf("embedded ZooKeeper: %w", err))
		}
	}()
	b.onClose("keeper's listener at "+socket.Addr().String(), func() error {
		err := closeOnce(socket)()
		<-served
		return err
	})
}

func absolute(path string) string {
	if a, err := filepath.Abs(path); err == nil {
		return a
	}
	return path
}

func sessionTimeout(c *config.Broker) time.Duration {
	return c.Duration("zookeeper.session.timeout.ms")
}
