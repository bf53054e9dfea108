package broker

import (
	"context"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/backdated"
	"barnabas/internal/service/configstore"
)

// newBackdated returns the tracker of records that have expired on arrival, and reports its problems.
func (b *Broker) newBackdated(store *configstore.Store) *backdated.Tracker {
	topicID := func(name string) (wire.UUID, bool) {
		topic := b.metadata.Topic(name)
		if topic == nil {
			return wire.UUID{}, false
		}
		return topic.ID, true
	}
	tracker := backdated.NewTracker(topicID, func(ctx context.Context, name string) *config.Topic {
		return b.lookUpTopicConfig(ctx, store, name)
	})

	b.ReportProblems("the timestamps of its producers", tracker.Problems)
	return tracker
}

// lookUpTopicConfig returns nil if a topic's config cannot be read. It asks ZooKeeper only if no replica
// is left on this broker, which then no longer follows the topic's changes.
func (b *Broker) lookUpTopicConfig(ctx context.Context, store *configstore.Store, name string) *config.Topic {
	if topic := b.replicas.Topic([]byte(name)); topic != nil {
		for index := range int32(topic.Len()) {
			if log, isHere := b.storage.Log(wire.TopicPartition{Topic: name, Partition: index}); isHere {
				return log.Config()
			}
		}
	}

	overrides, err := store.ReadTopic(ctx, name)
	if err != nil {
		return nil
	}
	c, _ := b.config.Load().StoredTopic(overrides, nil) // an invalid retention shows as suspended cleanup
	return c
}
