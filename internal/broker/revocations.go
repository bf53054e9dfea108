package broker

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/revocation"
	"barnabas/internal/protocol/command"
	"barnabas/internal/service/placement"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// peerLoginTimeout is how long a broker that hangs can delay a revocation.
const peerLoginTimeout = 5 * time.Second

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
		PeerLogsInAs: b.peerLogsInAs,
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

// peerLogsInAs asks the other brokers, since each may have a SCRAM user of its own. One that does not respond
// prevents no revocation.
func (b *Broker) peerLogsInAs(ctx context.Context, user string) bool {
	if !strings.HasPrefix(b.config.Load().String("sasl.mechanism.inter.broker.protocol"), "SCRAM-") {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, peerLoginTimeout)
	defer cancel()
	pool := b.peers.NewPool("revocation")
	defer pool.Close()

	var found atomic.Bool
	var asking sync.WaitGroup
	for _, peer := range b.metadata.Cluster().Brokers {
		if peer.ID == b.info.ID {
			continue
		}
		send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return pool.Request(ctx, peer.ID, r) }
		asking.Go(func() {
			var status revocation.Status
			if command.Call(ctx, send, revocation.StatusCommand, revocation.Request{User: user}, &status) == nil && status.InterBroker {
				found.Store(true)
			}
		})
	}
	asking.Wait()
	return found.Load()
}
