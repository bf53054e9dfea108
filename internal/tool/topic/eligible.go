package topic

import (
	"context"

	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// addEligible fills in the eligible leader replicas, which only a partition with replicas
// outside its ISR can have. They stay unknown if the request fails, as it does on Kafka with ZooKeeper.
func addEligible(ctx context.Context, k kmsg.Requestor, reports []topicReport) {
	var names []string
	wanted := map[wire.TopicPartition]*partitionReport{}
	for _, r := range reports {
		before := len(wanted)
		for i, p := range r.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				wanted[wire.TopicPartition{Topic: r.Name, Partition: p.Partition}] = &r.Partitions[i]
			}
		}
		if len(wanted) > before {
			names = append(names, r.Name)
		}
	}

	found, _ := topics.Eligible(ctx, k, names)
	for partition, r := range wanted {
		r.ELR, r.LastKnownELR = found[partition].Replicas, found[partition].LastKnown
	}
}
