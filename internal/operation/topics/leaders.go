package topics

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// KnownOffsets is Offsets for a view that must not wait: it asks the leaders that the metadata names,
// once and in parallel, and omits the partitions that are offline or fail.
func KnownOffsets(ctx context.Context, k *kgo.Client, metadata []kmsg.MetadataResponseTopic, millis int64) []kadm.Offset {
	byLeader := map[int32]kadm.TopicsSet{}
	for _, t := range metadata {
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				set := byLeader[p.Leader]
				set.Add(*t.Topic, p.Partition)
				byLeader[p.Leader] = set
			}
		}
	}

	lists, _ := operation.AskAll(slices.Collect(maps.Keys(byLeader)), func(leader int32) (kadm.ListedOffsets, error) {
		return operation.OffsetQuery{Timestamp: millis}.List(ctx, k.Broker(int(leader)).RetriableRequest, byLeader[leader])
	})

	var found []kadm.Offset
	for _, list := range lists {
		list.Each(func(o kadm.ListedOffset) {
			if o.Err == nil {
				found = append(found, kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: o.LeaderEpoch})
			}
		})
	}
	return found
}
