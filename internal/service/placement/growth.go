package placement

import (
	"context"
	"fmt"
	"slices"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// PlaceGrowth returns the replicas of the partitions that a request adds to a topic.
func (pl *Placer) PlaceGrowth(ctx context.Context, t kmsg.CreatePartitionsRequestTopic, topic znode.Topic) ([][]int32, error) {
	cordons := pl.Cordons(ctx)
	old := len(topic.Partitions)
	grow := int(t.Count) - old
	switch {
	case grow < 0:
		return nil, service.Reject(wire.InvalidPartitions, fmt.Sprintf("Topic currently has %d partitions, which is higher than the requested %d.", old, t.Count))
	case grow == 0:
		return nil, service.Reject(wire.InvalidPartitions, fmt.Sprintf("Topic already has %d partitions.", old))
	case wire.FixedPartitionsReason(t.Topic) != "":
		return nil, service.Reject(wire.InvalidPartitions, wire.FixedPartitionsReason(t.Topic))
	case t.Count > maxPartitions:
		return nil, service.Reject(wire.InvalidPartitions, fmt.Sprintf("Number of partitions must not be larger than %d.", maxPartitions))
	}

	first, ok := topic.Partitions[0]
	if !ok || len(first.Replicas) == 0 {
		return nil, service.Reject(wire.UnknownServerError, "Unexpected existing replica assignment for topic '"+t.Topic+"', partition id 0 is missing.")
	}
	factor := len(first.Replicas)

	if t.Assignment == nil {
		live, absent, err := pl.candidates(ctx, cordons, factor)
		if err != nil {
			return nil, err
		}
		start := assign.StartForGrowth(live, first.Replicas[0])
		added, err := assign.Replicas(live, assign.Placement{
			Partitions: grow, ReplicationFactor: min(factor, len(live)), FirstPartition: old, Start: start, Shift: start,
		})
		assign.AddAbsent(added, live, absent, factor)
		return added, err
	}

	cluster := pl.o.Metadata.Cluster()
	down, err := pl.readAbsentBrokers(ctx, cluster)
	if err != nil {
		return nil, err
	}
	added, err := checkGrowth(t.Assignment, slices.Concat(brokerRacks(cluster.Brokers), down.usable()), old, grow, factor)
	if err != nil {
		return nil, err
	}

	for i, replicas := range added {
		if !slices.ContainsFunc(replicas, func(id int32) bool { return cluster.Broker(id) != nil }) {
			return nil, service.Reject(wire.InvalidReplicaAssignment, fmt.Sprintf("All brokers of partition %d are down: %s.", old+i, joinIDs(replicas)))
		}
	}
	return added, cordons.Check(added...)
}

func checkGrowth(list []kmsg.CreatePartitionsRequestTopicAssignment, brokers []assign.BrokerRack, old, grow, factor int) ([][]int32, error) {
	bad := func(format string, args ...any) ([][]int32, error) {
		return nil, service.Reject(wire.InvalidReplicaAssignment, fmt.Sprintf(format, args...))
	}

	var unknown []int32
	for _, a := range list {
		for _, id := range a.Replicas {
			known := slices.ContainsFunc(brokers, func(r assign.BrokerRack) bool { return r.ID == id })
			if !known && !slices.Contains(unknown, id) {
				unknown = append(unknown, id)
			}
		}
	}
	if len(unknown) > 0 {
		return bad("Unknown broker(s) in replica assignment: %s.", joinIDs(unknown))
	}

	if len(list) != grow {
		return bad("Increasing the number of partitions by %d but %d assignments provided.", grow, len(list))
	}
	added := make([][]int32, len(list))
	for i, a := range list {
		switch {
		case len(a.Replicas) == 0:
			return bad("Cannot have replication factor of 0 for partition id %d.", old+i)
		case duplicates(a.Replicas):
			return bad("Duplicate brokers not allowed in replica assignment: %s for partition id %d.", joinIDs(a.Replicas), old+i)
		}
		added[i] = a.Replicas
	}

	for i, replicas := range added {
		if len(replicas) != factor {
			return bad("Inconsistent replication factor between partitions, partition 0 has %d while partition %d has %d.", factor, old+i, len(replicas))
		}
	}
	return added, nil
}
