package broker

import (
	"context"
	"fmt"
	"sync"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/protocol/wire"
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
		Logger: b.log.With("part", "authorizer"), CheckSlashes: b.checkSlashACLs,
	})
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	running.Go(func() { b.authorizer.Run(b.ctx) })
	b.onClose("authorizer", func() error { running.Wait(); return nil })
	return nil
}

// checkSlashACLs fails unless every live broker applies ACLs on names with a slash. Any other would load such an ACL
// under its stored name (znode.ACLSlash), and so let through what it denies. Brokers that are down do not count, so
// that one failed node does not stop the granting of access.
func (b *Broker) checkSlashACLs(ctx context.Context) error {
	older, err := b.peers.AwaitLevel(ctx, wire.Level0_11)
	if len(older) > 0 {
		const format = "An ACL on a name with a slash needs Barnabas on every live broker. Migrate brokers %v first"
		return authorizer.InvalidError(fmt.Sprintf(format, older))
	}
	return err
}
