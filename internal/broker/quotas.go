package broker

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security/quota"
	"barnabas/internal/server"
	"barnabas/internal/zk/znode"
)

// quotaLookupTimeout bounds the DNS lookup of an IP quota that names a host.
const quotaLookupTimeout = 2 * time.Second

// loadQuotas reads the client quotas and subscribes to their changes.
func (b *Broker) loadQuotas(ctx context.Context) error {
	c := b.config.Load()
	o := quota.Options{Window: quotaWindow(c), Defaults: map[quota.Kind]float64{},
		MutationWindow: quota.Window{Samples: c.Int("controller.quota.window.num"), Size: c.Duration("controller.quota.window.size.seconds")}}
	for kind, rate := range map[quota.Kind]int64{quota.Produce: c.Int64("quota.producer.default"), quota.Fetch: c.Int64("quota.consumer.default")} {
		if rate > 0 && rate < math.MaxInt64 {
			o.Defaults[kind] = float64(rate)
		}
	}
	b.quotas = quota.NewManager(o)

	addresses := quotaAddresses{} // owned by apply, whose calls are serialized
	apply := func(e znode.ConfigEntity, properties map[string]string) {
		var err error
		path := e.Path()
		if e.Type == znode.IPEntity && !e.Default {
			e.Name, err = addresses.resolve(b.ctx, e.Name)
		}
		if err == nil {
			err = b.quotas.Set(e, properties)
		}
		if err != nil {
			b.log.Warn("ignored invalid quota", "path", path, "err", err)
		}
	}

	for _, t := range []znode.EntityType{znode.UserEntity, znode.ClientEntity, znode.IPEntity} {
		if err := b.configs.Subscribe(ctx, t, apply); err != nil {
			return fmt.Errorf("loading quotas from ZooKeeper: %w", err)
		}
	}
	return nil
}

func quotaWindow(c *config.Broker) quota.Window {
	return quota.Window{Samples: c.Int("quota.window.num"), Size: c.Duration("quota.window.size.seconds")}
}

// quotaAddresses remembers resolved host names, so that removing a quota affects
// the address that it was set for.
type quotaAddresses map[string]string

// resolve returns the address of an IP entity as package net formats it. Like
// Java, it prefers a host's first IPv4 address.
func (known quotaAddresses) resolve(ctx context.Context, name string) (string, error) {
	if addr, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
		return addr.Unmap().String(), nil
	}
	if known[name] == "" {
		ctx, cancel := context.WithTimeout(ctx, quotaLookupTimeout)
		defer cancel()
		addrs, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", name)
		if err != nil {
			if addrs, err = net.DefaultResolver.LookupNetIP(ctx, "ip6", name); err != nil {
				return "", err
			}
		}
		known[name] = addrs[0].Unmap().String()
	}
	return known[name], nil
}

func creationRates(c *config.Broker) server.CreationRates {
	const key = "max.connection.creation.rate"
	rates := server.CreationRates{ByListener: map[string]int{}, Window: quotaWindow(c)}
	if rate := c.Int(key); rate < math.MaxInt32 {
		rates.ByListener[""] = rate
	}
	for _, l := range c.Listeners() {
		if c.SetForListener(l.Name, key) {
			rates.ByListener[l.Name] = c.ForListener(l.Name).Int(key)
		}
	}
	return rates
}
