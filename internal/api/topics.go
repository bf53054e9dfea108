package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// topicRequest is a topic that a client or this broker wants to create.
type topicRequest struct {
	name       string
	partitions int32             // -1: num.partitions
	factor     int32             // -1: default.replication.factor
	assignment map[int32][]int32 // nil: brokers are chosen
	configs    map[string]string
}

// planTopic validates a request in the order of kafka.server.ZkAdminManager, and fills
// in defaults and the assignment. names lists the topics in ZooKeeper, and is called
// only if the name could collide.
func (b *Broker) planTopic(ctx context.Context, w topicRequest, names func() ([]string, error)) (controller.NewTopic, error) {
	none := controller.NewTopic{}
	c := b.Config.Load()
	if b.Metadata.Topic(w.name) != nil {
		return none, topicExists(w.name)
	}
	if err := b.applyVoterDefaults(ctx, c, &w); err != nil {
		return none, err
	}
	cordons := b.readCordons(ctx)
	assignment, err := b.chooseReplicas(ctx, c, cordons, w)
	if err != nil {
		return none, err
	}
	if bad := badTopicName(w.name); bad != "" {
		return none, reject(wire.InvalidTopicException, bad)
	}
	if err := b.checkUnused(ctx, w.name, names); err != nil {
		return none, err
	}
	if w.assignment != nil {
		if assignment, err = checkAssignment(w.assignment); err != nil {
			return none, err
		}
		if err := cordons.check(assignment...); err != nil {
			return none, err
		}
	}
	if err := c.ValidateTopic(w.configs); err != nil {
		return none, reject(wire.InvalidConfig, config.First(err).Text)
	}
	t := controller.NewTopic{Name: w.name, Config: c.StorableTopic(w.configs), Assignment: assignment}
	if c.IBP() >= config.V2_8IV0 {
		t.ID = wire.NewUUID()
	}
	return t, nil
}

// voterDefaults returns nil if no voter has published any.
func (b *Broker) voterDefaults(ctx context.Context) (*znode.TopicDefaults, error) {
	data, _, err := b.ZooKeeper.Get(ctx, znode.TopicDefaultsPath)
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defaults, err := znode.DecodeTopicDefaults(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", znode.TopicDefaultsPath, err)
	}
	return &defaults, nil
}

// applyVoterDefaults fills in what neither the request nor this broker's configuration sets.
func (b *Broker) applyVoterDefaults(ctx context.Context, c *config.Broker, w *topicRequest) error {
	partitions := w.partitions == -1 && !c.IsSet("num.partitions")
	factor := w.factor == -1 && !c.IsSet("default.replication.factor")
	if b.Quorum == nil || w.assignment != nil || !partitions && !factor {
		return nil
	}
	defaults, err := b.voterDefaults(ctx)
	if defaults == nil {
		return err
	}
	if partitions {
		w.partitions = defaults.Partitions
	}
	if factor {
		w.factor = defaults.Factor
	}
	return nil
}

func topicExists(name string) *Error {
	return reject(wire.TopicAlreadyExists, "Topic '"+name+"' already exists.")
}

func (b *Broker) chooseReplicas(ctx context.Context, c *config.Broker, cordons cordons, w topicRequest) ([][]int32, error) {
	if w.assignment != nil {
		return nil, nil
	}
	partitions, factor := w.partitions, w.factor
	if partitions == -1 {
		partitions = c.Int32("num.partitions")
	}
	if factor == -1 {
		factor = c.Int32("default.replication.factor")
	}
	if partitions > maxPartitions {
		return nil, reject(wire.InvalidPartitions, fmt.Sprintf("Number of partitions must not be larger than %d.", maxPartitions))
	}
	return b.placeTopic(ctx, cordons, int(partitions), int(factor))
}

// maxPartitions bounds a topic: its znode must stay under jute.maxbuffer, and a client
// must not be able to force a huge allocation.
const maxPartitions = 100_000

func brokerRacks(brokers []*metadata.Broker) []controller.BrokerRack {
	var racks []controller.BrokerRack
	for _, broker := range brokers {
		r := controller.BrokerRack{ID: broker.ID}
		if broker.Rack != nil {
			r.Rack = *broker.Rack
		}
		racks = append(racks, r)
	}
	return racks
}

// checkUnused checks for the name, and for names that differ only in '.' and '_'. It
// reads ZooKeeper, which may hold topics that no broker knows yet.
func (b *Broker) checkUnused(ctx context.Context, name string, names func() ([]string, error)) error {
	_, there, err := b.ZooKeeper.Exists(ctx, znode.TopicPath(name))
	switch {
	case err != nil:
		return err
	case there:
		return topicExists(name)
	case !mayCollide(name):
		return nil
	}
	all, err := b.collisionCandidates(ctx, name, names)
	if err != nil {
		return err
	}
	var colliding []string
	for _, other := range all {
		if collide(name, other) {
			colliding = append(colliding, other)
		}
	}
	if len(colliding) > 0 {
		slices.Sort(colliding)
		return reject(wire.InvalidTopicException, "Topic '"+name+"' collides with existing topics: "+strings.Join(colliding, ", "))
	}
	return nil
}

// collisionCandidates returns existing topics, among them all that collide with
// name. With many topics, a few lookups cost less than listing them.
func (b *Broker) collisionCandidates(ctx context.Context, name string, names func() ([]string, error)) (found []string, err error) {
	const topicsPerLookup, maxLookups = 200, 31
	spellings := otherSpellings(name, int(min(b.Metadata.TopicsAdded()/topicsPerLookup, maxLookups)))
	if spellings == nil {
		return names()
	}
	for _, other := range spellings {
		if badTopicName(other) != "" { // "." and ".." are not valid in a path
			continue
		}
		_, exists, err := b.ZooKeeper.Exists(ctx, znode.TopicPath(other))
		if err != nil {
			return nil, err
		}
		if exists {
			found = append(found, other)
		}
	}
	return found, nil
}

// topicNames returns a function that reads the names of all topics in ZooKeeper
// once and remembers them.
func (b *Broker) topicNames(ctx context.Context) func() ([]string, error) {
	var names []string
	read := false
	return func() ([]string, error) {
		if read {
			return names, nil
		}
		all, err := b.ZooKeeper.Children(ctx, znode.Topics)
		if err != nil && !errors.Is(err, jute.ErrNoNode) {
			return nil, err
		}
		names, read = all, true
		return names, nil
	}
}

// checkAssignment validates a client's replica assignment as AdminZkClient does.
// Unknown brokers are accepted, since they may register later. Unlike Kafka, it
// rejects empty replica lists, which would make the topic unusable.
func checkAssignment(m map[int32][]int32) ([][]int32, error) {
	list := make([][]int32, len(m))
	factor := -1
	for p, replicas := range m {
		if p < 0 || int(p) >= len(m) {
			return nil, reject(wire.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
		if factor >= 0 && factor != len(replicas) {
			return nil, reject(wire.InvalidReplicaAssignment, "All partitions should have the same number of replicas")
		}
		factor = len(replicas)
		list[p] = replicas
	}
	for p, replicas := range list {
		if len(replicas) == 0 {
			return nil, reject(wire.InvalidReplicaAssignment, fmt.Sprintf("Partition %d has no replicas", p))
		}
		if duplicates(replicas) {
			return nil, reject(wire.InvalidReplicaAssignment, fmt.Sprintf("Duplicate replica assignment found: partition %d on %s", p, joinIDs(replicas)))
		}
		if slices.Min(replicas) < 0 {
			return nil, reject(wire.InvalidReplicaAssignment, fmt.Sprintf("Partition %d has a negative broker id: %s", p, joinIDs(replicas)))
		}
	}
	return list, nil
}

func duplicates(ids []int32) bool {
	sorted := slices.Sorted(slices.Values(ids))
	return len(slices.Compact(sorted)) < len(ids)
}

func joinIDs(ids []int32) string {
	var s []string
	for _, id := range ids {
		s = append(s, strconv.Itoa(int(id)))
	}
	return strings.Join(s, ", ")
}

// createTopics makes planned topics; the errors are in their order.
func (b *Broker) createTopics(ctx context.Context, topics []controller.NewTopic) []error {
	if len(topics) == 0 {
		return nil
	}
	errs := b.Controller.CreateTopics(ctx, topics)
	for i, t := range topics {
		if errs[i] != nil {
			continue
		}
		b.Log.Info("created topic", "topic", t.Name, "partitions", len(t.Assignment), "replicas", len(t.Assignment[0]))
	}
	return errs
}

// waitForLeaders waits until this broker's metadata shows leaders for the first
// n partitions of each topic, or until the timeout; it returns, for each topic,
// whether it does.
func (b *Broker) waitForLeaders(ctx context.Context, timeout time.Duration, topics map[string]int) map[string]bool {
	ready := func(name string, n int) bool {
		t := b.Metadata.Topic(name)
		if t == nil {
			return false
		}
		for i := range n {
			if p := t.Partition(int32(i)); p == nil || p.Leader == metadata.NoLeader {
				return false
			}
		}
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	b.Metadata.WaitFor(func() bool {
		for name, n := range topics {
			if !ready(name, n) {
				return false
			}
		}
		return true
	}, ctx.Done())
	done := make(map[string]bool, len(topics))
	for name, n := range topics {
		done[name] = ready(name, n)
	}
	return done
}

// autoCreateTimeout bounds how long an automatic creation waits for ZooKeeper:
// the client asks again anyway.
const autoCreateTimeout = 5 * time.Second

// createAutomatically creates topics on first use, as AutoTopicCreationManager does:
// directly in ZooKeeper, on any broker, without waiting for leaders. It returns the
// codes for the Metadata response.
func (b *Broker) createAutomatically(ctx context.Context, names []string) []wire.Code {
	ctx, cancel := context.WithTimeout(ctx, autoCreateTimeout)
	defer cancel()
	codes := make([]wire.Code, len(names))
	var topics []controller.NewTopic
	var at []int
	all := b.topicNames(ctx)
	for i, name := range names {
		codes[i] = wire.LeaderNotAvailable
		if len(b.Metadata.Cluster().Brokers) == 0 {
			continue // the controller has sent no metadata yet, and the topic may well exist
		}
		if _, busy := b.creating.LoadOrStore(name, true); busy {
			continue // another request is creating it
		}
		defer b.creating.Delete(name)
		t, err := b.planTopic(ctx, b.automaticTopic(name), all)
		if err != nil {
			codes[i] = b.automaticCode(name, err)
			continue
		}
		topics, at = append(topics, t), append(at, i)
	}
	for i, err := range b.createTopics(ctx, topics) {
		if err != nil {
			codes[at[i]] = b.automaticCode(topics[i].Name, err)
		}
	}
	return codes
}

func (b *Broker) automaticCode(name string, err error) wire.Code {
	r := b.toError("creating topic "+name+" automatically", err)
	switch r.Code {
	case wire.TopicAlreadyExists, wire.RequestTimedOut:
		return wire.LeaderNotAvailable
	}
	suppressed, due := b.creationWarnings.Allow(r.Code, time.Now())
	if !due {
		return r.Code
	}
	details := []any{"topic", name, "err", r.Error(), "suppressed", suppressed}
	if r.Code == wire.InvalidReplicationFactor {
		internal := map[string]string{OffsetsTopic: "offsets.topic", TransactionsTopic: "transaction.state.log", ShareStateTopic: "share.coordinator.state.topic"}
		details = append(details, "property", cmp.Or(internal[name], "default")+".replication.factor")
	}
	b.Log.Warn("automatic topic creation failed", details...)
	return r.Code
}
