package operation

import (
	"context"

	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetQuery is a lookup of one offset in each of some partitions. Unlike kadm's, it is not for
// whole topics, and so does not wait for their offline partitions.
type OffsetQuery struct {
	Timestamp int64 // or one of ListOffsets' special values
	Isolation int8
	// Prompt gives the broker no time for a search in a remote store. kgo would wait that much longer for a dead leader.
	Prompt bool
}

// List sends the query, to one leader or through a client that finds the leaders. The error is that of the request.
func (q OffsetQuery) List(ctx context.Context, send command.Sender, set kadm.TopicsSet) (kadm.ListedOffsets, error) {
	response, err := send(ctx, q.Request(set))
	if err != nil {
		return nil, err
	}
	return ReadOffsets(set, response), nil
}

// Request returns the request that List sends.
func (q OffsetQuery) Request(set kadm.TopicsSet) kmsg.Request {
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = q.Isolation
	if q.Prompt {
		request.TimeoutMillis = 0
	}

	for _, t := range set.Sorted() {
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition = p
			partition.Timestamp = q.Timestamp
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}

// ReadOffsets returns an entry for each partition of a set. It has ErrNoResult if the response omits the partition.
func ReadOffsets(set kadm.TopicsSet, response kmsg.Response) kadm.ListedOffsets {
	found := kadm.ListedOffsets{}
	for topic, partitions := range set {
		found[topic] = map[int32]kadm.ListedOffset{}
		for p := range partitions {
			found[topic][p] = kadm.ListedOffset{Topic: topic, Partition: p, Offset: -1, Err: ErrNoResult}
		}
	}

	for _, t := range response.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			if set.Lookup(t.Topic, p.Partition) {
				found[t.Topic][p.Partition] = kadm.ListedOffset{
					Topic: t.Topic, Partition: p.Partition, Err: kerr.ErrorForCode(p.ErrorCode),
					Timestamp: p.Timestamp, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch,
				}
			}
		}
	}
	return found
}
