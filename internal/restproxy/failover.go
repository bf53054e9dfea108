package restproxy

import (
	"context"
	"errors"
	"slices"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// leaderCheckInterval is how often a Produce request that has no response looks for a new leader.
const leaderCheckInterval = 500 * time.Millisecond

var errLeaderReplaced = errors.New("the leader was replaced before it responded")

// produceWhileLeader sends a request, and stops waiting once the cluster has replaced its leader. A frozen
// broker closes no connection, so each pipelineDepth requests of a burst would wait for a timeout in turn.
func (d *delivery) produceWhileLeader(ctx context.Context, leader int32, request *kmsg.ProduceRequest) (*kmsg.ProduceResponse, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// The first partition stands for all, since a broker that has failed loses them together.
	partition := request.Topics[0].Partitions[0].Partition
	watch := time.AfterFunc(leaderCheckInterval, func() {
		for ctx.Err() == nil {
			if topic, err := d.cluster.describe(ctx, d.topic, false); err == nil && isReplaced(leader, partition, topic) {
				cancel(errLeaderReplaced)
			}
			pacing.Sleep(ctx, leaderCheckInterval)
		}
	})
	defer watch.Stop()

	response, err := d.cluster.produce(ctx, leader, request)
	if err != nil && errors.Is(context.Cause(ctx), errLeaderReplaced) {
		return nil, errLeaderReplaced
	}
	return response, err
}

// isReplaced reports whether another broker leads a partition, and the former leader has left its ISR. One
// that is still in sync will respond, and without a producer id, sending the batch again could store it twice.
func isReplaced(leader, partition int32, topic kmsg.MetadataResponseTopic) bool {
	return slices.ContainsFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Partition == partition && p.Leader >= 0 && p.Leader != leader && !slices.Contains(p.ISR, leader)
	})
}
