package broker

import (
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
)

// Metadata returns the cluster as this broker reports it to clients.
func (b *Broker) Metadata() *metadata.Cache { return b.metadata }

// Controller returns this broker's controller, which may not be the active one.
func (b *Broker) Controller() *controller.Controller { return b.controller }

// Abort ends the broker's goroutines without a controlled shutdown, in place of
// Stop. To simulate a crash, first make its FS and connections fail: then it
// cannot flush its logs or close its ZooKeeper session either.
func (b *Broker) Abort() {
	_ = b.closeAll(false) // errors are expected from a disconnected FS
}
