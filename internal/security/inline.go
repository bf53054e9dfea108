package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security/jaas"
	"barnabas/internal/security/oauth"

	"github.com/twmb/franz-go/pkg/sasl"
)

// A broker can be asked to connect to another cluster with the sender's credentials. The sender must
// not gain the use of the broker's files or logins, so it resolves its properties to plain values.

const (
	// optionPrefix precedes the options of the JAAS entry among inlined properties.
	optionPrefix = "jaas."
	tokenURLKey  = "sasl.oauthbearer.token.endpoint.url"
)

var (
	plainTLSKeys = []string{"ssl.enabled.protocols", "ssl.cipher.suites", "ssl.endpoint.identification.algorithm"}
	plainKeys    = []string{"client.id", "security.protocol", loginHandlerKey, tokenURLKey,
		"sasl.oauthbearer.header.urlencode", "sasl.login.refresh.window.factor", "sasl.login.connect.timeout.ms",
		"sasl.login.read.timeout.ms", "sasl.login.retry.backoff.ms", "sasl.login.retry.backoff.max.ms"}

	errInlineKerberos = errors.New("sasl.mechanism: GSSAPI, the default, would need files on the brokers; " +
		"use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER")
)

func (c Client) protocol() (useTLS, useSASL bool, err error) {
	name := strings.ToUpper(cmp.Or(c.text("security.protocol"), "PLAINTEXT"))
	if _, known := config.ParseProtocol(name); !known {
		err = errors.New("security.protocol: expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
	}
	return strings.HasSuffix(name, "SSL"), strings.HasPrefix(name, "SASL"), err
}

func (c Client) copyTo(values map[string]string, prefix string, keys []string) {
	for _, key := range keys {
		if value, set := c.Properties(key); set {
			values[prefix+key] = value
		}
	}
}

func (c Client) inlineTLS(values map[string]string, prefix string) error {
	stores, err := keystore.FromProperties(c.Properties).WithJVMDefaults(c.JVM.Property).Inline()
	for key, value := range stores {
		values[prefix+key] = value
	}
	c.copyTo(values, prefix, plainTLSKeys)
	return err
}

// Inline returns the settings for [FromInline], with the content of key stores and JAAS files.
func (c Client) Inline() (map[string]string, error) {
	values := map[string]string{}
	c.copyTo(values, "", plainKeys)
	useTLS, useSASL, err := c.protocol()
	if err == nil && useTLS {
		err = c.inlineTLS(values, "")
	}
	if err != nil || !useSASL {
		return values, err
	}

	name, l, err := c.login()
	if name == gssapiName {
		return nil, errInlineKerberos
	}
	if err == nil {
		_, err = c.mechanism(name, l)
	}
	if err != nil {
		return nil, err
	}

	values["sasl.mechanism"] = name
	entry, _ := l.entry(name) // mechanism has found an entry
	if name != oauthName {
		entry = l.entries[slices.IndexFunc(l.entries, hasPassword)]
	} else {
		// As options, since only the entry is passed on.
		entry.Options = c.withGrantProperties(entry.Options)
	}

	for key, value := range entry.Options {
		if !strings.HasPrefix(key, "ssl.") {
			values[optionPrefix+key] = value
		}
	}
	if name == oauthName {
		err = Client{Properties: FromMap(entry.Options), JVM: c.JVM}.inlineTLS(values, optionPrefix)
	}
	return values, err
}

// FromInline returns the transport and the SASL mechanism, or nil, for the result of
// [Client.Inline]. Whatever the values are, it uses no file but the system's root certificates.
func FromInline(values map[string]string,
	dial func(ctx context.Context, network, address string) (net.Conn, error)) (peer.Dialer, sasl.Mechanism, error) {
	options := map[string]string{}
	for key, value := range values {
		if strings.HasSuffix(key, "store.location") {
			return nil, nil, fmt.Errorf("%s: brokers do not read files for a link", key)
		}
		if option, found := strings.CutPrefix(key, optionPrefix); found {
			options[option] = value
		}
	}

	c := Client{Properties: FromMap(values), dial: dial, direct: true}
	if u, err := oauth.ParseURL(c.text(tokenURLKey)); err == nil && u.Scheme == "file" {
		return nil, nil, fmt.Errorf("%s: brokers do not read files for a link", tokenURLKey)
	}

	var transport peer.Dialer = peer.Plaintext{Connect: dial}
	useTLS, useSASL, err := c.protocol()
	if err == nil && useTLS {
		secure := peer.TLS{Dialer: transport}
		secure.Config, err = c.TLS()
		transport = secure
	}
	if err != nil || !useSASL {
		return transport, nil, err
	}

	name := c.text("sasl.mechanism")
	if name == gssapiName || loginModule(name) == "" {
		return nil, nil, errInlineKerberos
	}
	entry := jaas.Entry{Module: loginModule(name), Options: options}
	mechanism, err := c.mechanism(name, login{entries: []jaas.Entry{entry}, source: "sasl.jaas.config"})
	return transport, mechanism, err
}
