package topics

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Reassignment is one partition's move. Its Replicas include those that are being added and removed.
type Reassignment struct {
	wire.TopicPartition
	Replicas, AddingReplicas, RemovingReplicas []int32
}

// Reassignments are those in progress.
type Reassignments map[wire.TopicPartition]Reassignment

// Sorted returns the reassignments by topic and partition.
func (r Reassignments) Sorted() []Reassignment {
	return slices.SortedFunc(maps.Values(r), func(a, b Reassignment) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// ReassignmentQuery narrows ListReassignments.
type ReassignmentQuery struct {
	Partitions kadm.TopicsSet // all if it is empty
	Timeout    time.Duration  // for the controller; 0 is the protocol's default
}

// ListReassignments needs Describe on the cluster.
func ListReassignments(ctx context.Context, k kmsg.Requestor, query ReassignmentQuery) (Reassignments, error) {
	request := kmsg.NewPtrListPartitionReassignmentsRequest()
	request.TimeoutMillis = cmp.Or(int32(query.Timeout.Milliseconds()), request.TimeoutMillis)
	for _, t := range query.Partitions.Sorted() {
		request.Topics = append(request.Topics, kmsg.ListPartitionReassignmentsRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}

	response, err := request.RequestWith(ctx, k)
	if err == nil {
		err = operation.ResponseError(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}

	found := Reassignments{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			tp := wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			found[tp] = Reassignment{tp, p.Replicas, p.AddingReplicas, p.RemovingReplicas}
		}
	}
	return found, nil
}
