package broker

import (
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/zk/quorum"
)

// Metadata returns the cluster as this broker reports it to clients.
func (b *Broker) Metadata() *metadata.Cache { return b.metadata }

// Controller returns this broker's controller, which may not be the active one.
func (b *Broker) Controller() *controller.Controller { return b.controller }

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
