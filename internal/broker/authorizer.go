package broker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/cluster/authorizer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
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

// A broker that has just registered gets slashSupportWait to say what it supports.
const (
	slashSupportWait = 5 * time.Second
	slashSupportPoll = 20 * time.Millisecond
)

// checkSlashACLs fails unless every live broker applies ACLs on names with a slash. Any other would load such an ACL
// under its stored name (znode.ACLSlash), and so let through what it denies. Brokers that are down do not count, so
// that one failed node does not stop the granting of access.
func (b *Broker) checkSlashACLs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, slashSupportWait)
	defer cancel()

	const needs = "An ACL on a name with a slash needs Barnabas on every live broker"
	for {
		hasMetadata := len(b.metadata.Cluster().Brokers) > 0 // without it, no broker would seem to run Kafka
		older, unknown := b.peers.BrokersBelow(wire.Level0_11)
		if len(older) > 0 {
			return authorizer.InvalidError(fmt.Sprintf("%s. Migrate brokers %v first", needs, older))
		}
		if hasMetadata && len(unknown) == 0 {
			return nil
		}

		if !pacing.Sleep(ctx, slashSupportPoll) {
			if !hasMetadata {
				return fmt.Errorf("%s, and this broker does not know yet which are live: %w", needs, wire.RequestTimedOut)
			}
			return fmt.Errorf("%s, and brokers %v have not responded: %w", needs, unknown, wire.RequestTimedOut)
		}
	}
}
