package forwarding

import (
	"context"
	"slices"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// itemsPerCommand keeps a command below command.MaxRequest, also with the longest topic names.
const itemsPerCommand = 2000

var (
	errUnknownOutcome = service.Reject(wire.RequestTimedOut, "The controller did not confirm the request, but may have carried it out.")
	errNoTopicID      = service.Reject(wire.NotController, "Only the controller deletes a topic that has no id.")
)

// Remote has the Operations of another broker's controller, for the length of one request.
type Remote struct {
	f  *Forwarder
	id int32
}

// DeleteTopics rejects the topics without an id (invariant 2).
func (r *Remote) DeleteTopics(ctx context.Context, topics []Topic) []error {
	errs := make([]error, len(topics))
	var withID []int
	for i, t := range topics {
		if t.ID.IsZero() {
			errs[i] = errNoTopicID
		} else {
			withID = append(withID, i)
		}
	}
	for indexes := range slices.Chunk(withID, itemsPerCommand) {
		var request deleteRequest
		for _, i := range indexes {
			request.Topics = append(request.Topics, topics[i])
			errs[i] = errUnknownOutcome
		}
		var results []*service.Error
		err := r.f.call(ctx, r.id, deleteCommand, request, &results)
		if err != nil || len(results) != len(indexes) {
			continue
		}
		for n, i := range indexes {
			errs[i] = outcomeOf(results[n])
		}
	}
	return errs
}

// CreatePartitions is controller.Controller.CreatePartitions.
func (r *Remote) CreatePartitions(ctx context.Context, topic string, from int, added [][]int32) error {
	var result *service.Error
	if err := r.f.call(ctx, r.id, growCommand, growRequest{topic, from, added}, &result); err != nil {
		return errUnknownOutcome
	}
	return outcomeOf(result)
}

// ElectLeaders is controller.Controller.ElectLeaders.
func (r *Remote) ElectLeaders(ctx context.Context, kind controller.ElectionType, partitions []wire.TopicPartition) ([]controller.PartitionError, error) {
	return changePartitions(ctx, r, electCommand, partitions, func(some []wire.TopicPartition) any {
		return electRequest{kind, some}
	})
}

// Reassign is controller.Controller.Reassign.
func (r *Remote) Reassign(ctx context.Context, partitions []controller.Reassignment) ([]controller.PartitionError, error) {
	return changePartitions(ctx, r, reassignCommand, partitions, func(some []controller.Reassignment) any {
		return reassignRequest{some}
	})
}

// ListReassignments is controller.Controller.ListReassignments.
func (r *Remote) ListReassignments(ctx context.Context, partitions []wire.TopicPartition) ([]controller.OngoingReassignment, error) {
	var all []controller.OngoingReassignment
	for _, some := range split(partitions) {
		var ongoing []controller.OngoingReassignment
		if err := r.f.call(ctx, r.id, listCommand, listRequest{some}, &ongoing); err != nil {
			return nil, wire.NotController // nothing has changed, so the client may ask again
		}
		all = append(all, ongoing...)
	}
	return all, nil
}

func changePartitions[P any](ctx context.Context, r *Remote, name string, partitions []P, request func([]P) any) ([]controller.PartitionError, error) {
	var outcomes []controller.PartitionError
	for _, some := range split(partitions) {
		var results []partitionResult
		if err := r.f.call(ctx, r.id, name, request(some), &results); err != nil {
			return nil, errUnknownOutcome
		}
		for _, result := range results {
			outcomes = append(outcomes, controller.PartitionError{TopicPartition: result.TopicPartition, Err: outcomeOf(result.Error)})
		}
	}
	return outcomes, nil
}

// split returns the partitions of each command. nil stays one command, because it means all partitions.
func split[P any](partitions []P) [][]P {
	if partitions == nil {
		return [][]P{nil}
	}
	return slices.Collect(slices.Chunk(partitions, itemsPerCommand))
}

func outcomeOf(result *service.Error) error {
	switch {
	case result == nil:
		return nil
	case result.Code == wire.NotController: // the controller may have resigned after its write
		return errUnknownOutcome
	}
	return result
}
