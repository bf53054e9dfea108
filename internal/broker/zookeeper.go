package broker

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/zk/zookeeper"
)

// ZooKeeperOptions returns the options of a session with the ensemble, without
// network access. With the embedded server it only checks the security settings.
func ZooKeeperOptions(c *config.Broker) (zookeeper.Options, error) {
	o := zookeeper.Options{Connect: c.String("zookeeper.connect"), SessionTimeout: sessionTimeout(c), Resolve: net.DefaultResolver.LookupHost}
	if c.EmbeddedKeeper() {
		_, _, err := zkauth.Embedded(c)
		return o, err
	}
	secure, err := security.ZooKeeperTLS(c)
	if err != nil {
		return o, err
	}
	client := zkauth.Client{JVM: c.JVM(), TLS: secure}
	if err := client.Apply(&o); err != nil || !c.Bool("zookeeper.set.acl") {
		return o, err
	}
	if err := client.Secure(&o); err != nil {
		return o, fmt.Errorf("zookeeper.set.acl=true: %w", err)
	}
	return o, nil
}

// voterConnectTimeout is when a broker-only node gives up on one voter and tries the
// next. A voter holds the connection during an election, which takes less.
const voterConnectTimeout = 3 * time.Second

// zooKeeperBatchSize is how many partition states share a request. With the longest topic names, that
// is about an eighth of ZooKeeper's default jute.maxbuffer.
const zooKeeperBatchSize = 200

// zkOptions describes the connection to the ensemble or the embedded server.
func (b *Broker) zkOptions(c *config.Broker) (o zookeeper.Options, err error) {
	if b.voters != nil {
		o = zookeeper.Options{Connect: cmp.Or(b.info.Keeper, "embedded:0"), SessionTimeout: sessionTimeout(c), Standalone: b.voters.Standalone()} // Connect is only logged
		if c.BrokerOnly() {
			o.Connect, o.ConnectTimeout = strings.Join(c.Quorum().Addresses(), ","), voterConnectTimeout
		}
		o.HasMultiRead = true // so do the voters of every release
		err = zkauth.ConnectEmbedded(c, b.voters.DialAsOwner, &o)
	} else {
		o, err = ZooKeeperOptions(c)
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return b.dial(ctx, "tcp", addr) }
	}
	o.BatchSize = cmp.Or(b.zkBatch, zooKeeperBatchSize)
	o.Logger = b.log.With("part", "zookeeper")
	return o, err
}
