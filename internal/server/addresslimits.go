package server

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"barnabas/internal/config"
)

const (
	// lookupTime bounds the lookup of one host of max.connections.per.ip.overrides.
	lookupTime = 5 * time.Second
	// lookupPause is the delay before unresolved hosts are retried.
	lookupPause = 30 * time.Second
)

// AddressLimits is max.connections.per.ip.overrides by address. It belongs to
// its creator, then to the goroutine of Run.
type AddressLimits struct {
	log     *slog.Logger
	resolve func(ctx context.Context, network, host string) ([]netip.Addr, error) // net.Resolver.LookupNetIP

	text   string            // the property value last applied
	known  map[string]string // the last resolved address of each host
	failed map[string]bool   // hosts whose last lookup failed
	limit  map[string]int
}

// NewAddressLimits returns limits that are empty until Refresh.
func NewAddressLimits(log *slog.Logger) *AddressLimits {
	return &AddressLimits{log: log, resolve: net.DefaultResolver.LookupNetIP}
}

// ByAddress returns the value for Limits.MaxPerIPOf.
func (a *AddressLimits) ByAddress() map[string]int { return a.limit }

// Refresh resolves every host if the property has changed, and otherwise the hosts
// that failed. A host that no longer resolves keeps its address, so a DNS outage
// removes no limit.
func (a *AddressLimits) Refresh(ctx context.Context, c *config.Broker) {
	text := c.String("max.connections.per.ip.overrides")
	same := text == a.text
	if same && len(a.failed) == 0 {
		return
	}

	known, failed := map[string]string{}, map[string]bool{}
	limit := map[string]int{} // not nil, so that a default limit of 0 rejects all other addresses
	for host, n := range c.ConnectionOverrides() {
		address, found := a.known[host]
		if !same || a.failed[host] {
			now, err := a.lookup(ctx, host)
			switch {
			case err == nil:
				if a.failed[host] {
					a.log.Info("resolved host in max.connections.per.ip.overrides", "host", host, "address", now)
				}
				address, found = now, true
			default:
				failed[host] = true
				if !a.failed[host] && ctx.Err() == nil { // not during shutdown
					a.warnUnresolved(host, address, err)
				}
			}
		}
		if found {
			known[host], limit[address] = address, n
		}
	}

	a.text, a.known, a.failed, a.limit = text, known, failed, limit
}

func (a *AddressLimits) warnUnresolved(host, address string, err error) {
	if address == "" {
		a.log.Warn("cannot resolve host in max.connections.per.ip.overrides; the default limit applies", "host", host, "err", err)
		return
	}
	a.log.Warn("cannot resolve host in max.connections.per.ip.overrides; keeping its last address", "host", host, "address", address, "err", err)
}

// lookup returns a host's address, preferring the first IPv4 one as Java does.
func (a *AddressLimits) lookup(ctx context.Context, host string) (string, error) {
	if address, err := netip.ParseAddr(host); err == nil {
		return address.Unmap().String(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	all, err := a.resolve(ctx, "ip", host)
	if err != nil {
		return "", err
	}
	for _, address := range all {
		if address.Unmap().Is4() {
			return address.Unmap().String(), nil
		}
	}
	return all[0].String(), nil
}

// Run applies each change of the limits until ctx ends. It needs its own goroutine
// because lookups block.
func (a *AddressLimits) Run(ctx context.Context, of *config.Dynamic, changed <-chan struct{}, set func(*config.Broker)) {
	for {
		var again <-chan time.Time
		if len(a.failed) > 0 {
			again = time.After(lookupPause)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-again:
		}
		c := of.Load()
		a.Refresh(ctx, c)
		set(c)
	}
}
