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
	// lookupPause is the pause before hosts that were not found are looked up again.
	lookupPause = 30 * time.Second
)

// AddressLimits is max.connections.per.ip.overrides by address. It belongs to
// its creator, then to the goroutine of Run.
type AddressLimits struct {
	log     *slog.Logger
	resolve func(ctx context.Context, network, host string) ([]netip.Addr, error) // net.Resolver.LookupNetIP

	text   string            // what it was made of
	known  map[string]string // by host, the address that was found last
	failed map[string]bool   // hosts whose last lookup failed
	limit  map[string]int
}

// NewAddressLimits returns limits that are empty until Refresh.
func NewAddressLimits(log *slog.Logger) *AddressLimits {
	return &AddressLimits{log: log, resolve: net.DefaultResolver.LookupNetIP}
}

// ByAddress returns the value for Limits.MaxPerIPOf.
func (a *AddressLimits) ByAddress() map[string]int { return a.limit }

// Refresh looks up again, when the property has changed, every host of it, else
// those that were not found. A host that is not found any more keeps its
// address: a name server that is away takes no limit away.
func (a *AddressLimits) Refresh(ctx context.Context, c *config.Broker) {
	text := c.String("max.connections.per.ip.overrides")
	same := text == a.text
	if same && len(a.failed) == 0 {
		return
	}
	known, failed := map[string]string{}, map[string]bool{}
	limit := map[string]int{} // not nil: with a limit of 0 nobody else may come in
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
				if !a.failed[host] && ctx.Err() == nil { // else the broker stops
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

// lookup returns a host's address: of several the first of IPv4, as Java does.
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

// Run puts each change of the limits in force, until ctx ends. It has a
// goroutine of its own, since names may have to be looked up for it.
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
