package placement

import (
	"context"
	"fmt"
	"slices"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/zk/znode"
)

// Cordons are the live brokers that take no new replicas, and those that should not.
type Cordons struct{ cordoned, full []int32 }

// Cordons asks ZooKeeper about the other brokers. After an error it reports none of
// them; the write that follows then fails too.
func (pl *Placer) Cordons(ctx context.Context) (c Cordons) {
	live := pl.o.Metadata.Cluster().Brokers
	config := pl.o.Config.Load()
	var names []string
	if len(live) > 1 {
		names, _ = pl.o.ZooKeeper.Children(ctx, znode.Cordons)
	}
	marked := func(path string) bool { return slices.Contains(names, path[len(znode.Cordons)+1:]) }
	for _, broker := range live {
		cordoned := marked(znode.CordonedPath(broker.ID))
		if broker.ID == pl.o.BrokerID {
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

// Check rejects an assignment that names a cordoned broker.
func (c Cordons) Check(assignment ...[]int32) error {
	for _, replicas := range assignment {
		for _, id := range replicas {
			if slices.Contains(c.cordoned, id) {
				return service.Reject(wire.InvalidReplicaAssignment, fmt.Sprintf("The assignment includes broker %d, but all its log directories are cordoned.", id))
			}
		}
	}
	return nil
}

// eligible returns the brokers for new partitions. It leaves out full brokers unless that
// costs a replica or a rack.
func (c Cordons) eligible(live []assign.BrokerRack, factor int) []assign.BrokerRack {
	except := func(brokers []assign.BrokerRack, ids []int32) []assign.BrokerRack {
		return slices.DeleteFunc(slices.Clone(brokers), func(r assign.BrokerRack) bool { return slices.Contains(ids, r.ID) })
	}
	racks := func(brokers []assign.BrokerRack) (n int) {
		for i, r := range brokers {
			if r.Rack == "" || !slices.ContainsFunc(brokers[:i], func(other assign.BrokerRack) bool { return other.Rack == r.Rack }) {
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
