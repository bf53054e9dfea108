package api

import (
	"context"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 45, Name: "AlterPartitionReassignments", Min: 0, Max: 0, Expansion: 24,
	Versions: []string{"starts or cancels reassignments (KIP-455)"},
	Access:   onCluster(acl.Alter, denyAlterPartitionReassignments),
	Handle:   handleAlterPartitionReassignments,
})

func handleAlterPartitionReassignments(b *Broker, q *Request) {
	in := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	if !q.Decode(in) || b.submitsIntent(q, &in.UnknownTags) {
		return
	}
	b.background(q, func(ctx context.Context) {
		var requested []controller.Reassignment
		for _, t := range in.Topics {
			for _, p := range t.Partitions {
				requested = append(requested, controller.Reassignment{
					TopicPartition: wire.TopicPartition{Topic: t.Topic, Partition: p.Partition}, Replicas: p.Replicas})
			}
		}
		q.Reply(b.reassign(ctx, requested))
	})
}

func (b *Broker) reassign(ctx context.Context, requested []controller.Reassignment) *kmsg.AlterPartitionAssignmentsResponse {
	r := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	r.ErrorMessage = new(string) // Kafka's is empty, not null
	r.Topics = []kmsg.AlterPartitionAssignmentsResponseTopic{}
	outcomes, err := b.reassignUncordoned(ctx, requested)
	if rejected := b.toError("reassigning partitions", err); rejected != nil {
		message := rejected.Message
		if message == "" {
			message = explain(rejected.Code)
		}
		r.ErrorCode, r.ErrorMessage = int16(rejected.Code), &message
		outcomes = outcomes[:0]
		for _, w := range requested {
			outcomes = append(outcomes, controller.PartitionError{TopicPartition: w.TopicPartition, Err: &Error{rejected.Code, message}})
		}
	}
	var by byTopic[kmsg.AlterPartitionAssignmentsResponseTopicPartition]
	for _, o := range outcomes {
		p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
		p.Partition = o.Partition
		if rejected := b.toError("reassigning a partition", o.Err); rejected != nil {
			p.ErrorCode, p.ErrorMessage = int16(rejected.Code), text(rejected.Message)
		}
		by.add(o.Topic, p)
	}
	for i, name := range by.names {
		t := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		t.Topic, t.Partitions = name, by.topics[i]
		r.Topics = append(r.Topics, t)
	}
	return r
}
