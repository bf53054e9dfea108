// Package placement chooses the brokers of new partitions, and checks the choices of clients.
// It writes nothing. Its one lock, brokerLoads, is never held across I/O.
//
// Invariants:
//  1. A cordoned broker gets no new replica.
//  2. A broker that is down is chosen only if the live ones are too few.
package placement

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ZooKeeper is what this package uses of dynconfig.Store.
type ZooKeeper interface {
	Get(ctx context.Context, path string) ([]byte, jute.Stat, error)
	Exists(ctx context.Context, path string) (jute.Stat, bool, error)
	Children(ctx context.Context, path string) ([]string, error)
	Config(ctx context.Context, e znode.ConfigEntity) (dynconfig.Config, error)
}

// Quorum responds to requests about the voters (*voters.Service).
type Quorum interface {
	Respond(context.Context, kmsg.Request) kmsg.Response
}

// Options are the arguments of [New].
type Options struct {
	BrokerID  int32
	Config    *config.Dynamic
	Metadata  *metadata.Cache
	ZooKeeper ZooKeeper
	Quorum    Quorum // nil without process.roles
}

// Placer is safe for concurrent use.
type Placer struct {
	o     Options
	loads brokerLoads
}

// New returns a Placer.
func New(o Options) *Placer { return &Placer{o: o} }

// candidates returns enough brokers for a replication factor. Absent ones are included only
// if the live ones are too few.
func (pl *Placer) candidates(ctx context.Context, c Cordons, factor int) (live, absent []assign.BrokerRack, err error) {
	cluster := pl.o.Metadata.Cluster()
	live = c.eligible(brokerRacks(cluster.Brokers), factor)
	if len(live) >= factor {
		return live, nil, nil
	}
	down, err := pl.readAbsentBrokers(ctx, cluster)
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
	return nil, nil, service.Reject(wire.InvalidReplicationFactor, message+down.obstacles())
}

// CanPlace reports whether there are enough brokers for a new topic with this replication factor.
func (pl *Placer) CanPlace(ctx context.Context, factor int) bool {
	_, _, err := pl.candidates(ctx, pl.Cordons(ctx), factor)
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
	seconds           map[int32]map[int32]int // by preferred leader and second replica
}

func (l *brokerLoads) addLocked(replicas []int32) {
	for i, id := range replicas {
		l.replicas[id]++
		if i == 0 {
			l.leaders[id]++
		}
	}

	if len(replicas) > 1 {
		if l.seconds[replicas[0]] == nil {
			l.seconds[replicas[0]] = map[int32]int{}
		}
		l.seconds[replicas[0]][replicas[1]]++
	}
}

// PlaceTopic assigns the replicas of a new topic.
func (pl *Placer) PlaceTopic(ctx context.Context, c Cordons, partitions, factor int) ([][]int32, error) {
	if partitions > maxPartitions {
		return nil, service.Reject(wire.InvalidPartitions, fmt.Sprintf("Number of partitions must not be larger than %d.", maxPartitions))
	}
	live, absent, err := pl.candidates(ctx, c, factor)
	if err != nil && partitions > 0 { // Kafka reports an invalid partition count first
		return nil, err
	}
	assignment, err := pl.placeOnLive(live, partitions, min(factor, len(live)))
	assign.AddAbsent(assignment, live, absent, factor)
	return assignment, err
}

// placeOnLive assigns replicas to live brokers: by Kafka's pattern, and then so that
// the brokers with the fewest replicas and leaders get the remainders.
func (pl *Placer) placeOnLive(brokers []assign.BrokerRack, partitions, factor int) ([][]int32, error) {
	assignment, err := assign.Replicas(brokers, assign.Placement{
		Partitions: partitions, ReplicationFactor: factor,
		Start: rand.IntN(max(1, len(brokers))), Shift: rand.IntN(max(1, len(brokers))),
	})
	if err != nil || len(brokers) < 2 {
		return assignment, err
	}

	l := &pl.loads
	l.Lock()
	defer l.Unlock()
	if now := time.Now(); now.Sub(l.counted) > loadsMaxAge {
		l.counted = now
		l.replicas = map[int32]int{}
		l.leaders = map[int32]int{}
		l.seconds = map[int32]map[int32]int{}
		for _, t := range pl.o.Metadata.Topics() {
			for _, p := range t.Partitions {
				l.addLocked(p.Replicas)
			}
		}
	}

	loads := make([]balance.Load, len(brokers))
	for i, broker := range brokers {
		loads[i] = balance.Load{
			ID: broker.ID, Rack: broker.Rack,
			Replicas: l.replicas[broker.ID], Leaders: l.leaders[broker.ID], Seconds: l.seconds[broker.ID],
		}
	}
	assignment = balance.Place(loads, assignment)

	// The new replicas count at once, so that the next topic sees them before the metadata has them.
	for _, replicas := range assignment {
		l.addLocked(replicas)
	}
	return assignment, nil
}

// maxPartitions bounds a topic: its znode must stay under jute.maxbuffer, and a client
// must not be able to force a huge allocation.
const maxPartitions = 100_000

func brokerRacks(brokers []*metadata.Broker) []assign.BrokerRack {
	var racks []assign.BrokerRack
	for _, broker := range brokers {
		r := assign.BrokerRack{ID: broker.ID}
		if broker.Rack != nil {
			r.Rack = *broker.Rack
		}
		racks = append(racks, r)
	}
	return racks
}
