package broker

import (
	"context"
	"fmt"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/revocation"
	"barnabas/internal/service/placement"
)

// loadRevocations precedes confirmAccess, which applies the passwords of the revocations that it skips.
func (b *Broker) loadRevocations(ctx context.Context) (err error) {
	b.revocations, err = revocation.Open(ctx, revocation.Options{
		ZooKeeper:    b.zk,
		Logger:       b.log.With("part", "security"),
		Metadata:     b.metadata,
		Configs:      b.configs,
		Tokens:       b.tokens,
		Users:        b.security.Users,
		LogsInAs:     func(user string) bool { return b.security.LogsInAs(b.config.Load(), user) },
		CloseRevoked: func() int { return b.server.CloseRevoked() }, // the server is created later
		Cordoned: func(ctx context.Context, id int32) (bool, error) {
			return placement.CordonedWhileDown(ctx, dynconfig.NewStore(b.zk), id)
		},
	})
	if err != nil {
		return fmt.Errorf("reading revocations from ZooKeeper: %w", err)
	}
	return nil
}
