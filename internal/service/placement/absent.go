package placement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/cluster/voters"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file finds the brokers that are down but take new replicas as a last resort, as Kafka's
// fenced brokers do in KRaft mode. With an external ZooKeeper there are none, as in Kafka 3.9.

// absentBrokers are the brokers of a quorum's cluster that are down.
type absentBrokers struct {
	known    []assign.BrokerRack
	cordoned []int32
	outdated []int32 // the live brokers without process.roles, which do not support absent replicas
}

func (a absentBrokers) usable() []assign.BrokerRack {
	if len(a.outdated) > 0 {
		return nil
	}
	return a.known
}

// obstacles returns the sentences that a rejection adds, each after a space.
func (a absentBrokers) obstacles() (text string) {
	if len(a.cordoned) > 0 {
		text += fmt.Sprintf(" Brokers %s are down, and cordoned or being decommissioned.", joinIDs(a.cordoned))
	}
	if len(a.outdated) > 0 {
		var down []int32
		for _, broker := range a.known {
			down = append(down, broker.ID)
		}
		text += fmt.Sprintf(" Brokers %s are down: start them, or give brokers %s process.roles.", joinIDs(down), joinIDs(a.outdated))
	}
	return text
}

func (pl *Placer) readAbsentBrokers(ctx context.Context, cluster *metadata.Cluster) (a absentBrokers, err error) {
	if pl.o.Quorum == nil || len(cluster.Brokers) == 0 {
		return a, nil
	}
	down := pl.o.Metadata.Fenced(cluster)
	empty, err := pl.votersWithoutReplicas(ctx, slices.Concat(cluster.Brokers, down))
	if err != nil {
		return a, err
	}
	for _, broker := range brokerRacks(slices.Concat(down, empty)) {
		switch cordoned, err := CordonedWhileDown(ctx, pl.o.ZooKeeper, broker.ID); {
		case err != nil:
			return a, err
		case cordoned:
			a.cordoned = append(a.cordoned, broker.ID)
		default:
			a.known = append(a.known, broker)
		}
	}
	if len(a.known) > 0 {
		a.outdated, err = pl.outdatedBrokers(ctx, cluster)
	}
	return a, err
}

// votersWithoutReplicas returns the voters that have run as brokers, apart from those already found.
func (pl *Placer) votersWithoutReplicas(ctx context.Context, found []*metadata.Broker) ([]*metadata.Broker, error) {
	names, err := pl.o.ZooKeeper.Children(ctx, znode.BrokerVoters)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return nil, err
	}
	var recorded []int32
	for _, name := range names {
		id, err := znode.ParseBrokerID(name)
		if err == nil && !slices.ContainsFunc(found, func(broker *metadata.Broker) bool { return broker.ID == id }) {
			recorded = append(recorded, id)
		}
	}
	if len(recorded) == 0 {
		return nil, nil
	}
	quorum, err := voters.Summarize(pl.o.Quorum.Respond(ctx, voters.DescribeRequest()).(*kmsg.DescribeQuorumResponse))
	if err != nil {
		return nil, service.Reject(wire.RequestTimedOut, fmt.Sprintf("Brokers %s are down, and the voters are unknown: %v", joinIDs(recorded), err))
	}
	var brokers []*metadata.Broker
	for _, id := range slices.Sorted(slices.Values(recorded)) {
		if slices.ContainsFunc(quorum.Members, func(m voters.Member) bool { return m.ID == id && m.Role != voters.Observer }) {
			brokers = append(brokers, &metadata.Broker{ID: id})
		}
	}
	return brokers, nil
}

// CordonedWhileDown reports whether a broker that is down is cordoned. It also reads the broker's
// dynamic configuration, where a decommission begins: such a broker has not published that cordon.
func CordonedWhileDown(ctx context.Context, zk ZooKeeper, id int32) (bool, error) {
	_, published, err := zk.Exists(ctx, znode.CordonedPath(id))
	if published || err != nil {
		return published, err
	}
	stored, err := zk.Config(ctx, znode.BrokerConfig(id))
	return strings.TrimSpace(stored.Props[mover.CordonKey]) == "*", err
}

// outdatedBrokers reads the registrations of the live brokers, one of which is the controller.
func (pl *Placer) outdatedBrokers(ctx context.Context, cluster *metadata.Cluster) (ids []int32, err error) {
	for _, broker := range cluster.Brokers {
		data, _, err := pl.o.ZooKeeper.Get(ctx, znode.BrokerPath(broker.ID))
		if errors.Is(err, jute.ErrNoNode) {
			continue // it has just stopped
		}
		if err != nil {
			return nil, err
		}
		if registration, err := znode.DecodeBroker(data); err != nil || !registration.AllowsAbsent {
			ids = append(ids, broker.ID)
		}
	}
	return ids, nil
}

// CountBrokers returns the size of the cluster for settings that last, which a broker that is
// down must not lower. It is at least 1.
func (pl *Placer) CountBrokers(ctx context.Context) (int, error) {
	cluster := pl.o.Metadata.Cluster()
	if pl.o.Quorum == nil {
		return max(1, len(cluster.Brokers)+len(pl.o.Metadata.Fenced(cluster))), nil
	}
	absent, err := pl.readAbsentBrokers(ctx, cluster)
	return max(1, len(cluster.Brokers)+len(absent.known)), err
}
