package topic

import (
	"context"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// addEligible fills in the eligible leader replicas, which only a partition with replicas
// outside its ISR can have. They stay unknown if the request fails, as it does on Kafka with ZooKeeper.
func addEligible(ctx context.Context, k kmsg.Requestor, reports []topicReport) {
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	wanted := map[wire.TopicPartition]*partitionReport{}
	for _, r := range reports {
		before := len(wanted)
		for i, p := range r.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				wanted[wire.TopicPartition{Topic: r.Name, Partition: p.Partition}] = &r.Partitions[i]
			}
		}
		if len(wanted) > before {
			request.Topics = append(request.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: r.Name})
		}
	}
	if len(wanted) == 0 {
		return
	}

	for {
		page, err := request.RequestWith(ctx, k)
		if err != nil {
			return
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
			return
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}
