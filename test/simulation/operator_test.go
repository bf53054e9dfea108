package simulation

import (
	"errors"
	"fmt"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	eventsTopic    = "events"    // keeps everything
	compactedTopic = "compacted" // has tombstones and transactions
	expiringTopic  = "expiring"  // its retention changes
	scratchTopic   = "scratch"   // keeps everything, but is deleted and re-created

	eventsPartitions  = 2
	replicationFactor = 3
	deleteRetention   = time.Second
)

var userTopics = []string{eventsTopic, compactedTopic, expiringTopic, scratchTopic}

var topicConfigs = map[string]map[string]string{
	eventsTopic:   {"retention.ms": "-1", "max.compaction.lag.ms": "3600000"},
	expiringTopic: {"retention.ms": "10000", "segment.ms": "3000"},
	scratchTopic:  {"retention.ms": "-1"},
	purgedTopic:   {"retention.ms": "-1"},
	widenedTopic:  {"retention.ms": "-1"},
	idleTopic:     {"retention.ms": "1500"},
	compactedTopic: {"cleanup.policy": "compact", "segment.ms": "1500", "min.cleanable.dirty.ratio": "0.01",
		"min.compaction.lag.ms": "0", "delete.retention.ms": fmt.Sprint(deleteRetention.Milliseconds())},
}

var operations = []func(*client){
	recreateTopic, changeConfig, changeInvalidConfig, changeDefault, editConfigZnode, reassign, electPreferred, moveLogDir,
	backfill,
}

// operator runs a random selection of the administrative operations.
func operator(c *client) {
	var chosen []func(*client)
	for range 5 {
		chosen = append(chosen, pick(c.rng, operations...))
	}
	for c.idle(8 * time.Second) {
		pick(c.rng, chosen...)(c)
	}
}

// administer sends a request, and records it and its result in the history.
func administer[R interface {
	kmsg.Response
	comparable
}](c *client, broker int32, what string, request kmsg.Request, code func(R) int16) wire.Code {
	if c.w.injects("stale-reads") && c.rng.chance(0.5) {
		c.w.zk.delay(host(c.anyBroker()), c.rng.spread(20*time.Millisecond, time.Second))
	}
	c.w.history.add(c.name, "%s", what)
	var none R
	result := noResponse
	if r := call[R](c, broker, request); r != none {
		result = wire.Code(code(r))
	}
	if result != wire.None {
		c.w.history.add(c.name, "%s: %v", what, result)
	}
	return result
}

func (c *client) anyReplicas() (ids []int32) {
	for _, i := range c.rng.Perm(len(c.w.machines))[:replicationFactor] {
		ids = append(ids, int32(i+1))
	}
	return ids
}

func (c *client) createTopic(name string) wire.Code {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p := int32(0); p == 0 || name == eventsTopic && p < eventsPartitions; p++ {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: c.anyReplicas()})
	}
	for key, value := range c.w.remote.overrides(name) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 2000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	return administer(c, c.w.tree.controller(), "create topic "+name, request, func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode })
}

func recreateTopic(c *client) {
	if c.w.tree.id(offsetsPartition).topicID.IsZero() {
		return // the ledger tells topics of one name apart by their ids
	}
	if c.w.tree.node(znode.TopicPath(scratchTopic)) != nil {
		request := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 2000, TopicNames: []string{scratchTopic}}
		administer(c, c.w.tree.controller(), "delete topic "+scratchTopic, request, func(r *kmsg.DeleteTopicsResponse) int16 { return r.Topics[0].ErrorCode })
	}
	if c.rng.chance(0.7) {
		c.createTopic(scratchTopic)
	}
}

// setConfig sets a property of a topic or, without one, the cluster's default.
func (c *client) setConfig(topic, key, value string) wire.Code {
	kind := kmsg.ConfigResourceTypeTopic
	if topic == "" {
		kind = kmsg.ConfigResourceTypeBroker
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kind, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}}
	broker := c.anyBroker()
	return administer(c, broker, fmt.Sprintf("set %s=%s for %v %q through broker %d", key, value, kind, topic, broker), request,
		func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode })
}

func changeConfig(c *client) {
	if c.rng.chance(0.5) {
		c.setConfig(expiringTopic, "retention.ms", pick(c.rng, "-1", "5000", "20000"))
		return
	}
	p := pick(c.rng, [2]string{"segment.bytes", "2048"}, [2]string{"flush.messages", "3"}, [2]string{"index.interval.bytes", "100"})
	c.setConfig(pick(c.rng, userTopics...), p[0], p[1])
}

var invalidConfigs = [][2]string{{"retention.ms", "forever"}, {"cleanup.policy", "keep"}, {"segment.bytes", "1"}, {"vendor.schema.validation", "true"}}

func changeInvalidConfig(c *client) {
	topic, p := pick(c.rng, userTopics...), pick(c.rng, invalidConfigs...)
	if c.setConfig(topic, p[0], p[1]+"0") == wire.None && p[0] != "vendor.schema.validation" { // which may be stored already
		c.w.history.violate(validation, "%s=%s0 was accepted for %s", p[0], p[1], topic)
	}
}

// changeDefault may set a default that conflicts with an override of eventsTopic.
func changeDefault(c *client) {
	p := pick(c.rng, [2]string{"log.cleaner.min.compaction.lag.ms", pick(c.rng, "0", "7200000")}, [2]string{"num.replica.fetchers", pick(c.rng, "1", "2")})
	c.setConfig("", p[0], p[1])
}

// editConfigZnode writes to ZooKeeper without validation, as other vendors'
// brokers and old tools do: a bad property, or the original configuration.
func editConfigZnode(c *client) {
	topic := pick(c.rng, eventsTopic, compactedTopic, expiringTopic)
	entity, overrides := znode.TopicConfig(topic), c.w.remote.overrides(topic)
	if c.rng.chance(0.7) {
		p := pick(c.rng, invalidConfigs...)
		overrides[p[0]] = p[1]
	}
	c.w.history.add(c.name, "edit %s", entity.Path())
	ctx := c.w.ctx
	edit := func(zk *zookeeper.Client) error {
		return zk.Retry(ctx, func() error {
			_, err := zk.Set(ctx, entity.Path(), znode.EncodeConfig(overrides), -1)
			if err == nil {
				_, _, err = zk.Create(ctx, znode.ConfigChanges+"/"+znode.ConfigChangePrefix, znode.EncodeConfigChange(entity), zookeeper.PersistentSequential)
			}
			return err
		})
	}
	err := edit(c.w.zk.admin)
	for errors.Is(err, jute.ErrSessionExpired) { // during an outage of the real quorum
		zk, invalid := zookeeper.New(c.w.zk.direct())
		c.w.must(invalid)
		if err = zk.Start(ctx); err == nil {
			err = edit(zk)
		}
		zk.Detach()
	}
	c.w.must(err)
}

// reassign moves a partition, or cancels its reassignment.
func reassign(c *client) {
	p, replicas := pick(c.rng, c.w.tree.partitions()...), c.anyReplicas()
	if len(p.Adding) > 0 && c.rng.chance(0.5) {
		replicas = nil
	}
	request := &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 2000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: p.Partition, Replicas: replicas}}}}}
	administer(c, c.w.tree.controller(), fmt.Sprintf("reassign %v to %v", p, replicas), request, func(r *kmsg.AlterPartitionAssignmentsResponse) int16 { return r.ErrorCode })
}

func electPreferred(c *client) {
	request := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 2000}
	administer(c, c.w.tree.controller(), "elect preferred leaders", request, func(r *kmsg.ElectLeadersResponse) int16 { return r.ErrorCode })
}

func moveLogDir(c *client) {
	p := pick(c.rng, c.w.tree.partitions()...)
	m := c.w.machines[pick(c.rng, p.Replicas...)-1]
	dir := pick(c.rng, m.dirs...)
	request := &kmsg.AlterReplicaLogDirsRequest{Version: 2, Dirs: []kmsg.AlterReplicaLogDirsRequestDir{
		{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: p.Topic, Partitions: []int32{p.Partition}}}}}}
	administer(c, int32(m.host), fmt.Sprintf("move %v to %s on %s", p, dir, m.name), request,
		func(r *kmsg.AlterReplicaLogDirsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}
