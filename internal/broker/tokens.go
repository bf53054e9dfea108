package broker

import (
	"context"
	"fmt"
	"sync"

	"barnabas/internal/cluster/dynconfig"
)

// loadTokens reads the delegation tokens, if they are enabled, and follows them.
func (b *Broker) loadTokens(ctx context.Context) (err error) {
	c := b.config.Load()
	if c.TokenSecret() == "" {
		return nil
	}
	if b.tokens, err = dynconfig.OpenTokens(ctx, b.zk, c, b.security.Tokens, b.clock.Now, b.log.With("part", "security")); err != nil {
		return fmt.Errorf("reading delegation tokens from ZooKeeper: %w", err)
	}
	var running sync.WaitGroup
	running.Go(func() { b.tokens.Run(b.ctx) })
	running.Go(func() { b.tokens.Purge(b.ctx, b.controller.IsActive, b.clock.TrustsStamp) })
	b.onClose("delegation tokens", func() error { running.Wait(); return nil })
	return nil
}
