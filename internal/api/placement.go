package api

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// cordons are the live brokers that take no new replicas, and those that should not.
type cordons struct{ cordoned, full []int32 }

// readCordons asks ZooKeeper about the other brokers. After an error it reports none of
// them; the write that follows then fails too.
func (b *Broker) readCordons(ctx context.Context) (c cordons) {
	live, config := b.Metadata.Cluster().Brokers, b.Config.Load()
	var names []string
	if len(live) > 1 {
		names, _ = b.ZooKeeper.Children(ctx, znode.Cordons)
	}
	marked := func(path string) bool { return slices.Contains(names, path[len(znode.Cordons)+1:]) }
	for _, broker := range live {
		cordoned := marked(znode.CordonedPath(broker.ID))
		if broker.ID == b.ID {
			cordoned = !slices.ContainsFunc(config.LogDirs(), func(dir string) bool { return !config.Cordoned(dir) })
		}
		if cordoned {
			c.cordoned = append(c.cordoned, broker.ID)
		} else if marked(znode.FullPath(broker.ID)) {
			c.full = append(c.full, broker.ID)
		}
	}
	return c
}

// check rejects an assignment that names a cordoned broker.
func (c cordons) check(assignment ...[]int32) error {
	for _, replicas := range assignment {
		for _, id := range replicas {
			if slices.Contains(c.cordoned, id) {
				return reject(wire.InvalidReplicaAssignment, fmt.Sprintf("The assignment includes broker %d, but all its log directories are cordoned.", id))
			}
		}
	}
	return nil
}

// eligible returns the brokers for new partitions. It leaves out full brokers unless that
// costs a replica or a rack.
func (c cordons) eligible(live []controller.BrokerRack, factor int) []controller.BrokerRack {
	except := func(brokers []controller.BrokerRack, ids []int32) []controller.BrokerRack {
		return slices.DeleteFunc(slices.Clone(brokers), func(b controller.BrokerRack) bool { return slices.Contains(ids, b.ID) })
	}
	racks := func(brokers []controller.BrokerRack) (n int) {
		for i, b := range brokers {
			if b.Rack == "" || !slices.ContainsFunc(brokers[:i], func(other controller.BrokerRack) bool { return other.Rack == b.Rack }) {
				n++
			}
		}
		return min(n, factor)
	}
	open := except(live, c.cordoned)
	if spacious := except(open, c.full); len(c.full) > 0 && len(spacious) >= factor && racks(spacious) == racks(open) {
		return spacious
	}
	return open
}

// candidates returns enough brokers for a replication factor. Absent ones are included only
// if the live ones are too few.
func (b *Broker) candidates(ctx context.Context, c cordons, factor int) (live, absent []controller.BrokerRack, err error) {
	cluster := b.Metadata.Cluster()
	live = c.eligible(brokerRacks(cluster.Brokers), factor)
	if len(live) >= factor {
		return live, nil, nil
	}
	down, err := b.readAbsentBrokers(ctx, cluster)
	if err != nil {
		return nil, nil, err
	}
	if len(live) > 0 { // a new partition needs a leader
		absent = down.usable()
	}
	available := len(live) + len(absent)
	if available >= factor {
		return live, absent, nil
	}
	message := fmt.Sprintf("Replication factor: %d larger than available brokers: %d.", factor, available)
	if len(c.cordoned) > 0 {
		message += fmt.Sprintf(" Brokers %s are cordoned.", joinIDs(c.cordoned))
	}
	return nil, nil, reject(wire.InvalidReplicationFactor, message+down.obstacles())
}

// CanPlace reports whether there are enough brokers for a new topic with this replication factor.
func (b *Broker) CanPlace(ctx context.Context, factor int) bool {
	_, _, err := b.candidates(ctx, b.readCordons(ctx), factor)
	return err == nil
}

// loadsMaxAge is how long brokerLoads are used before the metadata is counted again.
const loadsMaxAge = 5 * time.Second

// brokerLoads counts replicas and preferred leaders by broker. It includes the topics
// placed since the last count, which the metadata may not have yet.
type brokerLoads struct {
	sync.Mutex
	counted           time.Time
	replicas, leaders map[int32]int
}

func (l *brokerLoads) addLocked(replicas []int32) {
	for i, id := range replicas {
		if l.replicas[id]++; i == 0 {
			l.leaders[id]++
		}
	}
}

// placeTopic assigns the replicas of a new topic.
func (b *Broker) placeTopic(ctx context.Context, c cordons, partitions, factor int) ([][]int32, error) {
	live, absent, err := b.candidates(ctx, c, factor)
	if err != nil && partitions > 0 { // Kafka reports an invalid partition count first
		return nil, err
	}
	assignment, err := b.placeOnLive(live, partitions, min(factor, len(live)))
	controller.AddAbsent(assignment, live, absent, factor)
	return assignment, err
}

// placeOnLive assigns replicas to live brokers: by Kafka's pattern, and then so that
// the brokers with the fewest replicas and leaders get the remainders.
func (b *Broker) placeOnLive(brokers []controller.BrokerRack, partitions, factor int) ([][]int32, error) {
	assignment, err := controller.AssignReplicas(brokers, controller.Placement{
		Partitions: partitions, ReplicationFactor: factor,
		Start: rand.IntN(max(1, len(brokers))), Shift: rand.IntN(max(1, len(brokers))),
	})
	if err != nil || len(brokers) < 2 {
		return assignment, err
	}
	l := &b.loads
	l.Lock()
	defer l.Unlock()
	if now := b.Now(); now.Sub(l.counted) > loadsMaxAge {
		l.counted, l.replicas, l.leaders = now, map[int32]int{}, map[int32]int{}
		for _, t := range b.Metadata.Topics() {
			for _, p := range t.Partitions {
				l.addLocked(p.Replicas)
			}
		}
	}
	loads := make([]balance.Load, len(brokers))
	for i, broker := range brokers {
		loads[i] = balance.Load{ID: broker.ID, Rack: broker.Rack, Replicas: l.replicas[broker.ID], Leaders: l.leaders[broker.ID]}
	}
	assignment = balance.Place(loads, assignment)
	for _, replicas := range assignment {
		l.addLocked(replicas)
	}
	return assignment, nil
}

// reassignUncordoned is Services.Reassign, but rejects new replicas on cordoned brokers.
func (b *Broker) reassignUncordoned(ctx context.Context, requested []controller.Reassignment) ([]controller.PartitionError, error) {
	c := b.readCordons(ctx)
	var rejected []controller.PartitionError
	allowed := slices.DeleteFunc(slices.Clone(requested), func(r controller.Reassignment) bool {
		p := b.Metadata.Partition(r.Topic, r.Partition)
		if p == nil {
			return false
		}
		err := c.check(balance.Without(r.Replicas, p.Replicas))
		if err != nil {
			rejected = append(rejected, controller.PartitionError{TopicPartition: r.TopicPartition, Err: err})
		}
		return err != nil
	})
	outcomes, err := b.Services.Reassign(ctx, allowed)
	return append(outcomes, rejected...), err
}
