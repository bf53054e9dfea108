// Package zkauth configures ZooKeeper clients and the embedded server from what a
// Kafka installation passes to its JVM: the JAAS file and system properties.
package zkauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/security/jaas"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
	"barnabas/internal/zk/zookeeper/digestmd5"
)

// reverseLookupTimeout bounds the search for a server's canonical name.
const reverseLookupTimeout = time.Second

// ClientEntryProperty is a system property with the JAAS entry to use if there is
// no Client section. Package environment derives it from a container's variables.
const ClientEntryProperty = "barnabas.zookeeper.jaas.config"

// ErrNoIdentity reports that a client cannot own znodes.
var ErrNoIdentity = errors.New("authentication to ZooKeeper is not configured: add a Client section to the JAAS file " +
	"(-Djava.security.auth.login.config in KAFKA_OPTS), or set zookeeper.ssl.client.enable and zookeeper.ssl.keystore.location")

// Properties looks up system properties; see config.JVMOptions.
type Properties interface{ Property(name string) string }

// Client describes how to reach ZooKeeper.
type Client struct {
	JVM Properties
	TLS *tls.Config // nil for plaintext
}

// Apply sets TLS, SASL and the size limits.
func (c Client) Apply(o *zookeeper.Options) error {
	if c.TLS != nil {
		o.TLS = func(host string) *tls.Config { return keystore.ForHost(c.TLS, host) }
	}
	if err := applyMaxBuffer(c.JVM, o); err != nil {
		return err
	}
	entry, err := clientEntry(c.JVM)
	switch {
	case entry == nil:
	case isKerberos(*entry):
		o.SASL, err = kerberosLogin(*entry, c.JVM)
	default:
		o.SASL, err = digestLogin(*entry)
	}
	if err != nil {
		return fmt.Errorf("JAAS login for ZooKeeper: %w", err)
	}
	return nil
}

// Secure, called after Apply, gives new znodes Kafka's secure ACLs. The error is
// ErrNoIdentity.
func (c Client) Secure(o *zookeeper.Options) error {
	certificate := c.TLS != nil && len(c.TLS.Certificates) > 0
	if o.SASL == nil && !certificate {
		return ErrNoIdentity
	}
	o.ACL, o.RequireSASL = secureACL, !certificate
	return nil
}

// secureACL returns the ACL that Kafka gives a znode under zookeeper.set.acl.
func secureACL(path string) []jute.ACL {
	if znode.WorldWritable(path) {
		return jute.WorldACL()
	}
	acl := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "auth"}}}
	if !znode.Sensitive(path) {
		acl = append(acl, jute.ACL{Perms: jute.PermRead, ID: jute.ID{Scheme: "world", ID: "anyone"}})
	}
	return acl
}

// maxBuffer returns jute.maxbuffer, or 0 if it is not set.
func maxBuffer(jvm Properties) (int, error) {
	text := jvm.Property("jute.maxbuffer")
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 0, 32)
	if err != nil || n < 1024 {
		return 0, fmt.Errorf("-Djute.maxbuffer=%s: expected a number of bytes from 1024 to 2147483647", text)
	}
	return int(n), nil
}

func applyMaxBuffer(jvm Properties, o *zookeeper.Options) (err error) {
	o.MaxFrame, err = maxBuffer(jvm)
	o.MaxRequest = max(o.MaxFrame, zookeeper.DefaultMaxRequest)
	return err
}

// section returns a section of the JAAS file. The system property renames it, and
// then it has to exist.
func section(jvm Properties, property, defaultName string) ([]jaas.Entry, error) {
	file, err := jaas.Load(jvm.Property)
	name := cmp.Or(jvm.Property(property), defaultName)
	if err == nil && len(file[name]) == 0 && name != defaultName {
		err = fmt.Errorf("-D%s=%s: the JAAS file has no such section", property, name)
	}
	return file[name], err
}

// clientEntry returns nil if SASL is not configured.
func clientEntry(jvm Properties) (*jaas.Entry, error) {
	if !isTrue(cmp.Or(jvm.Property("zookeeper.sasl.client"), "true")) {
		return nil, nil
	}
	entries, err := section(jvm, "zookeeper.sasl.clientconfig", "Client")
	if text := jvm.Property(ClientEntryProperty); err == nil && len(entries) == 0 && text != "" {
		entry, err := jaas.ParseEntry(text)
		if err != nil {
			return nil, err
		}
		return &entry, nil
	}
	if len(entries) == 0 {
		return nil, err
	}
	return &entries[max(0, slices.IndexFunc(entries, isKerberos))], nil
}

func isTrue(text string) bool { return strings.EqualFold(text, "true") }

func isKerberos(e jaas.Entry) bool { return strings.HasSuffix(e.Module, "Krb5LoginModule") }

// digestLogin accepts any module with a username and a password, as ZooKeeper
// does: many installations name Kafka's PlainLoginModule here.
func digestLogin(e jaas.Entry) (zookeeper.SASL, error) {
	user := e.Options["username"]
	password, ok := e.Options["password"]
	if user == "" || !ok {
		return nil, fmt.Errorf("%s needs the options username and password", e)
	}
	return func(context.Context, string, string) (zookeeper.SASLSession, []byte, error) {
		return &digestmd5.Client{Username: user, Password: password}, nil, nil
	}, nil
}

func kerberosLogin(e jaas.Entry, jvm Properties) (zookeeper.SASL, error) {
	client, err := kerberos.NewClient(e, kerberos.Options{Property: jvm.Property})
	if err != nil {
		return nil, err
	}
	service, fixedHost := cmp.Or(jvm.Property("zookeeper.sasl.client.username"), "zookeeper"), ""
	if principal := jvm.Property("zookeeper.server.principal"); principal != "" {
		name, _, _ := strings.Cut(principal, "@") // krb5.conf maps the host to its realm
		if service, fixedHost, _ = strings.Cut(name, "/"); fixedHost == "" {
			return nil, fmt.Errorf("-Dzookeeper.server.principal=%s: expected service/host", principal)
		}
	}
	canonicalize := isTrue(cmp.Or(jvm.Property("zookeeper.sasl.client.canonicalize.hostname"), "true"))
	return func(ctx context.Context, host, addr string) (zookeeper.SASLSession, []byte, error) {
		if canonicalize && fixedHost == "" {
			host = cmp.Or(reverseLookup(ctx, addr), host)
		}
		return client.Mechanism(service).Authenticate(ctx, cmp.Or(fixedHost, host))
	}, nil
}

// reverseLookup returns the name of an address, or "".
func reverseLookup(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, reverseLookupTimeout)
	defer cancel()
	ip, _, _ := net.SplitHostPort(addr)
	if names, _ := net.DefaultResolver.LookupAddr(ctx, ip); len(names) > 0 {
		return strings.TrimSuffix(names[0], ".")
	}
	return ""
}
