package forwarding

import (
	"context"
	"log/slog"
	"time"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// Operations are what the active controller does for an administrator, with its own guards.
type Operations interface {
	// DeleteTopics returns an error for each topic. The caller has waited for the backup.
	DeleteTopics(ctx context.Context, topics []Topic) []error
	CreatePartitions(ctx context.Context, topic string, from int, added [][]int32) error
	ElectLeaders(context.Context, controller.ElectionType, []wire.TopicPartition) ([]controller.PartitionError, error)
	Reassign(context.Context, []controller.Reassignment) ([]controller.PartitionError, error)
	ListReassignments(context.Context, []wire.TopicPartition) ([]controller.OngoingReassignment, error)
}

// Topic is a topic to delete.
type Topic struct {
	Name string    `json:"name"`
	ID   wire.UUID `json:"id"` // if it is zero, whichever topic has the name
}

const (
	syncCommand     = "controller.sync"
	deleteCommand   = "controller.delete-topics"
	growCommand     = "controller.create-partitions"
	electCommand    = "controller.elect-leaders"
	reassignCommand = "controller.reassign"
	listCommand     = "controller.list-reassignments"
)

type syncRequest struct {
	Broker int32 `json:"broker"`
}

type deleteRequest struct {
	Topics []Topic `json:"topics"`
	// Timeout is always zero. Release 0.13.0 sends it, and an unknown field would be rejected.
	Timeout time.Duration `json:"timeout"`
}

type growRequest struct {
	Topic string    `json:"topic"`
	From  int       `json:"from"`
	Added [][]int32 `json:"added"`
}

type electRequest struct {
	Type       controller.ElectionType `json:"type"`
	Partitions []wire.TopicPartition   `json:"partitions"` // null for all
}

type reassignRequest struct {
	Partitions []controller.Reassignment `json:"partitions"`
}

type listRequest struct {
	Partitions []wire.TopicPartition `json:"partitions"` // null for all
}

// partitionResult is a controller.PartitionError that JSON can carry.
type partitionResult struct {
	wire.TopicPartition
	Error *service.Error `json:",omitempty"`
}

var (
	_ = command.Define[syncRequest](command.Spec{
		Name: syncCommand, Access: command.ClusterAction,
		Summary: "Waits until the controller has sent a broker the current metadata.",
	})
	_ = command.Define[deleteRequest](command.Spec{
		Name: deleteCommand, Access: command.ClusterAction, Changes: true,
		Summary: "Deletes topics by id, for the broker that received DeleteTopics.",
	})
	_ = command.Define[growRequest](command.Spec{
		Name: growCommand, Access: command.ClusterAction, Changes: true,
		Summary: "Adds partitions, for the broker that received CreatePartitions.",
	})
	_ = command.Define[electRequest](command.Spec{
		Name: electCommand, Access: command.ClusterAction, Changes: true,
		Summary: "Elects leaders, for the broker that received ElectLeaders.",
	})
	_ = command.Define[reassignRequest](command.Spec{
		Name: reassignCommand, Access: command.ClusterAction, Changes: true,
		Summary: "Starts or cancels reassignments, for the broker that received AlterPartitionReassignments.",
	})
	_ = command.Define[listRequest](command.Spec{
		Name: listCommand, Access: command.ClusterAction,
		Summary: "Lists reassignments, for the broker that received ListPartitionReassignments.",
	})
)

// Handle adds the handlers with which this broker serves the others while it is the controller.
func (f *Forwarder) Handle(handlers command.Handlers, own Operations, log *slog.Logger) {
	s := server{own, log}
	command.Handle(handlers, syncCommand, f.serveSync)
	command.Handle(handlers, deleteCommand, s.deleteTopics)
	command.Handle(handlers, growCommand, s.createPartitions)
	command.Handle(handlers, electCommand, s.electLeaders)
	command.Handle(handlers, reassignCommand, s.reassign)
	command.Handle(handlers, listCommand, s.listReassignments)
}

func (f *Forwarder) serveSync(ctx context.Context, in syncRequest) (struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	f.o.Controller.SyncBroker(ctx, in.Broker)
	if !f.o.Controller.IsActive() {
		return struct{}{}, wire.NotController
	}
	return struct{}{}, nil
}

// server is the controller's end of a Remote.
type server struct {
	own Operations
	log *slog.Logger
}

func (s server) deleteTopics(ctx context.Context, in deleteRequest) ([]*service.Error, error) {
	results := make([]*service.Error, len(in.Topics))
	for i, err := range s.own.DeleteTopics(ctx, in.Topics) {
		results[i] = service.ToError(s.log, "deleting topic "+in.Topics[i].Name, err)
	}
	return results, nil
}

func (s server) createPartitions(ctx context.Context, in growRequest) (*service.Error, error) {
	err := s.own.CreatePartitions(ctx, in.Topic, in.From, in.Added)
	return service.ToError(s.log, "adding partitions to topic "+in.Topic, err), nil
}

func (s server) electLeaders(ctx context.Context, in electRequest) ([]partitionResult, error) {
	outcomes, err := s.own.ElectLeaders(ctx, in.Type, in.Partitions)
	return s.encode("electing a leader", outcomes), err
}

func (s server) reassign(ctx context.Context, in reassignRequest) ([]partitionResult, error) {
	outcomes, err := s.own.Reassign(ctx, in.Partitions)
	return s.encode("reassigning a partition", outcomes), err
}

func (s server) listReassignments(ctx context.Context, in listRequest) ([]controller.OngoingReassignment, error) {
	return s.own.ListReassignments(ctx, in.Partitions)
}

func (s server) encode(action string, outcomes []controller.PartitionError) []partitionResult {
	results := make([]partitionResult, len(outcomes))
	for i, o := range outcomes {
		results[i] = partitionResult{o.TopicPartition, service.ToError(s.log, action, o.Err)}
	}
	return results
}
