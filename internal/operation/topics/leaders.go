package topics

import (
	"context"
	"sync"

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

	// The channel has room for every response, because nothing receives until all requests have ended.
	responses := make(chan *kmsg.ListOffsetsResponse, len(byLeader))
	var requests sync.WaitGroup
	for leader, set := range byLeader {
		requests.Go(func() {
			if response, err := k.Broker(int(leader)).RetriableRequest(ctx, listRequest(set, millis)); err == nil {
				responses <- response.(*kmsg.ListOffsetsResponse)
			}
		})
	}
	requests.Wait()
	close(responses)

	var found []kadm.Offset
	for response := range responses {
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					found = append(found, kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.Offset, LeaderEpoch: p.LeaderEpoch})
				}
			}
		}
	}
	return found
}
