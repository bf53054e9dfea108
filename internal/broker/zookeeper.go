package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"barnabas/internal/config"
	"barnabas/internal/keystore"
	"barnabas/internal/security"
	"barnabas/internal/zookeeper"
)

// zkOptions describes the connection to the ensemble or the embedded server.
func (b *Broker) zkOptions(c *config.Broker) (zookeeper.Options, error) {
	o := zookeeper.Options{SessionTimeout: sessionTimeout(c), Logger: b.log.With("part", "zookeeper")}
	if c.Bool("zookeeper.set.acl") { // Kafka too rejects it without an identity
		return o, errors.New("zookeeper.set.acl=true needs SASL or TLS towards ZooKeeper, which is not supported yet; set it to false")
	}
	if b.keeper != nil {
		// The name is for the log; Dial ignores it.
		if o.Connect = b.info.Keeper; o.Connect == "" {
			o.Connect = "embedded:0" // it listens nowhere
		}
		o.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return b.keeper.Dial(ctx) }
		return o, nil
	}
	o.Connect = c.String("zookeeper.connect")
	secure, err := security.ZooKeeperTLS(c)
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := b.dial(ctx, "tcp", addr)
		if err != nil || secure == nil {
			return conn, err
		}
		host, _, _ := net.SplitHostPort(addr) // the dial has parsed it
		client := tls.Client(conn, keystore.ForHost(secure, host))
		if err := client.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return client, nil
	}
	return o, err
}
