package topic

import (
	"context"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// addEligible fills in the eligible leader replicas, which only a partition with replicas
// outside its ISR can have. They stay unknown if the request fails, as it does on Kafka with ZooKeeper.
func addEligible(ctx context.Context, k kmsg.Requestor, reports []topicReport) {
	var topics []kmsg.DescribeTopicPartitionsRequestTopic
	wanted := map[wire.TopicPartition]*partitionReport{}
	for _, r := range reports {
		before := len(wanted)
		for i, p := range r.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				wanted[wire.TopicPartition{Topic: r.Name, Partition: p.Partition}] = &r.Partitions[i]
			}
		}
		if len(wanted) > before {
			topics = append(topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: r.Name})
		}
	}

	// The request for each page repeats the names of all its topics.
	for chunk := range slices.Chunk(topics, operation.ChunkSize) {
		if readEligible(ctx, k, chunk, wanted) != nil {
			return
		}
	}
}

// readEligible reads all pages of some topics into the wanted reports.
func readEligible(ctx context.Context, k kmsg.Requestor, topics []kmsg.DescribeTopicPartitionsRequestTopic,
	wanted map[wire.TopicPartition]*partitionReport) error {
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	request.Topics = topics
	for {
		page, err := request.RequestWith(ctx, k)
		if err != nil {
			return err
		}
		for _, t := range page.Topics {
			if t.Topic == nil {
				continue
			}
			for _, p := range t.Partitions {
				if r := wanted[wire.TopicPartition{Topic: *t.Topic, Partition: p.Partition}]; r != nil {
					r.ELR, r.LastKnownELR = p.EligibleLeaderReplicas, p.LastKnownELR
				}
			}
		}

		next := page.NextCursor
		if next == nil {
			return nil
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}
