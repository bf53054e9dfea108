package barnabastest

import (
	"context"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/creation"
)

// createInternalTopics creates the topics whose replication factor the cluster cannot meet without
// a broker. The first group, transaction or schema would otherwise wait until that broker is back.
// A quorum needs no help: it places replicas on brokers that are down.
func (c *Cluster) createInternalTopics(leaving int) {
	c.tb.Helper()
	var live []int32
	for id := range int32(len(c.nodes)) {
		if c.running(id) {
			live = append(live, id)
		}
	}
	active := c.controller()
	if c.voters > 0 || len(live) < 2 || active == nil || !c.running(int32(leaving)) {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for name, factor := range c.internalReplicationFactors() {
		if factor != len(live) || active.Metadata().Topic(name) != nil {
			continue
		}

		partitions, configs := creation.InternalTopic(c.nodes[0].config, name)
		topic := controller.NewTopic{Name: name, Config: configs, Assignment: make([][]int32, partitions)}
		for p := range topic.Assignment {
			for r := range factor {
				topic.Assignment[p] = append(topic.Assignment[p], live[(p+r)%factor])
			}
		}

		// It fails if a client has just caused the same.
		if err := active.Controller().CreateTopics(ctx, []controller.NewTopic{topic})[0]; err != nil {
			c.logger.Info("did not create an internal topic", "topic", name, "err", err)
			continue
		}
		c.await("topic "+name, func(m *metadata.Cache) bool {
			t := m.Topic(name)
			return t != nil && len(t.Partitions) == int(partitions) && c.settled(m)
		})
	}
}

func (c *Cluster) internalReplicationFactors() map[string]int {
	conf := c.nodes[0].config
	usual := conf.Int("offsets.topic.replication.factor")
	factors := map[string]int{
		topicname.Offsets:      usual,
		topicname.Transactions: conf.Int("transaction.state.log.replication.factor"),
		topicname.ShareState:   usual,
	}

	if conf.Has("share.coordinator.state.topic.replication.factor") {
		factors[topicname.ShareState] = conf.Int("share.coordinator.state.topic.replication.factor")
	}
	if len(c.registry) > 0 {
		factors[wire.SchemasTopic] = usual
	}
	return factors
}
