package broker

import (
	"context"

	"barnabas/internal/api"
	"barnabas/internal/metrics"
)

// voterSteps start a node with process.roles=controller, which runs the embedded
// ZooKeeper and nothing else.
func (b *Broker) voterSteps() []func(context.Context) error {
	return []func(context.Context) error{b.loadMetricsRules, b.shareResources, b.openKeeper, b.refreshKeys, b.awaitQuorum,
		b.applyCredentials,
		func(context.Context) error {
			b.info.ID = b.config.Load().ID()
			b.metrics.SetState(metrics.Running)
			return nil
		}}
}

// awaitQuorum opens the HTTP ports first, so that probes tell a node that waits for its
// peers from a dead one.
func (b *Broker) awaitQuorum(ctx context.Context) error {
	if b.voters == nil || b.voters.Standalone() {
		return nil
	}
	if err := b.openHTTP(); err != nil {
		return err
	}
	return b.voters.Await(ctx)
}

// quorum returns nil without process.roles.
func (b *Broker) quorum() api.Quorum {
	if !b.config.Load().KRaft() {
		return nil
	}
	return b.voters
}
