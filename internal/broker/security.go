package broker

import (
	"context"
	"maps"
	"sync"

	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/security"
)

// secure creates the security manager. Its first Update loads the listeners.
func (b *Broker) secure() {
	b.security = security.NewManager(security.Options{Logger: b.log.With("part", "security"), Dial: b.dial})
}

// refreshKeys keeps the OAuth keys of all listeners current, from the moment each is loaded.
// Startup does not wait for them, so that a provider which is down stops no other client.
func (b *Broker) refreshKeys(context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { b.security.RefreshKeys(b.ctx) })
	if controller := b.voters.Security(); controller != nil {
		running.Go(func() { controller.RefreshKeys(b.ctx) })
	}
	b.onClose("OAuth keys", func() error { running.Wait(); return nil })
	return nil
}

// attachStores tells tools and operators which TLS stores and OAuth keys the listeners have loaded.
func (b *Broker) attachStores() {
	command.Handle(b.api.Commands, security.DescribeStores, func(context.Context, struct{}) (security.Stores, error) {
		return b.loadedStores(), nil
	})
	b.ReportProblems("its TLS stores", func(context.Context) ([]problem.Problem, error) {
		return b.loadedStores().Problems(b.info.ID), nil
	})
	b.ReportProblems("its OAuth keys", func(context.Context) ([]problem.Problem, error) {
		return append(b.security.KeyProblems(b.info.ID), b.voters.Security().KeyProblems(b.info.ID)...), nil
	})
}

func (b *Broker) loadedStores() security.Stores {
	stores := b.security.Stores()
	if b.voters != nil {
		maps.Copy(stores, b.voters.Stores())
	}
	return stores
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
