package declare

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// trimReplicas follows the creation of topics, since brokers create none whose partitions differ in
// their number of replicas. It retries by itself: a new plan would leave the topics as they are.
func (c Cluster) trimReplicas(ctx context.Context, steps []Step) []error {
	const backoff = 100 * time.Millisecond
	errs := make([]error, len(steps))
	for i, step := range steps {
		deadline := time.Now().Add(failoverPatience)
		for {
			errs[i] = c.trimTopic(ctx, step.topic)
			if !kerr.IsRetriable(errs[i]) || time.Now().After(deadline) {
				break
			}
			if !pacing.Sleep(ctx, backoff) {
				break
			}
		}
		if kerr.IsRetriable(errs[i]) {
			errs[i] = errors.New(errs[i].Error()) // so that Apply does not start again, and report success
		}
	}
	return errs
}

func (c Cluster) trimTopic(ctx context.Context, topic spec.Topic) error {
	metadata, err := c.metadata(ctx, []string{topic.Name})
	if err != nil {
		return err
	}
	if len(metadata.Topics) == 0 || len(metadata.Topics[0].Partitions) != len(topic.ReplicaCounts) {
		return kerr.UnknownTopicOrPartition // this broker has yet to learn of the topic
	}

	moves := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic.Name}
	for _, p := range metadata.Topics[0].Partitions {
		count := topic.ReplicaCounts[p.Partition]
		if count >= len(p.Replicas) {
			continue
		}
		// The replicas of a broker that is down are the first to be removed.
		absent := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.ISR, id) })
		kept := slices.Concat(p.ISR, absent)[:count]
		moves.Partitions = append(moves.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.Partition, Replicas: kept})
	}

	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.Topics = append(request.Topics, moves)
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return err
	}

	err = operation.ResponseError(response.ErrorCode, response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, operation.ResponseError(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}
