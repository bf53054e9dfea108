package client

import (
	"context"
	"crypto/tls"

	"barnabas/internal/zk/zookeeper"
	"barnabas/internal/zk/zookeeper/digestmd5"

	"github.com/twmb/franz-go/pkg/sasl"
)

// ZooKeeperTLS connects to ZooKeeper over TLS. config returns the configuration
// for a host of the connect string, and must not return nil. A nil function means plaintext.
func ZooKeeperTLS(config func(host string) *tls.Config) ConsumerOption {
	return consumerOption(func(c *consumerConfig) { c.zookeeperTLS = config })
}

// ZooKeeperPassword logs in to ZooKeeper with SASL DIGEST-MD5. As in Kafka, the
// znodes of consumers stay writable by everyone who may connect.
func ZooKeeperPassword(user, password string) ConsumerOption {
	return ZooKeeperSASL(func(context.Context, string, string) (sasl.Session, []byte, error) {
		return &digestmd5.Client{Username: user, Password: password}, nil, nil
	})
}

// ZooKeeperSASL logs in to ZooKeeper with any mechanism, such as Kerberos. For
// each connection, start receives the server's name in the connect string and
// its address, and returns the exchange and its first token.
func ZooKeeperSASL(start func(ctx context.Context, host, addr string) (sasl.Session, []byte, error)) ConsumerOption {
	return consumerOption(func(c *consumerConfig) {
		c.zookeeperSASL = func(ctx context.Context, host, addr string) (zookeeper.SASLSession, []byte, error) {
			return start(ctx, host, addr)
		}
	})
}
