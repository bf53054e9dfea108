package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// CordonKey is the broker property that lists cordoned log directories (KIP-1066).
const CordonKey = "cordoned.log.dirs"

// Resource is a topic or a broker. The broker with an empty name is the cluster default.
type Resource struct {
	Type kmsg.ConfigResourceType
	Name string
}

// BrokerResource returns the resource of a broker's own properties.
func BrokerResource(id int32) Resource {
	return Resource{kmsg.ConfigResourceTypeBroker, strconv.Itoa(int(id))}
}

// TopicResource returns the resource of a topic's properties.
func TopicResource(topic string) Resource { return Resource{kmsg.ConfigResourceTypeTopic, topic} }

var clusterDefault = Resource{Type: kmsg.ConfigResourceTypeBroker}

// Ongoing is a reassignment in progress. Replicas includes Adding and Removing.
type Ongoing struct {
	wire.TopicPartition
	Replicas, Adding, Removing []int32
}

// Backend is access to a cluster. It is safe for concurrent use. Errors from brokers wrap
// a wire.Code.
type Backend interface {
	// Metadata returns the registered brokers and the partitions, in any order.
	Metadata(ctx context.Context) (*balance.Cluster, error)
	Reassignments(ctx context.Context) ([]Ongoing, error)
	// Reassign starts moves, or cancels those whose To is nil. It returns the rejections.
	Reassign(ctx context.Context, moves []balance.Move) (map[wire.TopicPartition]error, error)
	ElectPreferred(ctx context.Context, parts []wire.TopicPartition) error
	// Configs returns the properties that are set, at least those among keys, or all if
	// keys is nil. A hidden value is empty. A deleted topic has none.
	Configs(ctx context.Context, resources []Resource, keys []string) (map[Resource]map[string]string, error)
	// SetConfig changes properties atomically. An empty value deletes its key. A deleted
	// topic is no error.
	SetConfig(ctx context.Context, r Resource, changes map[string]string) error
	// Request sends a request to one broker.
	Request(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
}

// Denied reports whether err is an authorization failure, which no retry fixes.
func Denied(err error) bool {
	return errors.Is(err, wire.ClusterAuthorizationFailed) || errors.Is(err, wire.TopicAuthorizationFailed)
}

// brokerTimeout bounds the wait for one broker, after which it counts as not alive.
const brokerTimeout = 10 * time.Second

// Snapshot describes a cluster.
func Snapshot(ctx context.Context, b Backend) (*balance.Cluster, error) {
	ongoing, err := b.Reassignments(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing reassignments: %w", err)
	}
	c, err := b.Metadata(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}

	slices.SortFunc(c.Partitions, func(a, b balance.Partition) int { return balance.ComparePartitions(a.TopicPartition, b.TopicPartition) })
	for _, o := range ongoing {
		if p := c.Partition(o.TopicPartition); p != nil {
			p.Replicas, p.Adding, p.Removing = balance.Without(o.Replicas, o.Removing), o.Adding, o.Removing
		}
	}

	dirs, errs := make([][]kmsg.DescribeLogDirsResponseDir, len(c.Brokers)), make([]error, len(c.Brokers))
	var asked sync.WaitGroup
	for i := range c.Brokers {
		asked.Go(func() { dirs[i], errs[i] = describeBroker(ctx, b, &c.Brokers[i]) })
	}
	asked.Wait()

	for i := range c.Brokers {
		if Denied(errs[i]) {
			return nil, fmt.Errorf("describing broker %d: %w", c.Brokers[i].ID, errs[i])
		}
		c.Brokers[i].Alive = errs[i] == nil
		addLogs(c, &c.Brokers[i], dirs[i])
	}

	Complete(c)
	return c, ctx.Err()
}

// describeBroker fills in a broker's directories, cordon and throttle, and returns its logs.
func describeBroker(ctx context.Context, b Backend, broker *balance.Broker) ([]kmsg.DescribeLogDirsResponseDir, error) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()

	request := kmsg.NewPtrDescribeLogDirsRequest()
	request.UnknownTags.Set(wire.IntegrityTag, nil)
	request.UnknownTags.Set(wire.ReservedTag, nil)
	request.UnknownTags.Set(wire.FileSystemTag, nil)
	request.UnknownTags.Set(CleanupTag, nil)
	response, err := b.Request(ctx, broker.ID, request)
	if err != nil {
		return nil, err
	}
	r := response.(*kmsg.DescribeLogDirsResponse)
	if err := wire.Code(r.ErrorCode).Err(); err != nil {
		return nil, err
	}

	configs, err := b.Configs(ctx, []Resource{BrokerResource(broker.ID)}, []string{CordonKey, leaderRateKey, followerRateKey})
	if err != nil {
		return nil, err
	}
	broker.LeaderRate, broker.FollowerRate = replicationRates(configs[BrokerResource(broker.ID)])

	// Kafka 3.9 hides the value of a key that it does not know.
	value, set := configs[BrokerResource(broker.ID)][CordonKey]
	cordoned := strings.Split(strings.ReplaceAll(value, ", ", ","), ",")
	all := value == "*" || set && value == "" && r.Version < 5

	broker.Cordoned = len(r.Dirs) > 0
	for _, d := range r.Dirs {
		dir := balance.Dir{Path: d.Dir, Offline: d.ErrorCode != 0, Cordoned: all || d.IsCordoned || slices.Contains(cordoned, d.Dir)}
		if integrity := wire.IntegrityIn(&d.UnknownTags); integrity != nil {
			dir.Damaged, dir.DamagedTopics = integrity.Damaged, integrity.DamagedTopics
			broker.TierProblem, broker.StuckLetters = integrity.TierProblem, integrity.StuckLetters
		}
		if d.TotalBytes > 0 {
			dir.Total, dir.Usable = max(d.TotalBytes-wire.ReservedIn(&d.UnknownTags), d.UsableBytes), d.UsableBytes
			dir.FileSystem = wire.FileSystemIn(&d.UnknownTags)
			dir.Deleting = cleanupBytesIn(&d.UnknownTags)
		}
		if wire.HasTag(&d.UnknownTags, wire.FileSystemTag) { // which came with RebuildTag
			broker.CanRebuild = true
			dir.Ours = true
		}
		broker.Cordoned = broker.Cordoned && dir.Cordoned
		broker.Dirs = append(broker.Dirs, dir)
	}

	slices.SortFunc(broker.Dirs, func(a, b balance.Dir) int { return cmp.Compare(a.Path, b.Path) })
	return r.Dirs, nil
}

func addLogs(c *balance.Cluster, broker *balance.Broker, dirs []kmsg.DescribeLogDirsResponseDir) {
	for _, d := range dirs {
		for _, t := range d.Topics {
			for _, l := range t.Partitions {
				if p := c.Partition(wire.TopicPartition{Topic: t.Topic, Partition: l.Partition}); p == nil {
					broker.Unlisted++
				} else if p.On(broker.ID) {
					p.Logs = append(p.Logs, balance.Log{Broker: broker.ID, Dir: d.Dir, Size: l.Size, Future: l.IsFuture})
					p.Transient = max(p.Transient, cleanupBytesIn(&l.UnknownTags))
				}
			}
		}
	}
}

// Complete sets the partitions' sizes and adds the dead brokers that have replicas.
func Complete(c *balance.Cluster) {
	known := map[int32]bool{}
	for _, b := range c.Brokers {
		known[b.ID] = true
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		for _, l := range p.Logs {
			p.Size = max(p.Size, l.Size)
		}
		if l := p.Log(p.Leader, false); l != nil {
			p.Size = l.Size
		}
		p.Transient = min(p.Transient, p.Size)

		for _, id := range slices.Concat(p.Replicas, p.Removing) {
			if !known[id] {
				known[id], c.Brokers = true, append(c.Brokers, balance.Broker{ID: id})
			}
		}
	}
	slices.SortFunc(c.Brokers, func(a, b balance.Broker) int { return cmp.Compare(a.ID, b.ID) })
}
