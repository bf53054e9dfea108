package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ends returns the high watermarks of all partitions of topics, or an error if one is unknown.
//
// A new leader withholds its high watermark until all that it has inherited is committed (KIP-207).
// Beside full followers that lasts until records are deleted, so such a partition's offset is Latest.
func Ends(ctx context.Context, k *kgo.Client, names ...string) (kadm.Offsets, error) {
	if len(names) == 0 { // kadm would list every topic
		return nil, nil
	}
	details, err := kadm.NewClient(k).ListTopicsWithInternal(ctx, names...)
	if err := cmp.Or(err, details.Error()); err != nil {
		return nil, err
	}
	ends, err := Offsets(ctx, k, details.TopicsSet(), Latest)
	if err != nil {
		return nil, err
	}

	var offsets kadm.Offsets
	ends.Each(func(o kadm.ListedOffset) {
		switch {
		case errors.Is(o.Err, kerr.OffsetNotAvailable):
			o.Offset = Latest
		case o.Err != nil:
			err = o.Err
		}
		offsets.AddOffset(o.Topic, o.Partition, o.Offset, o.LeaderEpoch)
	})
	if err != nil {
		return nil, err
	}
	return offsets, nil
}

// Emptied is the result of Empty.
type Emptied struct {
	Results []kadm.DeleteRecordsResponse
	// Caveat names the partitions that are known to keep records, or is "".
	Caveat string
	// MayReturn is the result of CheckAbsentReplicas, which a caller reports as a failure.
	MayReturn error
}

// Empty deletes all committed records of topics, and returns the results with the first failure. It
// deletes nothing unless the leader of every partition has responded.
func Empty(ctx context.Context, k *kgo.Client, backup Backup, names ...string) (Emptied, error) {
	ends, err := Ends(ctx, k, names...)
	if err != nil {
		return Emptied{}, err
	}

	results, err := DeleteRecords(ctx, k, backup, ends)
	var deleted, uncommitted []string
	for _, r := range results {
		err = cmp.Or(err, r.Err)
		if r.Err == nil {
			deleted = append(deleted, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
		}
		if r.Err == nil && ends[r.Topic][r.Partition].At == Latest {
			uncommitted = append(uncommitted, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
		}
	}

	if len(deleted) > 0 {
		err = operation.Partly("Only the records of "+strings.Join(deleted, ", ")+" were deleted.", err)
	}

	emptied := Emptied{Results: results, MayReturn: CheckAbsentReplicas(ctx, k, results)}
	if len(uncommitted) > 0 {
		emptied.Caveat = fmt.Sprintf("The newest records of %s remain, because the leader has not committed them yet. "+
			"Empty the topic again once its replicas are in sync.", strings.Join(uncommitted, ", "))
	}
	return emptied, err
}

// DeleteRecords deletes the records below offsets, of which Latest means all. The error is set
// only if no broker has responded.
func DeleteRecords(ctx context.Context, k *kgo.Client, backup Backup, below kadm.Offsets) ([]kadm.DeleteRecordsResponse, error) {
	if len(below) == 0 {
		return nil, nil
	}

	done := kadm.DeleteRecordsResponses{}
	request := &kmsg.DeleteRecordsRequest{TimeoutMillis: controllerTimeoutMillis}
	for name, offsets := range below {
		done[name] = map[int32]kadm.DeleteRecordsResponse{}
		topic := kmsg.DeleteRecordsRequestTopic{Topic: name}
		for index, o := range offsets {
			partition := kmsg.DeleteRecordsRequestTopicPartition{Partition: index, Offset: o.At}
			backup.mark(&partition.UnknownTags) // kgo drops the request's own tags when it divides it among the leaders
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}

	var unanswered error
	responded := false
	for _, shard := range k.RequestSharded(ctx, request) {
		if shard.Err != nil {
			unanswered = cmp.Or(unanswered, shard.Err)
			continue
		}
		responded = true
		noteDeletions(done, shard.Resp.(*kmsg.DeleteRecordsResponse))
	}
	if !responded {
		return nil, unanswered
	}

	results := done.Sorted()
	for _, o := range below.Sorted() {
		if _, ok := done.Lookup(o.Topic, o.Partition); !ok {
			cause := cmp.Or[error](unanswered, kerr.UnknownTopicOrPartition)
			results = append(results, kadm.DeleteRecordsResponse{Topic: o.Topic, Partition: o.Partition, Err: cause})
		}
	}
	return results, nil
}

// noteDeletions adds a response's results to those of the topics that done has.
func noteDeletions(done kadm.DeleteRecordsResponses, response *kmsg.DeleteRecordsResponse) {
	for _, t := range response.Topics {
		results, requested := done[t.Topic]
		if !requested {
			continue
		}
		for _, p := range t.Partitions {
			results[p.Partition] = kadm.DeleteRecordsResponse{
				Topic: t.Topic, Partition: p.Partition, LowWatermark: p.LowWatermark,
				Err: cmp.Or(notBackedUp(t.Topic, p.ErrorCode, &p.UnknownTags), kerr.ErrorForCode(p.ErrorCode)),
			}
		}
	}
}

// ExplainPolicyViolation returns the causes of that error of DeleteRecords, whose response has no message.
func ExplainPolicyViolation(topic string) string {
	return "Records cannot be deleted from " + topic + " while it is compacted, unless its cleanup.policy includes delete. " +
		"Nor can they while it is mirrored or being restored."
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
	if errors.Is(err, kerr.OffsetNotAvailable) {
		return nil, fmt.Errorf("a new leader does not report its end offset yet, so there is no preview; the deletion itself does not need it: %w", err)
	}
	if err != nil {
		return nil, err
	}

	// Deleting records does not need the permission to describe configs.
	for topic, values := range KnownConfigs(ctx, k, set.Topics(), cleanupPolicy) {
		policy := values[cleanupPolicy]
		if policy != "" && !strings.Contains(policy, "delete") {
			return nil, fmt.Errorf("records cannot be deleted from the compacted topic %s, whose cleanup.policy is %s", topic, policy)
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
