package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Ends returns the high watermarks of all partitions of topics, or an error if one is unknown.
func Ends(ctx context.Context, k *kgo.Client, names ...string) (kadm.Offsets, error) {
	if len(names) == 0 { // kadm would list every topic
		return nil, nil
	}
	ends, err := kadm.NewClient(k).ListEndOffsets(ctx, names...)
	if err := cmp.Or(err, ends.Error()); err != nil {
		return nil, err
	}
	return ends.Offsets(), nil
}

// Empty deletes all records of topics, and returns the results with the first failure. It deletes
// nothing unless the end of every partition is known.
func Empty(ctx context.Context, k *kgo.Client, names ...string) ([]kadm.DeleteRecordsResponse, error) {
	ends, err := Ends(ctx, k, names...)
	if err != nil {
		return nil, err
	}
	results, err := DeleteRecords(ctx, k, ends)
	for _, r := range results {
		err = cmp.Or(err, r.Err)
	}
	return results, err
}

// DeleteRecords deletes the records below offsets, of which Latest means all. The error is set
// only if no broker has responded.
func DeleteRecords(ctx context.Context, k *kgo.Client, below kadm.Offsets) ([]kadm.DeleteRecordsResponse, error) {
	done, err := kadm.NewClient(k).DeleteRecords(ctx, below)
	shards, sharded := errors.AsType[*kadm.ShardErrors](err)
	if err != nil && (!sharded || shards.AllFailed) {
		return nil, err
	}
	results := done.Sorted()
	for _, o := range below.Sorted() {
		if _, ok := done.Lookup(o.Topic, o.Partition); !ok {
			cause := cmp.Or[error](err, kerr.UnknownTopicOrPartition)
			results = append(results, kadm.DeleteRecordsResponse{Topic: o.Topic, Partition: o.Partition, Err: cause})
		}
	}
	return results, nil
}

// Range is the offsets of a partition from Start up to, and without, End.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
}

// PlanDeletion returns what DeleteRecords would delete, or a reason why it would fail. It only reads,
// because that request has no form that validates.
func PlanDeletion(ctx context.Context, k *kgo.Client, below kadm.Offsets) ([]Range, error) {
	set := below.TopicsSet()
	starts, ends, err := bounds(ctx, k, set)
	if err != nil {
		return nil, err
	}
	// Deleting records does not need the permission to describe configs.
	configs, _ := kadm.NewClient(k).DescribeTopicConfigs(ctx, set.Topics()...)
	for _, topic := range configs {
		policy := valueOf(topic.Configs, cleanupPolicy)
		if policy != "" && !strings.Contains(policy, "delete") {
			return nil, fmt.Errorf("records cannot be deleted from %s, whose cleanup.policy is %s", topic.Name, policy)
		}
	}
	ranges := []Range{}
	for _, o := range below.Sorted() {
		start := starts[o.Topic][o.Partition].Offset
		end := ends[o.Topic][o.Partition].Offset
		if o.At > end {
			return nil, fmt.Errorf("offset %d is beyond the end of %s-%d, which is %d", o.At, o.Topic, o.Partition, end)
		}
		if o.At != Latest {
			end = max(o.At, start)
		}
		ranges = append(ranges, Range{o.Topic, o.Partition, start, end})
	}
	return ranges, nil
}

// bounds returns where partitions start and end, or an error if that is unknown for one.
func bounds(ctx context.Context, k *kgo.Client, set kadm.TopicsSet) (starts, ends kadm.ListedOffsets, err error) {
	starts, err = Offsets(ctx, k, set, Earliest)
	if err != nil {
		return nil, nil, err
	}
	ends, err = Offsets(ctx, k, set, Latest)
	return starts, ends, cmp.Or(err, starts.Error(), ends.Error())
}
