package weblogin

import (
	"context"
	"net"
	"net/url"
	"time"

	"barnabas/internal/config"
)

const (
	dialTimeout = 5 * time.Second
	// ownAddressTimeout is ample for a machine that can reach itself. NAT often drops the packets instead.
	ownAddressTimeout = 250 * time.Millisecond
)

// Routes map the public addresses of a server's own broker to those that it listens on. They are
// nil outside a broker.
type Routes map[string]string

// LocalRoutes lets a server in a broker reach that broker and its registry, which may have no
// URL, although the machine cannot reach its own public address.
func LocalRoutes(advertised, bound []config.Listener, registryURL string) Routes {
	routes := Routes{}
	registry, err := url.Parse(registryURL)
	hasRegistry := err == nil && registry.Port() != ""
	for _, public := range advertised {
		for _, local := range bound {
			if local.Name == public.Name {
				routes[public.Address()] = Dialable(local.Address())
			}
		}
		if hasRegistry {
			routes[net.JoinHostPort(public.Host, registry.Port())] = Dialable(registry.Host)
		}
	}
	return routes
}

// Dial tries the public address first, because ACLs may name the host that a client comes from.
// TLS is added to the result, so the certificate must have the public name either way.
func (r Routes) Dial(ctx context.Context, network, address string) (net.Conn, error) {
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
