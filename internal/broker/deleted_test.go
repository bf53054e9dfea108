package broker

import (
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

func TestMissedTopicDeletionIsNoticed(t *testing.T) {
	c := startCluster(t, 1, nil)
	zk, b := c.admin(), c.brokers[0]
	c.makeTopic("kept", 1)
	for topic, trigger := range map[string]string{"new-registration": znode.BrokerPath(1), "new-controller": znode.ControllerPath} {
		c.makeTopic(topic, 1)
		tp := wire.TopicPartition{Topic: topic}
		for _, path := range []string{znode.StatePath(topic, 0), znode.PartitionPath(topic, 0), znode.PartitionsPath(topic), znode.TopicPath(topic), trigger} {
			if err := zk.Delete(t.Context(), path, -1); err != nil {
				t.Fatal(err)
			}
		}
		until(t, topic+" is dropped", func() bool { return b.metadata.Topic(topic) == nil && b.replicas.Partition(tp) == nil })
		if _, ok := b.storage.Log(tp); !ok {
			t.Errorf("the log of %s was deleted", tp)
		}
	}
	if b.metadata.Topic("kept") == nil || b.replicas.Partition(wire.TopicPartition{Topic: "kept"}) == nil {
		t.Error("an existing topic was dropped")
	}
}
