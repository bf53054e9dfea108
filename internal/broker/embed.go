package broker

import (
	"context"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/tiering"
	"barnabas/internal/zk/quorum"
)

// Metadata returns the cluster as this broker reports it to clients.
func (b *Broker) Metadata() *metadata.Cache { return b.metadata }

// Controller returns this broker's controller, which may not be the active one.
func (b *Broker) Controller() *controller.Controller { return b.controller }

// CreateTopic creates a topic with a valid config. This broker must be the active controller.
func (b *Broker) CreateTopic(ctx context.Context, t controller.NewTopic) error {
	// A tiered topic accepts no record unless its id was registered first.
	if config.Tiered(t.Config) {
		t.ID = wire.NewUUID()
		if err := b.api.Tiering.Prepare(ctx, tiering.Change{Topic: t.Name, ID: t.ID, Next: t.Config}); err != nil {
			return err
		}
	}

	return b.api.Creator.Create(ctx, []controller.NewTopic{t})[0]
}

// Session returns the id and the password of the broker's ZooKeeper session.
func (b *Broker) Session() (id int64, password []byte) { return b.zk.SessionID(), b.zk.Password() }

// LeadsQuorum reports whether this node is the leader of the voters, or the sole one.
func (b *Broker) LeadsQuorum() bool {
	if b.quorum() == nil {
		return false
	}
	status, _ := b.voters.Status()
	return b.voters.Standalone() || status.Role == quorum.Leader
}

// Abort ends the broker's goroutines without a controlled shutdown, in place of
// Stop. To simulate a crash, first make its FS and connections fail: then it
// cannot flush its logs or close its ZooKeeper session either.
func (b *Broker) Abort() {
	_ = b.closeAll(false) // errors are expected from a disconnected FS
}
