package security

import (
	"context"
	"crypto/tls"
	"slices"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
)

// ReloadCertificates rereads the key and trust stores of all listeners at each interval,
// until ctx ends. The rules of [Manager.Update] apply.
func (m *Manager) ReloadCertificates(ctx context.Context, c *config.Dynamic, interval time.Duration) {
	var logged string
	for {
		if !pacing.Sleep(ctx, wakeup.Until(interval)) {
			return
		}
		if err := m.reloadTLS(c); err == nil {
			logged = ""
		} else if err.Error() != logged {
			m.o.Logger.Error("certificate reload failed; keeping the previous stores", "err", err)
			logged = err.Error()
		}
	}
}

func (m *Manager) reloadTLS(dynamic *config.Dynamic) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := dynamic.Load() // under the lock, so that it is no older than that of the last Update
	var r report
	for _, endpoint := range c.Listeners() {
		l := m.Listener(endpoint.Name)
		if l.TLS() == nil || l.protocol != endpoint.Protocol {
			continue
		}
		old := l.tls.Load()
		r.warnings = nil
		l.loadTLS(m.builder(c, endpoint, &r))
		now := l.tls.Load()
		same := func(a, b tls.Certificate) bool { return a.Leaf.Equal(b.Leaf) }
		if slices.EqualFunc(old.client.Certificates, now.client.Certificates, same) {
			continue
		}
		m.o.Logger.Info("certificate reloaded", "listener", endpoint.Name, "expiry", now.expiry)
		for _, w := range r.warnings {
			m.o.Logger.Warn("security configuration warning", "detail", w.Text)
		}
	}
	return r.err()
}
