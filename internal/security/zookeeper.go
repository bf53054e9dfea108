package security

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/config"
)

// zooKeeperSystemProperties maps Kafka's properties to the system properties of
// ZooKeeper's client that they fall back to (KIP-515).
var zooKeeperSystemProperties = [][2]string{
	{"zookeeper.ssl.client.enable", "zookeeper.client.secure"},
	{"zookeeper.ssl.keystore.location", "zookeeper.ssl.keyStore.location"},
	{"zookeeper.ssl.keystore.password", "zookeeper.ssl.keyStore.password"},
	{"zookeeper.ssl.keystore.type", "zookeeper.ssl.keyStore.type"},
	{"zookeeper.ssl.truststore.location", "zookeeper.ssl.trustStore.location"},
	{"zookeeper.ssl.truststore.password", "zookeeper.ssl.trustStore.password"},
	{"zookeeper.ssl.truststore.type", "zookeeper.ssl.trustStore.type"},
	{"zookeeper.ssl.enabled.protocols", "zookeeper.ssl.enabledProtocols"},
	{"zookeeper.ssl.cipher.suites", "zookeeper.ssl.ciphersuites"},
	{"zookeeper.ssl.endpoint.identification.algorithm", "zookeeper.ssl.hostnameVerification"},
	{"zookeeper.ssl.crl.enable", "zookeeper.ssl.crl"},
	{"zookeeper.ssl.ocsp.enable", "zookeeper.ssl.ocsp"},
}

// ZooKeeperTLS returns the broker's TLS configuration towards ZooKeeper, or nil.
func ZooKeeperTLS(c *config.Broker) (*tls.Config, error) {
	return Client{Properties: c.Scoped("", ""), JVM: c.JVM()}.ZooKeeperTLS()
}

// ZooKeeperTLS returns the configuration of zookeeper.ssl.*, or nil if TLS is off.
func (c Client) ZooKeeperTLS() (*tls.Config, error) {
	set := map[string]string{}
	for _, names := range zooKeeperSystemProperties {
		value, ok := c.Properties(names[0])
		if !ok {
			value = c.JVM.Property(names[1])
			if ok = value != ""; value == "false" {
				value = "" // also how Kafka's property turns hostname verification off
			}
		}
		if ok {
			set[strings.TrimPrefix(names[0], "zookeeper.")] = value
		}
	}
	if !strings.EqualFold(set["ssl.client.enable"], "true") {
		return nil, nil
	}
	var errs []error
	for _, key := range []string{"ssl.crl.enable", "ssl.ocsp.enable"} {
		if strings.EqualFold(set[key], "true") {
			errs = append(errs, fmt.Errorf("zookeeper.%s: certificate revocation checks are not supported", key))
		}
	}
	t, err := Client{Properties: FromMap(set), JVM: c.JVM}.TLS()
	if err != nil {
		errs = append(errs, fmt.Errorf("zookeeper.ssl.*: %w", err))
	}
	return t, errors.Join(errs...)
}
