package api

import (
	"context"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// firstMetadata bounds the wait of a request for the first UpdateMetadata after
// startup. Until then the broker list is empty, which clients treat as an error. Kafka
// responds with the empty list.
const firstMetadata = 10 * time.Second

// topicsLoaded reports whether a topic that the cache lacks may be called unknown. After a start
// that takes a while, because a new controller sends the broker list before the topics. Clients
// take an unknown topic for a deleted one, and librdkafka then fails its queued records for good.
func (b *Broker) topicsLoaded() bool { return b.Metadata.HasPartitions() || b.noStoredTopics.Load() }

// awaitsTopics reports whether the cluster has topics that the controller has yet to send.
func (b *Broker) awaitsTopics() bool { return b.StartedWithTopics && !b.topicsLoaded() }

// missingID is the error of a leader's API for a topic id that the caller did not find.
func (b *Broker) missingID(id wire.UUID) wire.Code {
	// In this order, because the topics may have arrived since the caller's lookup.
	if b.awaitsTopics() || b.Metadata.TopicByID(id) != nil {
		return wire.NotLeaderOrFollower
	}
	return wire.UnknownTopicID
}

// afterFirstTopics calls serve once the topics are loaded, or when the wait for them has timed out.
func (b *Broker) afterFirstTopics(q *Request, serve func(*Broker, *Request)) {
	if b.topicsLoaded() || b.waitedForTopics.Load() {
		serve(b, q)
		return
	}
	b.background(q, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, firstMetadata)
		defer cancel()
		b.awaitFirstTopics(ctx)
		serve(b, q)
	})
}

func (b *Broker) awaitFirstTopics(ctx context.Context) {
	hasBrokers := func() bool { return len(b.Metadata.Cluster().Brokers) > 0 }
	if !b.Metadata.WaitFor(hasBrokers, ctx.Done()) || b.topicsLoaded() {
		return
	}
	topics, _, err := b.ZooKeeper.Exists(ctx, znode.Topics)
	if err == nil && topics.NumChildren == 0 {
		b.noStoredTopics.Store(true)
		return
	}
	// A controller announces no topic that has never had a leader, so none may ever come.
	// Later requests then do not wait again.
	b.Metadata.WaitFor(b.topicsLoaded, ctx.Done())
	b.waitedForTopics.Store(true)
}
