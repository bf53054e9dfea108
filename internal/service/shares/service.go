// Package shares connects the three parts of a share group, which may be on different brokers: its
// group coordinator (package group), the leaders that deliver its records (package delivery), and
// the share coordinators that store its state (package share). It has no state of its own, and
// Options.Tasks owns its goroutines.
package shares

import (
	"context"
	"log/slog"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service"
	"barnabas/internal/service/creation"
	"barnabas/internal/service/routing"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ZooKeeper is what this package uses of dynconfig.Store.
type ZooKeeper interface {
	Get(ctx context.Context, path string) ([]byte, jute.Stat, error)
}

// Options are the arguments of [New].
type Options struct {
	BrokerID     int32
	Metadata     *metadata.Cache
	Replicas     *replica.Manager
	ZooKeeper    ZooKeeper
	Groups       *coordinator.Runtime[*group.Machine]
	States       *coordinator.Runtime[*share.Machine]
	Coordinators *routing.Coordinators
	Partitions   *routing.Partitions
	Creator      *creation.Creator
	Tasks        *service.Tasks
	Logger       *slog.Logger
	// Send reaches another broker.
	Send func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
	// Tell reaches any broker, also this one. Its commands wait for requests of Send, so they share no connections.
	Tell func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error)
}

// Service is safe for concurrent use.
type Service struct {
	o Options
}

// New returns a Service.
func New(o Options) *Service { return &Service{o: o} }

// ApplyHere runs op if this broker is its coordinator.
func (s *Service) ApplyHere(ctx context.Context, op *share.Op) share.Result {
	result := s.runHere(ctx, op)
	// Without the epochs of the leader's log, the state could not be checked against it.
	if op.Kind == share.Read && result.Code == wire.FencedLeaderEpoch && len(op.Epochs) > 0 {
		return s.readAfterRestore(ctx, *op)
	}
	return result
}

func (s *Service) runHere(ctx context.Context, op *share.Op) share.Result {
	topic := s.o.Metadata.Topic(topicname.ShareState)
	if topic == nil || len(topic.Partitions) == 0 {
		return share.Result{Code: wire.NotCoordinator}
	}
	r, code := routing.Await(ctx, func(c coordinator.Caller) {
		s.o.States.Do(s.o.Coordinators.PartitionOf(topic, op.Key.String()), c, func(m *share.Machine, now time.Time, out *coordinator.Effects) {
			m.Apply(op, c, now, out)
		})
	})
	if code != wire.None {
		return share.Result{Code: code}
	}
	result := r.(share.Result)
	if result.Rewound > 0 {
		s.o.Logger.Warn("a log has lost its tail; the share group continues from where the logs diverge",
			"group", op.Key.Group, "topic_id", op.Key.Topic.String(), "partition", op.Key.Partition,
			"start_offset", result.Start, "offsets_lost", result.Rewound)
	}
	return result
}

// Apply runs op on its coordinator, and follows that to other brokers until ctx ends.
func (s *Service) Apply(ctx context.Context, op *share.Op) share.Result {
	return s.applyWhile(ctx, op, func() bool { return true })
}

// applyWhile is Apply that asks before each attempt whether op is still wanted.
func (s *Service) applyWhile(ctx context.Context, op *share.Op, wanted func() bool) share.Result {
	for pause := 5 * time.Millisecond; wanted(); pause = pacing.Double(pause, 200*time.Millisecond) {
		r := s.try(ctx, op)
		if r.Code != wire.NotCoordinator && r.Code != wire.CoordinatorNotAvailable && r.Code != wire.CoordinatorLoadInProgress {
			return r
		}
		if !pacing.Sleep(ctx, pause) {
			return share.Result{Code: wire.CoordinatorNotAvailable}
		}
	}
	return share.Result{Code: wire.NotCoordinator}
}

func (s *Service) try(ctx context.Context, op *share.Op) share.Result {
	unavailable := share.Result{Code: wire.CoordinatorNotAvailable}
	topic := s.o.Metadata.Topic(topicname.ShareState)
	if topic == nil || len(topic.Partitions) == 0 {
		return unavailable
	}
	p := topic.Partition(s.o.Coordinators.PartitionOf(topic, op.Key.String()))
	switch {
	case p == nil || p.Leader < 0:
		return unavailable
	case p.Leader == s.o.BrokerID:
		return s.ApplyHere(ctx, op)
	}
	response, err := s.o.Send(ctx, p.Leader, stateRequest(op))
	if err != nil {
		return unavailable
	}
	return stateResult(response)
}

// ReadState is delivery.Options.Read.
func (s *Service) ReadState(ctx context.Context, k delivery.Key, leader delivery.Stored) (delivery.Stored, wire.Code) {
	if s.o.Metadata.Topic(topicname.ShareState) == nil {
		return delivery.Stored{}, wire.InvalidRequest // no group was ever assigned anything
	}
	r := s.Apply(ctx, &share.Op{Kind: share.Read, Key: k, Stored: leader})
	return r.Stored, r.Code
}

// WriteState is delivery.Options.Write.
func (s *Service) WriteState(ctx context.Context, k delivery.Key, change delivery.Stored) wire.Code {
	return s.Apply(ctx, &share.Op{Kind: share.Write, Key: k, Stored: change}).Code
}

// PruneState deletes the superseded records of a share coordinator, in the background.
func (s *Service) PruneState(partition int32, below int64) {
	s.o.Tasks.Go(func(context.Context) {
		p := s.o.Replicas.Partition(wire.TopicPartition{Topic: topicname.ShareState, Partition: partition})
		if p == nil {
			return
		}
		log, code := p.Leading(-1)
		if code != wire.None {
			return
		}
		if _, err := log.DeleteRecordsTo(below); err != nil {
			s.o.Logger.Warn("failed to prune the share state topic", "partition", partition, "err", err)
			return
		}
		p.StartMoved()
	})
}

// HighWatermark asks a partition's leader.
func (s *Service) HighWatermark(ctx context.Context, tp wire.TopicPartition) (int64, bool) {
	leader, _ := s.o.Partitions.Leader(tp.Topic, tp.Partition)
	if p := s.o.Replicas.Partition(tp); p != nil && leader == s.o.BrokerID {
		return p.HighWatermark(), true
	}
	const latest = -1
	return listedOffset(s.o.Send(ctx, leader, offsetRequest(tp, latest)))
}

// LogStart asks a partition's leader.
func (s *Service) LogStart(ctx context.Context, tp wire.TopicPartition) (int64, bool) {
	const earliest = -2
	leader, _ := s.o.Partitions.Leader(tp.Topic, tp.Partition)
	return listedOffset(s.o.Tell(ctx, leader, offsetRequest(tp, earliest)))
}

func offsetRequest(tp wire.TopicPartition, timestamp int64) kmsg.Request {
	const consumer = -1
	return &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: consumer, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: tp.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: tp.Partition, Timestamp: timestamp}}},
	}}
}

func listedOffset(response kmsg.Response, err error) (int64, bool) {
	if err != nil {
		return 0, false
	}
	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		if len(t.Partitions) == 1 {
			return t.Partitions[0].Offset, t.Partitions[0].ErrorCode == 0
		}
	}
	return 0, false
}
