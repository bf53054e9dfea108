package balancer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// movingBytes is the room in a topic's znode for the lists of the replicas that are being added.
const movingBytes = 4 << 10

// fits reports whether a znode can have this much data. It changes nothing.
func (s *Service) fits(ctx context.Context, path string, size int) bool {
	if size < zookeeper.DefaultMaxRequest/2 {
		return true
	}

	// The client applies jute.maxbuffer before it sends a transaction, and the server fails this one at its check.
	_, err := s.o.ZooKeeper.Multi(ctx,
		zookeeper.CheckOp(path, math.MaxInt32),
		zookeeper.CreateOp(path, make([]byte, size), zookeeper.Persistent))
	return !errors.Is(err, zookeeper.ErrRequestTooLarge)
}

// checkIntentFits rejects an intent that its znode cannot hold. Only replication factors make one that large.
func (s *Service) checkIntentFits(ctx context.Context, in mover.Intent) error {
	size := len(encode(in))
	if s.fits(ctx, znode.BalanceIntent, size) {
		return nil
	}
	return &controller.Error{Code: wire.InvalidRequest, Message: fmt.Sprintf(
		"The replication factors of %d topics, pending ones included, take %d bytes, which exceeds ZooKeeper's limit for a znode (jute.maxbuffer). "+
			"Nothing was changed. Name fewer topics at a time, or wait for the pending moves.", len(in.Goal.Factors), size)}
}

// checkTopicsFit rejects replication factors with which a topic's assignment would outgrow its znode.
// The moves would otherwise stop halfway.
func (s *Service) checkTopicsFit(ctx context.Context, plan *balance.Plan, c *balance.Cluster, factors map[string]int) error {
	sizes := plannedSizes(plan, c, factors)
	for _, topic := range slices.Sorted(maps.Keys(sizes)) {
		if !s.fits(ctx, znode.TopicPath(topic), sizes[topic]+movingBytes) {
			return &controller.Error{Code: wire.InvalidReplicaAssignment, Message: fmt.Sprintf(
				"With %d replicas, the assignment of topic %s would exceed ZooKeeper's limit for a znode (jute.maxbuffer). Nothing was changed.",
				factors[topic], topic)}
		}
	}
	return nil
}

// plannedSizes returns the bytes of the znodes of those topics in factors to which a plan adds replicas.
func plannedSizes(plan *balance.Plan, c *balance.Cluster, factors map[string]int) map[string]int {
	nodes := map[string]znode.Topic{}
	for _, m := range plan.Moves {
		if factors[m.Topic] == 0 || len(m.To) <= len(m.From) {
			continue
		}
		if _, known := nodes[m.Topic]; !known {
			nodes[m.Topic] = znode.Topic{ID: m.TopicID, Partitions: map[int32]znode.Assignment{}}
		}
		nodes[m.Topic].Partitions[m.Partition] = znode.Assignment{Replicas: m.To}
	}

	for _, p := range c.Partitions {
		node, grows := nodes[p.Topic]
		if grows && node.Partitions[p.Partition].Replicas == nil {
			node.Partitions[p.Partition] = znode.Assignment{Replicas: p.Replicas}
		}
	}

	sizes := map[string]int{}
	for topic, node := range nodes {
		sizes[topic] = len(node.Encode())
	}
	return sizes
}
