package broker

import (
	"context"
	"fmt"
	"sync"

	"barnabas/internal/cluster/dynconfig"
)

// loadFeatures reads the feature levels and follows them. Transactions v2 hinder a
// rollback to Kafka, so they are the default only on the embedded ZooKeeper.
func (b *Broker) loadFeatures(ctx context.Context) (err error) {
	var defaults dynconfig.Levels
	if b.config.Load().EmbeddedKeeper() {
		defaults.Transactions = 2
	}
	if b.features, err = dynconfig.OpenFeatures(ctx, b.zk, defaults, b.log.With("part", "dynconfig")); err != nil {
		return fmt.Errorf("reading feature levels from ZooKeeper: %w", err)
	}
	var running sync.WaitGroup
	running.Go(func() { b.features.Run(b.ctx) })
	b.onClose("feature levels", func() error { running.Wait(); return nil })
	return nil
}
