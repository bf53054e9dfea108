package client

import (
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
)

// topicIdentity tells a topic from an earlier one of its name.
type topicIdentity struct {
	created int64     // the zxid that created its znode
	id      wire.UUID // zero before Kafka 2.8
}

// sameAs allows for a controller that gives a topic a new id, and for a znode that was copied.
func (t topicIdentity) sameAs(other topicIdentity) bool {
	sameID := t.id != wire.UUID{} && t.id == other.id
	return sameID || t.created == other.created
}

// topicHistory is what a consumer has seen of a subscribed topic in ZooKeeper. The brokers'
// metadata can lack a topic for many reasons, and so never counts (invariant 9).
type topicHistory struct {
	latest    topicIdentity
	appeared  int64 // the zxid of its creation, if that was after the consumer had started
	recreated bool  // it has replaced a topic that the consumer knew

	// staleOffsets are this consumer's last commits for the earlier topic, by partition. If it has
	// missed the deletion, they may have been stored for the new one.
	staleOffsets map[int32]int64
}

// trackTopics notes the subscribed topics that were created, deleted or recreated since the last view.
func (c *Consumer) trackTopics(v view) {
	self := v.group[slices.IndexFunc(v.group, func(m member) bool { return m.id == c.id })]
	replaced := map[string]bool{}
	for topic := range self.topics {
		identity, exists := v.identities[topic]
		if !exists {
			continue
		}

		history, known := c.history[topic]
		switch {
		case known && !identity.sameAs(history.latest):
			c.config.logger.Warn("a topic was recreated, so its earlier offsets no longer apply", "group", c.config.group, "topic", topic)
			replaced[topic] = true
			history = topicHistory{appeared: identity.created, recreated: true, staleOffsets: map[int32]int64{}}
		case !known && c.missing[topic]:
			history.appeared = identity.created
		}
		history.latest = identity
		c.history[topic] = history
	}

	for _, o := range c.owned {
		if _, exists := v.identities[o.Topic]; exists && !replaced[o.Topic] {
			continue
		}

		// The consumer has missed the deletion, so the stream may have delivered records of both topics.
		if from, reading := o.fetchOffset(); reading && replaced[o.Topic] {
			c.stop([]*ownedPartition{o})
			o.stream.fail(&kgo.ErrDataLoss{Topic: o.Topic, Partition: o.Partition, ConsumedTo: from})
		}
		if replaced[o.Topic] {
			c.history[o.Topic].staleOffsets[o.Partition] = o.committed
		}
		o.deleted = true
	}

	c.logMissingTopics(v)
}

// logMissingTopics names each subscribed topic once while it does not exist.
func (c *Consumer) logMissingTopics(v view) {
	if isWild(c.registration) {
		return
	}

	for topic := range c.registration.Subscription {
		_, exists := v.partitions[topic]
		if !exists && !c.missing[topic] {
			c.config.logger.Warn("waiting for a topic that does not exist", "group", c.config.group, "topic", topic)
		}
		c.missing[topic] = !exists
	}
}
