//go:build interop

package changeover

import (
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release starts Kafka for one command
func TestTopicsOnBrokersThatDoNotWatchThemAreUnknown(t *testing.T) {
	t.Parallel()
	offsets := fixture.With("offsets.topic.num.partitions=4", "offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0")
	c := fixture.StartOn(t, fixture.Standalone, 1, offsets)
	c.AddKafka(3, "3.9.1", offsets)
	off := c.Add(4, fixture.With("clients.topics.max.entries=0"))
	c.AwaitLiveBrokers(3)
	for topic, replicas := range map[string][]int32{"new": {1}, "mixed": {1, 3}, "kafka": {3}, "off": {4}} {
		c.CreateTopicOn(topic, replicas)
	}

	// The groups hash to coordinators of each kind.
	for _, group := range []string{"a", "b", "c", "d"} {
		topic := "paused-" + group
		c.CreateTopicOn(topic, []int32{1})
		c.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic)).PauseFetchTopics(topic)
		c.Await("groups describe --members --group "+group, "kgo-")
	}

	c.Send(c.Client(kgo.ClientID("shop")), "mixed", 0, "a")
	c.Succeeds("clients --topic mixed", "shop", "broker 3 did not respond")
	c.Fails("clients --topic kafka", "broker 3", "Apache Kafka")
	c.Fails("clients --topic off", "clients.topics.max.entries is 0")

	output := c.Await("clients --unused-topics 2s", "new   unused", "Unknown for kafka, mixed: broker 3",
		"Unknown for off: broker 4: its clients.topics.max.entries is 0")
	fixture.Lacks(t, output, "paused")

	c.Kill(off)
	c.Await("clients --unused-topics 2s", "Unknown for kafka, mixed, new, off", "broker 4: it is down", "some groups have no coordinator")
}
