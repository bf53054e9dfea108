package cli

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"

	"barnabas/internal/zookeeper"
)

// ZooKeeperOptions are those for a connect string and a file with Kafka's
// zookeeper.ssl.* properties, "" for none. Stores are PEM.
func ZooKeeperOptions(connect, file string) (zookeeper.Options, error) {
	o := zookeeper.Options{Connect: connect}
	props, err := ReadProperties(file)
	if err != nil || props["zookeeper.ssl.client.enable"] != "true" {
		return o, err
	}
	plain := map[string]string{}
	for name, value := range props {
		plain[strings.TrimPrefix(name, "zookeeper.")] = value
	}
	for _, name := range []string{"ssl.crl.enable", "ssl.ocsp.enable"} {
		if plain[name] == "true" {
			return o, fmt.Errorf("zookeeper.%s: revoked certificates are not looked up", name)
		}
	}
	secure, err := tlsConfig(plain)
	if err == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&tls.Dialer{Config: secure}).DialContext(ctx, "tcp", addr)
		}
	}
	return o, err
}
