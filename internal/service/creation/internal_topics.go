package creation

import (
	"strconv"

	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

// InternalTopic returns the partition count and the configs with which a broker creates one of
// its own topics. For any other topic, the configs are nil.
func InternalTopic(c *config.Broker, name string) (partitions int32, configs map[string]string) {
	w := topicSettings(c, name)
	if len(w.Configs) == 0 {
		return 0, nil
	}
	return w.Partitions, w.Configs
}

// automaticTopic returns the settings of an automatically created topic.
func (cr *Creator) automaticTopic(name string) Request {
	if name == wire.SchemasTopic && !cr.o.HasRegistry {
		return ordinaryTopic(name)
	}
	return topicSettings(cr.o.Config.Load(), name)
}

func ordinaryTopic(name string) Request {
	return Request{Name: name, Partitions: -1, Factor: -1, Configs: map[string]string{}}
}

func topicSettings(c *config.Broker, name string) Request {
	w := ordinaryTopic(name)
	switch name {
	case topicname.Offsets:
		w.Partitions = ConfiguredPartitions(c, name)
		w.Factor = c.Int32("offsets.topic.replication.factor")
		w.Configs["cleanup.policy"] = "compact"
		w.Configs["compression.type"] = "producer"
		w.Configs["segment.bytes"] = strconv.Itoa(c.Int("offsets.topic.segment.bytes"))
	case wire.SchemasTopic:
		return schemasTopic(c)
	case topicname.Transactions:
		w.Partitions = ConfiguredPartitions(c, name)
		w.Factor = c.Int32("transaction.state.log.replication.factor")
		w.Configs["cleanup.policy"] = "compact"
		w.Configs["compression.type"] = "uncompressed"
		w.Configs["unclean.leader.election.enable"] = "false"
		w.Configs["min.insync.replicas"] = strconv.Itoa(c.Int("transaction.state.log.min.isr"))
		w.Configs["segment.bytes"] = strconv.Itoa(c.Int("transaction.state.log.segment.bytes"))
	case topicname.ShareState: // the coordinator deletes what it no longer needs
		w.Partitions = ConfiguredPartitions(c, name)
		w.Factor = shareStateSetting(c, "share.coordinator.state.topic.replication.factor", "offsets.topic.replication.factor")
		minISR := shareStateSetting(c, "share.coordinator.state.topic.min.isr", "transaction.state.log.min.isr")
		w.Configs = map[string]string{
			"cleanup.policy":                 "delete",
			"retention.ms":                   "-1",
			"retention.bytes":                "-1",
			"compression.type":               "producer",
			"unclean.leader.election.enable": "false",
			"min.insync.replicas":            strconv.Itoa(int(min(w.Factor, minISR))),
			"segment.bytes":                  strconv.Itoa(max(1<<20, c.Int("share.coordinator.state.topic.segment.bytes"))),
		}
	}
	return w
}

// schemasTopic has every append fsynced, because records may outlive a power loss that their
// schema's id does not.
func schemasTopic(c *config.Broker) Request {
	return Request{
		Name:       wire.SchemasTopic,
		Partitions: 1,
		Factor:     c.Int32("offsets.topic.replication.factor"),
		Configs: map[string]string{
			"cleanup.policy":                 "compact",
			"flush.messages":                 "1",
			"unclean.leader.election.enable": "false",
		},
	}
}

// ConfiguredPartitions returns the partition count with which this broker would create a coordinator's topic.
func ConfiguredPartitions(c *config.Broker, name string) int32 {
	switch name {
	case topicname.Transactions:
		return c.Int32("transaction.state.log.num.partitions")
	case topicname.ShareState:
		return shareStateSetting(c, "share.coordinator.state.topic.num.partitions", "offsets.topic.num.partitions")
	}
	return c.Int32("offsets.topic.num.partitions")
}

// shareStateSetting returns a setting of the share state topic. By default it is like the
// other internal topics, so enabling share groups needs no more.
func shareStateSetting(c *config.Broker, key, fallback string) int32 {
	if c.Has(key) {
		return c.Int32(key)
	}
	return c.Int32(fallback)
}
