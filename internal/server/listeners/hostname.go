package listeners

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

const lookupTimeout = 5 * time.Second

// resolver is the part of [net.Resolver] that canonicalName uses.
type resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	LookupAddr(ctx context.Context, addr string) ([]string, error)
}

// CanonicalHostname returns the host that Kafka advertises for a listener
// without one: Java's InetAddress.getLocalHost().getCanonicalHostName().
func CanonicalHostname(ctx context.Context) (string, error) {
	hostname, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("reading the host name: %w; set advertised.listeners", err)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return canonicalName(ctx, net.DefaultResolver, hostname), nil
}

// canonicalName is the reverse lookup of the host's address, preferably IPv4, if
// that name resolves back to it; otherwise it is the address. A host name that
// does not resolve, on which Java fails, is returned unchanged.
func canonicalName(ctx context.Context, r resolver, hostname string) string {
	lookup := func(host string) []netip.Addr {
		all, _ := r.LookupNetIP(ctx, "ip", host)
		for i := range all {
			all[i] = all[i].Unmap()
		}
		return all
	}
	all := lookup(hostname)
	if len(all) == 0 {
		return hostname
	}
	address := all[max(0, slices.IndexFunc(all, netip.Addr.Is4))]
	if names, _ := r.LookupAddr(ctx, address.String()); len(names) > 0 && slices.Contains(lookup(names[0]), address) {
		return strings.TrimSuffix(names[0], ".")
	}
	return address.String()
}
