package cli

import (
	"fmt"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/security"
	"barnabas/internal/security/zkauth"
	"barnabas/internal/zk/zookeeper"
)

// ZooKeeperOptions is ZooKeeperOptionsFrom with a properties file, "" for none.
func ZooKeeperOptions(connect, file string) (zookeeper.Options, error) {
	props, err := ReadProperties(file)
	if err != nil {
		return zookeeper.Options{}, err
	}
	return ZooKeeperOptionsFrom(connect, props)
}

// ZooKeeperOptionsFrom combines Kafka's zookeeper.* properties with KAFKA_OPTS. As
// with Kafka's tools, a client that authenticates creates znodes with secure
// ACLs, unless zookeeper.set.acl is false.
func ZooKeeperOptionsFrom(connect string, props map[string]string) (zookeeper.Options, error) {
	o := zookeeper.Options{Connect: connect}
	secure, err := security.Client{Properties: security.FromMap(props), JVM: config.JVMOptionsFromEnv()}.ZooKeeperTLS()
	if err != nil {
		return o, err
	}
	client, setACL := zkauth.Client{JVM: config.JVMOptionsFromEnv(), TLS: secure}, props["zookeeper.set.acl"]
	if err := client.Apply(&o); err != nil || strings.EqualFold(setACL, "false") {
		return o, err
	}
	if err := client.Secure(&o); err != nil && setACL != "" {
		return o, fmt.Errorf("zookeeper.set.acl=%s: %w", setACL, err)
	}
	return o, nil
}

// NewZooKeeper returns a client that is configured by KAFKA_OPTS alone.
func NewZooKeeper(connect string) (*zookeeper.Client, error) {
	o, err := ZooKeeperOptionsFrom(connect, map[string]string{"zookeeper.set.acl": "false"})
	if err != nil {
		return nil, err
	}
	return zookeeper.New(o)
}
