package shares

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
	"barnabas/internal/service"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Leaders count a group's dropped records, but know of the group only while its members fetch.
// This file has the coordinators tell them the rest.

const (
	checkCommand  = "share.check"
	forgetCommand = "share.forget"

	checkInterval = 15 * time.Second
	// resetDelay bounds how long an unavailable broker delays a reset of offsets.
	resetDelay = 5 * time.Second
	// positionsPerCommand keeps a request below command.MaxRequest with group ids of up to 4 KiB.
	positionsPerCommand = 200
)

var _ = command.Define[[]position](command.Spec{
	Name: checkCommand, Access: command.ClusterAction, Changes: true,
	Summary: "Has a leader count and pass the records that were deleted before share groups finished them.",
})

var _ = command.Define[string](command.Spec{
	Name: forgetCommand, Access: command.ClusterAction, Changes: true,
	Summary: "Removes a deleted share group's count of dropped records from a broker.",
})

// position is the stored start offset of a share partition.
type position struct {
	Group     string    `json:"group"`
	Topic     wire.UUID `json:"topic_id"`
	Partition int32     `json:"partition"`
	Start     int64     `json:"start"`
	// HasLetters has the leader load the partition, or nobody would report or write its dead letters.
	HasLetters bool `json:"has_letters,omitzero" since:"2"`
}

// Handle adds the commands that leaders serve.
func (s *Service) Handle(handlers command.Handlers, deliveries *delivery.Manager) {
	command.Handle(handlers, checkCommand, func(ctx context.Context, all []position) (struct{}, error) {
		ctx, cancel := context.WithTimeout(ctx, checkInterval)
		defer cancel()
		service.InParallel(len(all), func(i int) { s.checkHere(ctx, deliveries, all[i]) })
		return struct{}{}, nil
	})
	command.Handle(handlers, forgetCommand, func(_ context.Context, id string) (struct{}, error) {
		deliveries.Forget(id)
		return struct{}{}, nil
	})
}

// StartChecks starts the periodic check of the share partitions that this broker coordinates.
func (s *Service) StartChecks() {
	s.o.Tasks.Go(func(ctx context.Context) {
		for pacing.Sleep(ctx, checkInterval) {
			round, cancel := context.WithTimeout(ctx, checkInterval)
			s.checkAtLeaders(round, slices.Concat(coordinator.Inspect(round, s.o.States, (*share.Machine).Positions)...))
			cancel()
		}
	})
}

func (s *Service) checkHere(ctx context.Context, deliveries *delivery.Manager, at position) {
	topic := s.o.Replicas.TopicByID(at.Topic)
	if topic == nil || ctx.Err() != nil {
		return
	}
	if r := topic.Partition(at.Partition); r != nil {
		k := delivery.Key{Group: at.Group, Topic: at.Topic, Partition: at.Partition}
		deliveries.NoticeReset(k, r, at.Start)
		deliveries.Check(ctx, k, r, at.Start, at.HasLetters)
	}
}

func (s *Service) checkAtLeaders(ctx context.Context, positions []share.Position) {
	var leaders []int32
	byLeader := map[int32][]position{}
	for _, p := range positions {
		topic := s.o.Metadata.TopicByID(p.Key.Topic)
		if topic == nil || p.Start < 0 {
			continue
		}
		if leader, _ := s.o.Partitions.Leader(topic.Name, p.Key.Partition); leader >= 0 {
			if byLeader[leader] == nil {
				leaders = append(leaders, leader)
			}
			byLeader[leader] = append(byLeader[leader], position{p.Key.Group, p.Key.Topic, p.Key.Partition, p.Start, p.HasLetters})
		}
	}

	service.InParallel(len(leaders), func(i int) {
		for some := range slices.Chunk(byLeader[leaders[i]], positionsPerCommand) {
			s.tell(ctx, leaders[i], checkCommand, some)
		}
	})
}

// CountDeleted has the leaders count a group's deleted records, before these changes replace the
// start offsets that show them. It returns those offsets, as far as they are known.
func (s *Service) CountDeleted(ctx context.Context, id string, changes []group.ShareChange) map[wire.TopicPartition]int64 {
	ctx, cancel := context.WithTimeout(ctx, resetDelay)
	defer cancel()

	positions := make([]share.Position, len(changes))
	service.InParallel(len(changes), func(i int) {
		k := delivery.Key{Group: id, Topic: changes[i].ID, Partition: changes[i].Partition}
		positions[i] = share.Position{Key: k, Start: -1}
		if r := s.try(ctx, &share.Op{Kind: share.Summarize, Key: k}); r.Code == wire.None {
			positions[i].Start = r.Start
		}
	})

	starts := map[wire.TopicPartition]int64{}
	for i, c := range changes {
		if positions[i].Start >= 0 {
			starts[wire.TopicPartition{Topic: c.Name, Partition: c.Partition}] = positions[i].Start
		}
	}
	s.checkAtLeaders(ctx, positions)
	return starts
}

// Forget tells every broker, in the background, that a group was deleted.
func (s *Service) Forget(id string) {
	s.o.Tasks.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, group.ShareWorkTimeout)
		defer cancel()
		brokers := s.o.Metadata.Cluster().Brokers
		service.InParallel(len(brokers), func(i int) { s.tell(ctx, brokers[i].ID, forgetCommand, id) })
	})
}

// tell sends a command on which only reports depend. The broker may be down.
func (s *Service) tell(ctx context.Context, broker int32, name string, request any) {
	send := func(ctx context.Context, r kmsg.Request) (kmsg.Response, error) { return s.o.Tell(ctx, broker, r) }
	if err := command.Call(ctx, send, name, request, new(struct{})); err != nil {
		s.o.Logger.Debug("failed to send a command about share groups", "command", name, "broker", broker, "err", err)
	}
}
