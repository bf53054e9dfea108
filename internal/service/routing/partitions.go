// Package routing finds where a request belongs: the leader of a partition, or the coordinator of
// a group or a transactional id. It has no lock, and starts no goroutine.
//
// Invariants:
//  1. A starting broker calls no topic unknown before it has the controller's topics.
//  2. An id keeps its coordinator's partition while the broker runs, even if that topic grows.
package routing

import (
	"context"
	"sync/atomic"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// ZooKeeper is what this package uses of dynconfig.Store.
type ZooKeeper interface {
	Exists(ctx context.Context, path string) (jute.Stat, bool, error)
}

// PartitionOptions are the arguments of [NewPartitions].
type PartitionOptions struct {
	Metadata  *metadata.Cache
	Replicas  *replica.Manager
	ZooKeeper ZooKeeper
	// StartedWithTopics is whether ZooKeeper had any topic when this broker started.
	StartedWithTopics bool
}

// Partitions finds leaders, and tells a partition that does not exist from one that this broker
// has yet to learn of. It is safe for concurrent use.
type Partitions struct {
	o PartitionOptions

	noStoredTopics  atomic.Bool // ZooKeeper had no topic after startup, so none is to be loaded
	waitedForTopics atomic.Bool // the wait for the first topics is over
}

// NewPartitions returns a Partitions.
func NewPartitions(o PartitionOptions) *Partitions { return &Partitions{o: o} }

// Leader returns a partition's leader according to the local replica, or else
// the metadata; -1 if none or unknown.
func (r *Partitions) Leader(topic string, index int32) (leader, epoch int32) {
	if t := r.o.Replicas.Topic([]byte(topic)); t != nil && t.Partition(index) != nil {
		v := t.Partition(index).View()
		return v.LeaderID, v.LeaderEpoch
	}
	if p := r.o.Metadata.Partition(topic, index); p != nil {
		return p.Leader, p.LeaderEpoch
	}
	return -1, -1
}

// Missing is the error for a partition that has no replica on this broker.
func (r *Partitions) Missing(topic []byte, index int32) wire.Code {
	if r.AwaitsTopics() || r.o.Metadata.Partition(string(topic), index) != nil {
		return wire.NotLeaderOrFollower
	}
	return wire.UnknownTopicOrPartition
}

// MissingID is the error of a leader's API for a topic id that the caller did not find.
func (r *Partitions) MissingID(id wire.UUID) wire.Code {
	// In this order, because the topics may have arrived since the caller's lookup.
	if r.AwaitsTopics() || r.o.Metadata.TopicByID(id) != nil {
		return wire.NotLeaderOrFollower
	}
	return wire.UnknownTopicID
}

// TopicsLoaded reports whether a topic that the cache lacks may be called unknown. After a start
// that takes a while, because a new controller sends the broker list before the topics. Clients
// take an unknown topic for a deleted one, and librdkafka then fails its queued records for good.
func (r *Partitions) TopicsLoaded() bool {
	return r.o.Metadata.HasPartitions() || r.noStoredTopics.Load()
}

// AwaitsTopics reports whether the cluster has topics that the controller has yet to send.
func (r *Partitions) AwaitsTopics() bool { return r.o.StartedWithTopics && !r.TopicsLoaded() }

// WorthWaiting reports whether a request should call AwaitFirstTopics.
func (r *Partitions) WorthWaiting() bool { return !r.TopicsLoaded() && !r.waitedForTopics.Load() }

// AwaitFirstTopics returns once the topics are loaded, or ctx has ended.
func (r *Partitions) AwaitFirstTopics(ctx context.Context) {
	hasBrokers := func() bool { return len(r.o.Metadata.Cluster().Brokers) > 0 }
	if !r.o.Metadata.WaitFor(hasBrokers, ctx.Done()) || r.TopicsLoaded() {
		return
	}
	topics, _, err := r.o.ZooKeeper.Exists(ctx, znode.Topics)
	if err == nil && topics.NumChildren == 0 {
		r.noStoredTopics.Store(true)
		return
	}
	// A controller announces no topic that has never had a leader, so none may ever come.
	// Later requests then do not wait again.
	r.o.Metadata.WaitFor(r.TopicsLoaded, ctx.Done())
	r.waitedForTopics.Store(true)
}
