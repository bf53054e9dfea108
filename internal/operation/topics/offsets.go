package topics

import (
	"context"
	"errors"
	"math"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The timestamps that have a special meaning in Offsets.
const (
	Latest        int64 = -1
	Earliest      int64 = -2
	MaxTimestamp  int64 = -3
	EarliestLocal int64 = -4
	LatestTiered  int64 = -5
)

const (
	// maxStalls is how many attempts in a row may find no further offset.
	maxStalls     = 3
	lookupBackoff = 200 * time.Millisecond
)

// errOmitted is the result for a topic or partition that a response lacks.
var errOmitted = errors.New("the broker's response omits it")

// Offsets returns the first offset at or after a timestamp for each partition of a set. An entry has
// Err if its lookup failed, and otherwise the Offset -1 if there is no such record. The error is
// that of a whole request.
//
// Lookups are repeated while fewer and fewer fail: a broker with a slow remote store responds with
// the offsets that it has found, and its downloads go on.
func Offsets(ctx context.Context, k *kgo.Client, set kadm.TopicsSet, millis int64) (kadm.ListedOffsets, error) {
	found := kadm.ListedOffsets{}
	fewest := math.MaxInt
	stalls := 0
	for len(set) > 0 {
		if err := lookUp(ctx, k, set, millis, found); err != nil {
			return nil, err
		}

		set = nil
		pending := 0
		found.Each(func(o kadm.ListedOffset) {
			if worthRetrying(o.Err) {
				set.Add(o.Topic, o.Partition)
				pending++
			}
		})

		stalls++
		if pending < fewest {
			fewest = pending
			stalls = 1
		}
		if pending == 0 || stalls == maxStalls {
			break
		}

		if !pacing.Sleep(ctx, lookupBackoff) {
			return nil, ctx.Err()
		}
	}
	return found, nil
}

// worthRetrying reports whether a partition's leader may soon find the offset. kgo itself retries
// when the leader has changed.
func worthRetrying(err error) bool {
	return errors.Is(err, kerr.KafkaStorageError) || errors.Is(err, kerr.RequestTimedOut) || errors.Is(err, kerr.OffsetNotAvailable)
}

// lookUp asks each leader once, and stores the results in found.
func lookUp(ctx context.Context, k *kgo.Client, set kadm.TopicsSet, millis int64, found kadm.ListedOffsets) error {
	set.Each(func(topic string, p int32) {
		if found[topic] == nil {
			found[topic] = map[int32]kadm.ListedOffset{}
		}
		found[topic][p] = kadm.ListedOffset{Topic: topic, Partition: p, Offset: -1, Err: errOmitted}
	})
	for _, shard := range k.RequestSharded(ctx, listRequest(set, millis)) {
		if shard.Err != nil {
			return shard.Err
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if !set.Lookup(t.Topic, p.Partition) {
					continue
				}
				found[t.Topic][p.Partition] = kadm.ListedOffset{
					Topic:       t.Topic,
					Partition:   p.Partition,
					Timestamp:   p.Timestamp,
					Offset:      p.Offset,
					LeaderEpoch: p.LeaderEpoch,
					Err:         kerr.ErrorForCode(p.ErrorCode),
				}
			}
		}
	}
	return nil
}

func listRequest(set kadm.TopicsSet, millis int64) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	for _, t := range set.Sorted() {
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition = p
			partition.Timestamp = millis
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}
	return request
}
