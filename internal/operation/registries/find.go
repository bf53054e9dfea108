// Package registries finds the schema registry that a cluster's brokers serve, and decides which of a
// client's credentials that registry gets. It keeps no state.
package registries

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

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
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
	// Prefix begins the client properties that are for a registry.
	Prefix = "schema.registry."
	// sendsToken is no setting. AddLogin adds it in place of a token, which would expire.
	sendsToken = "barnabas.registry.sends.token"
	// probeTimeout bounds asking one broker, and trying its registry's address.
	probeTimeout = 5 * time.Second
)

// ErrUnreachable is in the error of Find if a broker has a registry that does not respond to this client.
var ErrUnreachable = errors.New("it cannot be reached")

// Find returns a client's properties with the address of the cluster's own schema
// registry, and with the client's TLS settings and login for it. It returns props itself
// if they name a registry or no broker serves one.
func Find(ctx context.Context, cl *kgo.Client, props map[string]string) (map[string]string, error) {
	return FindVia(ctx, cl, props, new(net.Dialer).DialContext)
}

// FindVia is Find with a function that opens the TCP connections to registries.
func FindVia(ctx context.Context, cl *kgo.Client, props map[string]string, dial secure.DialFunc) (map[string]string, error) {
	if props[Prefix+"url"] != "" {
		return props, nil
	}
	cluster, err := operation.DescribeBrokers(ctx, cl)
	if err != nil || cluster.ClusterID == nil {
		return props, err
	}
	found := WithTLS(props)
	urls, errs := make([]string, len(cluster.Brokers)), make([]error, len(cluster.Brokers))
	var probes sync.WaitGroup
	for i, broker := range cluster.Brokers {
		probes.Go(func() { urls[i], errs[i] = registryOf(ctx, cl, broker, *cluster.ClusterID, found, dial) })
	}
	probes.Wait()
	if urls = slices.DeleteFunc(urls, func(u string) bool { return u == "" }); len(urls) == 0 {
		return props, errors.Join(errs...)
	}
	found[Prefix+"url"] = strings.Join(urls, ",")
	AddLogin(found, urls)
	return found, nil
}

// WithTLS returns a copy in which the registry has the ssl properties, unless it has its own.
func WithTLS(props map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, props)
	for name := range props {
		if strings.HasPrefix(name, Prefix+"ssl.") {
			return all
		}
	}
	for name, value := range props {
		if strings.HasPrefix(name, "ssl.") {
			all[Prefix+name] = value
		}
	}
	return all
}

// AddLogin passes on the SASL password or token, unless that would expose it: SCRAM never
// sends a password, and SASL_SSL encrypts both. Only [New] makes a client that sends the token.
func AddLogin(props map[string]string, urls []string) {
	for _, name := range []string{"basic.auth.user.info", "bearer.auth.token"} {
		if props[name] != "" || props[Prefix+name] != "" {
			return
		}
	}
	mechanism := clientconn.Mechanism(props)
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

// New returns a client for the properties that Find has returned, or nil if they
// name no registry. It opens no connection.
func New(props map[string]string) (*schema.Registry, error) {
	return NewVia(props, new(net.Dialer).DialContext)
}

// NewVia is New with a function that opens the TCP connections to registries.
func NewVia(props map[string]string, dial secure.DialFunc) (*schema.Registry, error) {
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
	_, isOfNetwork := errors.AsType[net.Error](err)
	if isOfNetwork || kgo.IsRetryableBrokerErr(err) || errors.As(err, new(*kgo.ErrFirstReadEOF)) || errors.Is(err, context.Canceled) {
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
	return "", fmt.Errorf("broker %d serves a schema registry at %s, but %w; set schema.registry.url: %w", broker.NodeID, bound, ErrUnreachable, err)
}

// probeRegistry verifies that an address leads to the registry of this cluster. Behind a
// port mapping it may lead to another, whose ids name other schemas.
func probeRegistry(ctx context.Context, address, host, cluster string, props map[string]string, dial secure.DialFunc) error {
	var settings *tls.Config
	if strings.HasPrefix(address, "https:") {
		loaded, err := keystore.FromProperties(func(name string) (string, bool) {
			value, ok := props[Prefix+name]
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

func securityClient(props map[string]string) secure.Client {
	return secure.Client{Properties: secure.FromMap(props), JVM: config.JVMOptionsFromEnv()}
}
