package health

import (
	"context"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stepDown stops leading the replicated partitions that ZooKeeper shows to have another leader. The
// controller's requests may not reach this broker, which would go on acknowledging acks=1 for records that it
// must truncate later. A hung write would block StopReplica too, so during a disk fault the partitions are
// only deposed.
func (m *Monitor) stepDown(ctx context.Context) {
	var led []*replica.Partition
	var epochs []int32
	var paths []string
	for _, p := range m.o.Replicas.Partitions() {
		if v := p.View(); v.Role == replica.Leader && len(v.Replicas) > 1 {
			led, epochs, paths = append(led, p), append(epochs, v.LeaderEpoch), append(paths, znode.StatePath(p.Topic, p.Index))
		}
	}
	if len(led) == 0 || m.o.ZooKeeper.Barrier(ctx) != nil {
		return
	}
	nodes, _ := m.o.ZooKeeper.GetManySmall(ctx, paths) // the next tick retries
	r := kmsg.NewPtrStopReplicaRequest()
	r.Version, r.ControllerEpoch, r.BrokerEpoch = 3, m.o.Replicas.ControllerEpoch(), -1
	for i, node := range nodes {
		s, err := znode.DecodePartitionState(node.Data)
		if p := led[i]; err == nil && s.Leader != m.o.BrokerID && s.LeaderEpoch > epochs[i] && m.o.Replicas.Partition(p.TopicPartition) == p {
			p.Depose(epochs[i])
			// With the old epoch, the request has no effect once the controller's has arrived.
			state := kmsg.StopReplicaRequestTopicPartitionState{Partition: p.Index, LeaderEpoch: epochs[i]}
			r.Topics = append(r.Topics, kmsg.StopReplicaRequestTopic{Topic: p.Topic, PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{state}})
		}
	}
	if len(r.Topics) > 0 && !m.diskFailed() && wire.Code(m.o.Replicas.StopReplica(r).ErrorCode) == wire.None {
		m.o.Logger.Warn("stopped leading partitions that moved while this broker was unreachable", "partitions", len(r.Topics))
	}
}

// fullRefreshTicks is the interval at which a demoted broker reads all leaders.
const fullRefreshTicks = 5 * ticksPerTimeout

// refreshLeaders updates the metadata of replicated partitions from ZooKeeper: of those that this
// broker is shown to lead or, if all is set, of the others too. A demoted broker needs that because the
// controller's updates do not arrive, or wait behind a request that needs the disk, and clients would
// keep returning here.
func (m *Monitor) refreshLeaders(ctx context.Context, all bool) {
	var topics []*metadata.Topic
	var known []*metadata.Partition
	var paths []string
	for _, t := range m.o.Metadata.Topics() {
		for _, p := range t.Partitions {
			if len(p.Replicas) > 1 && (all || p.Leader == m.o.BrokerID) {
				topics, known, paths = append(topics, t), append(known, p), append(paths, znode.StatePath(t.Name, p.Index))
			}
		}
	}
	if len(paths) == 0 || m.o.ZooKeeper.Barrier(ctx) != nil {
		return
	}
	nodes, _ := m.o.ZooKeeper.GetManySmall(ctx, paths) // the next tick retries
	newer := map[*metadata.Topic][]*metadata.Partition{}
	for i, node := range nodes {
		if s, err := znode.DecodePartitionState(node.Data); err == nil && s.LeaderEpoch > known[i].LeaderEpoch {
			p := *known[i]
			p.Leader, p.LeaderEpoch, p.ISR, p.PartitionEpoch = s.Leader, s.LeaderEpoch, s.ISR, node.Stat.Version
			newer[topics[i]] = append(newer[topics[i]], &p)
		}
	}
	for t, partitions := range newer {
		m.o.Metadata.Amend(t, partitions)
	}
}

// refreshController updates the controller in the metadata from ZooKeeper. This broker
// still needs it for producer ids and its shutdown, and so do the clients that ask here.
func (m *Monitor) refreshController(ctx context.Context) {
	// In this order the controller is at least as recent as the epoch.
	nodes, err := m.o.ZooKeeper.GetMany(ctx, []string{znode.ControllerEpochPath, znode.ControllerPath}, false)
	if err != nil {
		return // the next tick retries
	}
	epoch, badEpoch := znode.DecodeControllerEpoch(nodes[0].Data)
	if controller, err := znode.DecodeController(nodes[1].Data); err == nil && badEpoch == nil {
		m.o.Metadata.AmendController(controller.BrokerID, epoch)
	}
}

// yieldTicks is the least time between two transfers of the quorum's leadership, which
// would otherwise circle while a fault affects every node.
const yieldTicks = 10 * ticksPerTimeout

// yieldLoop gives up leadership of the quorum while this broker is failing. Heartbeats are
// small and need no disk, so the quorum would keep a leader that holds up every failover.
func (m *Monitor) yieldLoop(ctx context.Context, failing <-chan struct{}) {
	for await(ctx, failing) {
		m.o.YieldQuorum()
		await(ctx, time.After(yieldTicks*m.interval))
		select {
		case <-failing: // may be outdated
		default:
		}
	}
}

// diskFailed reports whether this broker has reported a disk fault for all partitions.
func (m *Monitor) diskFailed() bool { return m.Verdict().View[m.o.BrokerID].DiskFault != "" }
