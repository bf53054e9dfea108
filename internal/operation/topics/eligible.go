package topics

import (
	"context"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Eligibility names the replicas outside a partition's ISR that the controller may elect (KIP-966).
type Eligibility struct{ Replicas, LastKnown []int32 }

// Eligible returns that for the partitions of topics. After an error it returns what it has read.
// Kafka with ZooKeeper lacks the request.
func Eligible(ctx context.Context, k kmsg.Requestor, names []string) (map[wire.TopicPartition]Eligibility, error) {
	found := map[wire.TopicPartition]Eligibility{}

	// The request for each page repeats the names of all its topics.
	for chunk := range slices.Chunk(names, operation.ChunkSize) {
		if err := readEligible(ctx, k, chunk, found); err != nil {
			return found, err
		}
	}
	return found, nil
}

// readEligible reads all pages of some topics into found.
func readEligible(ctx context.Context, k kmsg.Requestor, names []string, found map[wire.TopicPartition]Eligibility) error {
	request := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}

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
				found[wire.TopicPartition{Topic: *t.Topic, Partition: p.Partition}] = Eligibility{p.EligibleLeaderReplicas, p.LastKnownELR}
			}
		}

		next := page.NextCursor
		if next == nil {
			return nil
		}
		request.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: next.Topic, Partition: next.Partition}
	}
}
