package broker

import (
	"context"
	"sync"

	"barnabas/internal/cluster/authorizer"
)

// loadACLs starts the authorizer, if one is configured. It runs before any
// request is served.
func (b *Broker) loadACLs(ctx context.Context) (err error) {
	c := b.config.Load()
	if !c.HasAuthorizer() {
		if len(c.SuperUsers()) > 0 {
			b.log.Warn("super.users has no effect without authorizer.class.name; all clients have full access")
		}
		return nil
	}
	b.authorizer, err = authorizer.Open(ctx, authorizer.Options{
		ZooKeeper: b.zk, SuperUsers: c.SuperUsers(), AllowIfNoACL: c.Bool("allow.everyone.if.no.acl.found"),
		Logger: b.log.With("part", "authorizer"),
	})
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	running.Go(func() { b.authorizer.Run(b.ctx) })
	b.onClose("authorizer", func() error { running.Wait(); return nil })
	return nil
}
