package ui

import (
	"context"
	"net"
	"net/url"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dialTimeout = 5 * time.Second
	// ownAddressTimeout is ample for a machine that can reach itself. NAT often drops the packets instead.
	ownAddressTimeout = 250 * time.Millisecond
)

// localRoutes maps the public addresses of the UI's own broker to those that it listens on.
type localRoutes map[string]string

// AddLocalRoutes lets the UI in a broker reach that broker and its registry, which may have no
// URL, although the machine cannot reach its own public address.
func (o *Options) AddLocalRoutes(advertised, bound []config.Listener, registryURL string) {
	o.routes = localRoutes{}
	registry, err := url.Parse(registryURL)
	hasRegistry := err == nil && registry.Port() != ""
	for _, public := range advertised {
		for _, local := range bound {
			if local.Name == public.Name {
				o.routes[public.Address()] = dialable(local.Address())
			}
		}
		if hasRegistry {
			o.routes[net.JoinHostPort(public.Host, registry.Port())] = dialable(registry.Host)
		}
	}
}

// dial tries the public address first, because ACLs may name the host that a client comes from.
// TLS is added to the result, so the certificate must have the public name either way.
func (r localRoutes) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if local, own := r[address]; own && local != address {
		impatient := net.Dialer{Timeout: ownAddressTimeout}
		if conn, err := impatient.DialContext(ctx, network, address); err == nil {
			return conn, nil
		}
		address = local
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	return dialer.DialContext(ctx, network, address)
}

// routedDialer replaces the dialer of the client properties.
func (o *Options) routedDialer() (kgo.Opt, error) {
	client := security.Client{Properties: security.FromMap(o.Properties), JVM: o.JVM}
	asked, err := client.Protection()
	dial := o.dial
	if asked.TLS {
		dial, err = client.TLSDialer(dial)
	}
	return kgo.Dialer(dial), err
}
