package zkauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/zookeeper"
)

// ConfigureServer sets the embedded server's authentication from the JAAS section
// Server and ZooKeeper's system properties, and its MaxBuffer unless that is set.
func ConfigureServer(jvm Properties, o *keeper.Options) error {
	limit, err := maxBuffer(jvm)
	if err != nil {
		return err
	}
	o.MaxBuffer = cmp.Or(o.MaxBuffer, limit)
	if o.Auth.Passwords, err = serverPasswords(jvm); err != nil {
		return err
	}
	if o.Auth.RequiredSchemes, err = requiredSchemes(jvm); err != nil {
		return err
	}
	if slices.Equal(o.Auth.RequiredSchemes, []string{"sasl"}) && o.Auth.Passwords == nil {
		return errors.New("SASL is required of ZooKeeper clients, but the JAAS file has no Server section")
	}
	for scheme, property := range map[string]string{"sasl": "zookeeper.superUser", "x509": "zookeeper.X509AuthenticationProvider.superUser"} {
		if id := jvm.Property(property); id != "" {
			o.Auth.SuperUsers = append(o.Auth.SuperUsers, jute.ID{Scheme: scheme, ID: id})
		}
	}
	return nil
}

func serverPasswords(jvm Properties) (map[string]string, error) {
	entries, err := section(jvm, "zookeeper.sasl.serverconfig", "Server")
	if len(entries) == 0 {
		return nil, err
	}
	if slices.ContainsFunc(entries, isKerberos) {
		return nil, errors.New("the JAAS section Server uses Kerberos, but the embedded ZooKeeper supports only DIGEST-MD5 (user_NAME options)")
	}
	passwords := map[string]string{}
	for _, e := range entries {
		for option, password := range e.Options {
			if user, ok := strings.CutPrefix(option, "user_"); ok {
				passwords[user] = password
			}
		}
	}
	return passwords, nil
}

// requiredSchemes accepts only schemes that verify a credential: anyone can claim
// a digest or ip identity.
func requiredSchemes(jvm Properties) ([]string, error) {
	if isTrue(jvm.Property("zookeeper.sessionRequireClientSASLAuth")) || jvm.Property("zookeeper.requireClientAuthScheme") != "" {
		return []string{"sasl"}, nil
	}
	if !isTrue(jvm.Property("zookeeper.enforce.auth.enabled")) {
		return nil, nil
	}
	text := jvm.Property("zookeeper.enforce.auth.schemes")
	schemes := strings.Split(strings.ReplaceAll(text, " ", ""), ",")
	if slices.ContainsFunc(schemes, func(s string) bool { return s != "sasl" && s != "x509" }) {
		return nil, fmt.Errorf("-Dzookeeper.enforce.auth.schemes=%s: expected sasl, x509 or both", text)
	}
	return schemes, nil
}

// ServerSettings are the keys of zookeeper.properties that ConfigureServer and
// ServerTLS read, each as the system property "zookeeper." + key.
var ServerSettings = []string{
	"sessionRequireClientSASLAuth", "requireClientAuthScheme", "enforce.auth.enabled", "enforce.auth.schemes",
	"superUser", "X509AuthenticationProvider.superUser", "sasl.serverconfig",
	"ssl.keyStore.password", "ssl.trustStore.password", "ssl.enabledProtocols", "ssl.ciphersuites",
}

// ServerProperties lets zookeeper.properties override system properties, as
// ZooKeeper does.
type ServerProperties struct {
	File map[string]string
	JVM  Properties
}

// Property implements Properties.
func (p ServerProperties) Property(name string) string {
	return cmp.Or(p.File[strings.TrimPrefix(name, "zookeeper.")], p.JVM.Property(name))
}

// UnsupportedRestrictions are the keys of zookeeper.properties that limit access
// and that the embedded server cannot enforce.
var UnsupportedRestrictions = []string{"ssl.crl", "ssl.ocsp", "ssl.authProvider"}

// ServerTLS loads the stores of a standalone server. They default to those that
// zookeeper.properties or the system properties name.
func ServerTLS(jvm ServerProperties, keyStore, trustStore string) (*tls.Config, error) {
	setting := func(key string) string { return jvm.Property("zookeeper." + key) }
	for _, key := range UnsupportedRestrictions {
		if value := setting(key); value != "" && !strings.EqualFold(value, "false") {
			return nil, fmt.Errorf("%s restricts access and is not supported; remove it or run Apache ZooKeeper", key)
		}
	}
	keyStore = cmp.Or(keyStore, setting("ssl.keyStore.location"))
	if auth := setting("ssl.clientAuth"); !strings.EqualFold(auth, "none") {
		if trustStore = cmp.Or(trustStore, setting("ssl.trustStore.location")); trustStore == "" && auth != "" {
			return nil, errors.New("ssl.clientAuth needs ssl.trustStore.location")
		}
	}
	list := func(name string) []string { return strings.Fields(strings.ReplaceAll(jvm.Property(name), ",", " ")) }
	s := keystore.Files(keyStore, trustStore)
	s.Keys.Password, s.Trusted.Password = jvm.Property("zookeeper.ssl.keyStore.password"), jvm.Property("zookeeper.ssl.trustStore.password")
	s.Protocols, s.CipherSuites = list("zookeeper.ssl.enabledProtocols"), list("zookeeper.ssl.ciphersuites")
	return s.Server()
}

// Embedded returns the security options of a broker's embedded server, and the
// TLS configuration of keeper.ssl.listen if that is set.
func Embedded(c *config.Broker) (o keeper.Options, secure *tls.Config, err error) {
	if err := ConfigureServer(c.JVM(), &o); err != nil || c.String("keeper.ssl.listen") == "" {
		return o, nil, err
	}
	s := keystore.Files(c.String("keeper.ssl.keystore.location"), c.String("keeper.ssl.truststore.location"))
	s.Keys.Password, s.Trusted.Password = c.String("keeper.ssl.keystore.password"), c.String("keeper.ssl.truststore.password")
	if BypassesAuthorizer(c, o) && s.Trusted.Location == "" && c.String("keeper.listen") == "" {
		return o, nil, errors.New("keeper.ssl.listen would let unauthenticated clients rewrite the authorizer's ACLs; " +
			"set keeper.ssl.truststore.location, or -Dzookeeper.sessionRequireClientSASLAuth=true in KAFKA_OPTS")
	}
	if secure, err = s.Server(); err != nil {
		err = fmt.Errorf("keeper.ssl.keystore.location, keeper.ssl.truststore.location: %w", err)
	}
	return o, secure, err
}

// BypassesAuthorizer reports whether an authorizer is on while a port without
// client certificates would admit anyone to the znodes.
func BypassesAuthorizer(c *config.Broker, o keeper.Options) bool {
	return c.String("authorizer.class.name") != "" && len(o.Auth.RequiredSchemes) == 0
}

// ConnectEmbedded points a broker's client at the embedded server. Under
// zookeeper.set.acl, its znodes belong to the user of the JAAS section Client, or
// to "kafka".
func ConnectEmbedded(c *config.Broker, dialAsOwner func(ctx context.Context, address, owner string) (net.Conn, error), o *zookeeper.Options) error {
	entry, err := clientEntry(c.JVM())
	if err = errors.Join(err, applyMaxBuffer(c.JVM(), o)); err != nil {
		return err
	}
	user := "kafka"
	if entry != nil {
		user = cmp.Or(entry.Options["username"], user)
	}
	o.MaxFrame = math.MaxInt32 // the server is trusted with the whole tree
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) { return dialAsOwner(ctx, address, user) }
	if c.Bool("zookeeper.set.acl") {
		o.ACL = secureACL
	}
	return nil
}
