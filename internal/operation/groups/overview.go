package groups

import (
	"context"

	"barnabas/internal/operation/topics"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TotalLags returns the lag of each named group of any type, as [Report.TotalLag] counts it. It omits
// a group that has no offsets, or whose lag is denied or unavailable. The number of its requests
// follows that of the brokers, not that of the groups.
func TotalLags(ctx context.Context, k *kgo.Client, names ...string) map[string]int64 {
	all := FetchProgress(ctx, k, names...)
	var read []string
	for _, progress := range all {
		read = append(read, progress.Topics()...)
	}
	metadata := knownTopics(ctx, k, read)
	ends := knownOffsets(ctx, k, metadata, topics.Latest)
	starts := knownOffsets(ctx, k, metadata, topics.Earliest)

	lags := map[string]int64{}
	for name, progress := range all {
		if lag, known := progress.totalLag(starts, ends); known {
			lags[name] = lag
		}
	}
	return lags
}

func (p Progress) totalLag(starts, ends kadm.ListedOffsets) (lag int64, known bool) {
	committed := CommittedPartitions(p.Offsets)
	if len(committed) == 0 {
		return 0, false
	}

	if p.IsShare {
		for tp, kafkaLag := range p.shareLags {
			if kafkaLag == Unknown {
				return 0, false
			}
			lag += existingLag(kafkaLag, tp.Topic, tp.Partition, starts, ends)
		}
		return lag, true
	}

	for topic, partitions := range committed {
		for partition := range partitions {
			if boundsError(topic, partition, ends) != nil {
				return 0, false
			}
			kafkaLag := ends[topic][partition].Offset - p.Offsets[topic][partition].At
			lag += existingLag(kafkaLag, topic, partition, starts, ends)
		}
	}
	return lag, true
}
