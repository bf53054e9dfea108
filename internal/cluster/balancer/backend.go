package balancer

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// backend is the controller's mover.Backend. It writes configurations to ZooKeeper, which
// works for dead brokers too.
type backend struct {
	o     *Options
	store dynconfig.Store
	mu    struct {
		sync.Mutex
		conns map[int32]*peer.Conn
	}
}

var errStalePlan = errors.New("its replicas have changed")

func (b *backend) Metadata(context.Context) (*balance.Cluster, error) {
	live := b.o.Metadata.Cluster()
	if live.ControllerID != b.o.BrokerID || live.ControllerEpoch != b.o.Controller.Epoch() {
		return nil, wire.NotController // the metadata is a predecessor's
	}
	c := &balance.Cluster{Controller: live.ControllerID}
	for _, broker := range live.Brokers {
		c.Brokers = append(c.Brokers, balance.Broker{ID: broker.ID})
		if broker.Rack != nil {
			c.Brokers[len(c.Brokers)-1].Rack = *broker.Rack
		}
	}
	for _, t := range b.o.Metadata.Topics() {
		for _, p := range t.Partitions {
			if len(p.Replicas) > 0 {
				c.Partitions = append(c.Partitions, balance.Partition{Topic: t.Name, Partition: p.Index,
					Replicas: p.Replicas, ISR: p.ISR, Offline: p.Offline, Leader: p.Leader, TopicID: t.ID})
			}
		}
	}
	return c, nil
}

func (b *backend) Reassignments(ctx context.Context) (list []mover.Ongoing, err error) {
	ongoing, err := b.o.Controller.ListReassignments(ctx, nil)
	for _, o := range ongoing {
		list = append(list, mover.Ongoing(o))
	}
	return list, err
}

func (b *backend) Reassign(ctx context.Context, moves []balance.Move) (map[wire.TopicPartition]error, error) {
	topics, err := b.readTopics(ctx, moves)
	if err != nil {
		return nil, err
	}

	rejected := map[wire.TopicPartition]error{}
	var requests []controller.Reassignment
	for _, m := range moves {
		topic := topics[m.Topic]
		a := topic.Partitions[m.Partition]
		asPlanned := m.IsFor(topic.ID) && slices.Equal(a.Replicas, m.From) && len(a.Adding)+len(a.Removing) == 0
		if m.To != nil && !asPlanned {
			rejected[m.TopicPartition()] = errStalePlan
			continue
		}
		requests = append(requests, controller.Reassignment{TopicPartition: m.TopicPartition(), Replicas: m.To, NeedsLeader: m.To != nil})
	}
	results, err := b.o.Controller.Reassign(ctx, requests)
	for _, r := range results {
		rejected[r.TopicPartition] = r.Err
	}
	return rejected, err
}

// readTopics reads the znodes of the topics of moves, which are ordered, behind one sync.
func (b *backend) readTopics(ctx context.Context, moves []balance.Move) (map[string]znode.Topic, error) {
	var names []string
	ops := []zookeeper.Op{zookeeper.SyncOp("/")}
	for i, m := range moves {
		if i == 0 || moves[i-1].Topic != m.Topic {
			names = append(names, m.Topic)
			ops = append(ops, zookeeper.GetOp(znode.TopicPath(m.Topic), false))
		}
	}

	// After a connection loss the sync is repeated too, since the next server may lag.
	zk := b.o.ZooKeeper
	topics := map[string]znode.Topic{}
	return topics, zk.Retry(ctx, func() error {
		calls := zk.GoAll(ops)
		if _, err := calls[0].Wait(ctx); err != nil {
			return err
		}
		for i, name := range names {
			r, err := calls[1+i].Wait(ctx)
			if err != nil && !errors.Is(err, jute.ErrNoNode) {
				return err
			}
			topics[name], _ = znode.DecodeTopic(r.Data) // without partitions, the moves are rejected
		}
		return nil
	})
}

func (b *backend) ElectPreferred(ctx context.Context, parts []wire.TopicPartition) error {
	_, err := b.o.Controller.ElectLeaders(ctx, controller.ElectPreferred, parts)
	return err
}

func entityOf(r mover.Resource) znode.ConfigEntity {
	if r.Type == kmsg.ConfigResourceTypeTopic {
		return znode.TopicConfig(r.Name)
	}
	if id, err := strconv.ParseInt(r.Name, 10, 32); err == nil {
		return znode.BrokerConfig(int32(id))
	}
	return znode.BrokerDefaultConfig()
}

func (b *backend) Configs(ctx context.Context, resources []mover.Resource, _ []string) (map[mover.Resource]map[string]string, error) {
	configs := map[mover.Resource]map[string]string{}
	for batch := range slices.Chunk(resources, 500) {
		paths := make([]string, len(batch))
		for i, r := range batch {
			paths[i] = entityOf(r).Path()
		}
		if err := b.o.ZooKeeper.Sync(ctx, "/"); err != nil {
			return nil, err
		}
		reads, err := b.o.ZooKeeper.GetMany(ctx, paths, false)
		if err != nil {
			return nil, err
		}
		for i, r := range batch {
			configs[r], _ = znode.DecodeConfig(reads[i].Data) // SetConfig rejects a malformed znode
		}
	}
	return configs, nil
}

func (b *backend) SetConfig(ctx context.Context, r mover.Resource, changes map[string]string) error {
	if !b.o.Controller.IsActive() {
		return wire.NotController
	}
	err := b.store.UpdateConfig(ctx, entityOf(r), func(c dynconfig.Config) (map[string]string, error) {
		for key, value := range changes {
			if c.Props[key] = value; value == "" {
				delete(c.Props, key)
			}
		}
		return c.Props, c.Malformed
	})
	if errors.Is(err, dynconfig.ErrNoTopic) {
		return nil
	}
	return err
}

func (b *backend) Request(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
	b.mu.Lock()
	conn := b.mu.conns[broker]
	if conn == nil {
		route := peer.Route{Cluster: b.o.Peers, Address: b.o.Address, Dialer: b.o.Dialer()}
		conn = route.To(broker, peer.Options{ClientID: "barnabas-balancer", Negotiate: true})
		b.mu.conns[broker] = conn
	}
	b.mu.Unlock()
	return conn.RequestFor(ctx, func(v *peer.Versions) (kmsg.Request, error) {
		version, err := v.Best(r.Key(), r.MaxVersion())
		r.SetVersion(version)
		return r, err
	})
}

// disconnect closes the connections. A later request opens new ones.
func (b *backend) disconnect() {
	b.mu.Lock()
	conns := b.mu.conns
	b.mu.conns = map[int32]*peer.Conn{}
	b.mu.Unlock()
	for _, conn := range conns {
		conn.Close()
	}
}
