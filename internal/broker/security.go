package broker

import (
	"barnabas/internal/config"
	"barnabas/internal/security"
)

// secure creates the security manager. Its first Update loads the listeners.
func (b *Broker) secure() {
	b.security = security.NewManager(security.Options{Logger: b.log.With("part", "security"), Dial: b.dial})
}

// followSecurity reloads the listeners' security on every configuration change,
// even one that changes no value: that is how operators renew a certificate.
func (b *Broker) followSecurity() {
	b.config.Subscribe(func(_, now *config.Broker) {
		if err := b.security.Update(now); err != nil {
			b.log.Error("security settings reload failed; keeping the previous settings", "err", err)
		}
	})
	if interval := b.config.Load().Duration("certificate.reload.interval.ms"); interval > 0 {
		b.running.Go(func() { b.security.ReloadCertificates(b.ctx, b.config, interval) })
	}
}
