package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/schema"
	secure "barnabas/internal/security"
	"barnabas/internal/sys/loopback"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	registryPrefix = "schema.registry."
	// sendsToken is no setting. AddRegistryLogin adds it in place of a token, which would expire.
	sendsToken = "barnabas.registry.sends.token"
	// probeTimeout bounds asking one broker, and trying its registry's address.
	probeTimeout = 5 * time.Second
)

// ErrRegistryUnreachable is in the error of FindRegistry if a broker has a registry that does not respond to this client.
var ErrRegistryUnreachable = errors.New("it cannot be reached")

// NoRegistry is the error for a cluster in which FindRegistry has found none. It ends with the
// sentence that tells the command's way to name another registry.
func NoRegistry(otherwise string) error {
	return Errorf("No running broker serves a schema registry. To get one, stop a broker, and start it again as before with one more option:\n"+
		"  barnabas start --override schema.registry.listen=127.0.0.1:8081\n"+
		"That property may also go into its server.properties. %s", otherwise)
}

// FindRegistry returns a client's properties with the address of the cluster's own schema
// registry, and with the client's TLS settings and login for it. It returns props itself
// if they name a registry or no broker serves one.
func FindRegistry(ctx context.Context, cl *kgo.Client, props map[string]string) (map[string]string, error) {
	return FindRegistryVia(ctx, cl, props, new(net.Dialer).DialContext)
}

// FindRegistryVia is FindRegistry with a function that opens the TCP connections to registries.
func FindRegistryVia(ctx context.Context, cl *kgo.Client, props map[string]string, dial secure.DialFunc) (map[string]string, error) {
	if props[registryPrefix+"url"] != "" {
		return props, nil
	}
	cluster, err := operation.DescribeBrokers(ctx, cl)
	if err != nil || cluster.ClusterID == nil {
		return props, err
	}
	found := WithRegistryTLS(props)
	urls, errs := make([]string, len(cluster.Brokers)), make([]error, len(cluster.Brokers))
	var probes sync.WaitGroup
	for i, broker := range cluster.Brokers {
		probes.Go(func() { urls[i], errs[i] = registryOf(ctx, cl, broker, *cluster.ClusterID, found, dial) })
	}
	probes.Wait()
	if urls = slices.DeleteFunc(urls, func(u string) bool { return u == "" }); len(urls) == 0 {
		return props, errors.Join(errs...)
	}
	found[registryPrefix+"url"] = strings.Join(urls, ",")
	AddRegistryLogin(found, urls)
	return found, nil
}

// WithRegistryTLS returns a copy in which the registry has the ssl properties, unless it has its own.
func WithRegistryTLS(props map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, props)
	for name := range props {
		if strings.HasPrefix(name, registryPrefix+"ssl.") {
			return all
		}
	}
	for name, value := range props {
		if strings.HasPrefix(name, "ssl.") {
			all[registryPrefix+name] = value
		}
	}
	return all
}

// AddRegistryLogin passes on the SASL password or token, unless that would expose it: SCRAM never
// sends a password, and SASL_SSL encrypts both. Only [NewRegistry] makes a client that sends the token.
func AddRegistryLogin(props map[string]string, urls []string) {
	for _, name := range []string{"basic.auth.user.info", "bearer.auth.token"} {
		if props[name] != "" || props[registryPrefix+name] != "" {
			return
		}
	}
	mechanism := Mechanism(props)
	if mechanism == "" {
		return
	}

	user, password, inClear := securityClient(props).Password()
	hasToken := mechanism == "OAUTHBEARER"
	exposedAlready := (inClear || hasToken) && strings.EqualFold(props["security.protocol"], "SASL_PLAINTEXT")
	exposes := func(address string) bool {
		u, err := url.Parse(address)
		return err != nil || (u.Scheme != "https" && !loopback.IsHostInAnyZone(u.Hostname()))
	}
	if !exposedAlready && slices.ContainsFunc(urls, exposes) {
		return
	}

	if hasToken {
		props[sendsToken] = "true"
	} else if user != "" {
		props["basic.auth.user.info"] = user + ":" + password
	}
}

// NewRegistry returns a client for the properties that FindRegistry has returned, or nil if they
// name no registry. It opens no connection.
func NewRegistry(props map[string]string) (*schema.Registry, error) {
	return NewRegistryVia(props, new(net.Dialer).DialContext)
}

// NewRegistryVia is NewRegistry with a function that opens the TCP connections to registries.
func NewRegistryVia(props map[string]string, dial secure.DialFunc) (*schema.Registry, error) {
	if props[sendsToken] == "" {
		return schema.NewRegistryVia(props, dial)
	}
	tokens, err := securityClient(props).Tokens()
	if err != nil {
		return nil, err
	}
	if tokens == nil {
		return schema.NewRegistryVia(props, dial)
	}

	// Each request asks the source, since a consumer outlives its first token.
	return schema.NewRegistryVia(props, dial, sr.PreReq(func(request *http.Request) error {
		token, err := tokens(request.Context())
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+token)
		return nil
	}))
}

// registryOf returns the URL by which this client reaches a broker's registry, or "" if it has none.
func registryOf(ctx context.Context, cl *kgo.Client, broker kmsg.MetadataResponseBroker, cluster string, props map[string]string, dial secure.DialFunc) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	request := kmsg.NewPtrDescribeClusterRequest()
	request.UnknownTags.Set(wire.RegistryTag, nil)
	response, err := request.RequestWith(ctx, cl.Broker(int(broker.NodeID)))
	if _, unreachable := errors.AsType[net.Error](err); unreachable || err != nil && Retriable(err) {
		return "", fmt.Errorf("asking broker %d for its schema registry: %w", broker.NodeID, err)
	} else if err != nil {
		return "", nil // older than Kafka 2.8
	}

	var bound *url.URL
	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == wire.RegistryTag {
			bound, _ = url.Parse(string(value))
		}
	})
	if bound == nil {
		return "", nil
	}

	hosts := []string{bound.Hostname()}
	if ip, _ := netip.ParseAddr(bound.Hostname()); ip.IsUnspecified() {
		hosts = []string{broker.Host}
	} else if bound.Scheme == "https" {
		hosts = append(hosts, broker.Host) // the certificate may have only that name
	}

	for _, host := range hosts {
		address := bound.Scheme + "://" + net.JoinHostPort(host, bound.Port())
		if err = probeRegistry(ctx, address, host, cluster, props, dial); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("broker %d serves a schema registry at %s, but %w; set schema.registry.url: %w", broker.NodeID, bound, ErrRegistryUnreachable, err)
}

// probeRegistry verifies that an address leads to the registry of this cluster. Behind a
// port mapping it may lead to another, whose ids name other schemas.
func probeRegistry(ctx context.Context, address, host, cluster string, props map[string]string, dial secure.DialFunc) error {
	var settings *tls.Config
	if strings.HasPrefix(address, "https:") {
		loaded, err := keystore.FromProperties(func(name string) (string, bool) {
			value, ok := props[registryPrefix+name]
			return value, ok
		}).Load()
		if err != nil {
			return err
		}
		settings = keystore.ForHost(loaded.Client(), host)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, address, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DialContext: dial, TLSClientConfig: settings, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.Header.Get(wire.RegistryClusterHeader) != cluster {
		return fmt.Errorf("%s belongs to another server", address)
	}
	return nil
}
