package security

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/security/jaas"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/security/oauth"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Client reads the security properties of Kafka's Java clients. Commands and
// inter-broker connections both authenticate through it.
type Client struct {
	// Properties returns a property and whether it is set.
	Properties func(name string) (string, bool)
	JVM        config.JVMOptions

	dial func(ctx context.Context, network, address string) (net.Conn, error) // to identity providers
	// logins has the OAuth tokens that a broker has obtained with its previous settings. It may be nil.
	logins *oauth.Logins
	// tickets has its Kerberos tickets likewise. It may be nil.
	tickets *kerberos.Tickets
	// direct ignores the proxy variables of the environment.
	direct bool
}

// FromMap adapts a map to [Client.Properties].
func FromMap(properties map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := properties[name]
		return value, ok
	}
}

func (c Client) text(name string) string {
	value, _ := c.Properties(name)
	return strings.TrimSpace(value)
}

// TLS returns the configuration of ssl.*. Pass it through [keystore.ForHost].
func (c Client) TLS() (*tls.Config, error) {
	return keystore.FromProperties(c.Properties).WithJVMDefaults(c.JVM.Property).Client()
}

// FollowTLS is [Client.TLS] for a client that outlives its stores; see [keystore.Settings.Follow].
func (c Client) FollowTLS() (current func() *tls.Config, err error) {
	return keystore.FromProperties(c.Properties).WithJVMDefaults(c.JVM.Property).Follow()
}

// SASL returns sasl.mechanism with the credentials of sasl.jaas.config, or else
// of the section KafkaClient of the JAAS file.
func (c Client) SASL() (sasl.Mechanism, error) {
	name, l, err := c.login()
	if err != nil {
		return nil, err
	}
	return c.mechanism(name, l)
}

func (c Client) login() (mechanism string, l login, err error) {
	name := strings.ToUpper(cmp.Or(c.text("sasl.mechanism"), gssapiName))
	if loginModule(name) == "" {
		return "", l, fmt.Errorf("sasl.mechanism=%s: %w", name, ErrMechanism)
	}
	text := c.text("sasl.jaas.config")
	if _, err := jaas.ParseEntry(text + ";"); err == nil {
		text += ";" // shells swallow it, and nothing is ambiguous without it
	}
	l, err = findLogin(text, "sasl.jaas.config", c.JVM, "KafkaClient")
	return name, l, err
}

func (c Client) mechanism(name string, l login) (m sasl.Mechanism, err error) {
	if len(l.entries) == 0 {
		return nil, l.missing(name)
	}
	switch name {
	case gssapiName:
		return c.gssapi(l)
	case oauthName:
		return c.oauthBearer(l)
	}
	// Java's modules all add to one subject, and Kafka takes its first credentials.
	i := slices.IndexFunc(l.entries, hasPassword)
	if i < 0 {
		return nil, fmt.Errorf("%s: logging in with %s needs the options username and password", l.source, name)
	}
	e := l.entries[i]
	auth := scram.Auth{User: e.Options["username"], Pass: e.Options["password"], IsToken: e.Bool("tokenauth")}
	switch name {
	case "SCRAM-SHA-256":
		return auth.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return auth.AsSha512Mechanism(), nil
	}
	return plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism(), nil
}

func hasPassword(e jaas.Entry) bool {
	return e.Options["username"] != "" && e.Options["password"] != ""
}

func (c Client) gssapi(l login) (sasl.Mechanism, error) {
	e, err := l.entry(gssapiName)
	if err != nil {
		return nil, err
	}
	option, property := e.Options["serviceName"], c.text("sasl.kerberos.service.name")
	switch {
	case option == "" && property == "":
		return nil, errors.New("sasl.kerberos.service.name is not set")
	case option != "" && property != "" && option != property:
		return nil, fmt.Errorf("%s: the option serviceName differs from sasl.kerberos.service.name=%s", l.source, property)
	}
	client, err := kerberos.NewClient(e, kerberos.Options{Property: c.JVM.Property, Tickets: c.tickets})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.source, err)
	}
	return client.Mechanism(cmp.Or(option, property)), nil
}
