package security

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/pemstore"
)

type tlsSettings struct {
	server, client *tls.Config
	expiry         time.Time
}

func (b *builder) tls() *tlsSettings { t, err := b.readTLS(); b.ok(err); return t }
func (b *builder) readTLS() (*tlsSettings, error) {
	c := b.own
	stores, err := stores(c)
	if err != nil {
		return nil, err
	}
	auth := tls.NoClientCert
	if !usesSASL(b.listener.Protocol) || b.all.SetForListener(b.listener.Name, "ssl.client.auth") { // KIP-684
		auth = map[string]tls.ClientAuthType{"requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert}[c.String("ssl.client.auth")]
	}
	server, err := stores.Server(auth)
	if err != nil {
		return nil, fmt.Errorf("ssl.*: %w", err)
	}
	client, err := stores.Client(c.String("ssl.endpoint.identification.algorithm") != "")
	if err != nil {
		return nil, fmt.Errorf("ssl.*: %w", err)
	}
	for _, made := range []*tls.Config{server, client} {
		if err := pemstore.Limit(made, c.List("ssl.enabled.protocols"), c.List("ssl.cipher.suites")); err != nil {
			return nil, fmt.Errorf("ssl.%w", err)
		}
	}
	return &tlsSettings{server, client, server.Certificates[0].Leaf.NotAfter}, nil
}

// stores reads ssl.keystore.* and ssl.truststore.*: PEM in files or, as Kafka
// has it too, in the properties themselves (KIP-651).
func stores(c *config.Broker) (pemstore.Stores, error) {
	keys, trusted := c.String("ssl.keystore.location"), c.String("ssl.truststore.location")
	for _, s := range []struct{ key, location, text string }{
		{"ssl.keystore.type", keys, c.String("ssl.keystore.key")}, {"ssl.truststore.type", trusted, c.String("ssl.truststore.certificates")},
	} {
		if kind := c.String(s.key); kind != "PEM" && (s.location != "" || s.text != "") {
			return pemstore.Stores{}, fmt.Errorf("%s=%s: only PEM can be read: convert the store with keytool and openssl and set %s=PEM", s.key, kind, s.key)
		}
	}
	if keys == "" && c.String("ssl.keystore.key") == "" {
		return pemstore.Stores{}, errors.New("ssl.keystore.location is not set: it names a PEM file with the private key and its certificates")
	}
	s, err := pemstore.Read(keys, trusted)
	if err != nil {
		return s, err
	}
	if keys == "" {
		s.Keys = []byte(c.String("ssl.keystore.key") + "\n" + c.String("ssl.keystore.certificate.chain"))
	}
	if trusted == "" {
		s.Trusted = []byte(c.String("ssl.truststore.certificates"))
	}
	return s, nil
}
