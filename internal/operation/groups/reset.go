package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Target says where a reset puts the offsets.
type Target struct {
	Kind TargetKind
	// Value is the offset, the shift, or the time in milliseconds.
	Value int64
}

// TargetKind is a way to choose new offsets.
type TargetKind int

const (
	// ToCurrent keeps the committed offset, or takes the latest if there is none.
	ToCurrent TargetKind = iota
	ToEarliest
	ToLatest
	ToOffset
	ShiftBy
	ToTime
	// RewindToTime is ToTime that skips no record: it keeps an earlier commit, and leaves out partitions without one.
	RewindToTime
)

// Change is the new offset of one partition.
type Change struct {
	Topic     string
	Partition int32
	Offset    int64
	// Wanted differs from Offset if it lies outside the log.
	Wanted int64
	// PastLastRecord is set if the partition has no record at or after the target's time.
	PastLastRecord bool
}

// Scope is a topic with some of its partitions, or with all if Partitions is nil.
type Scope struct {
	Topic      string
	Partitions []int32
}

// ParseScope reads "topic" or "topic:0,1,2".
func ParseScope(text string) (s Scope, ok bool) {
	at := strings.LastIndexByte(text, ':')
	if at < 0 {
		return Scope{Topic: text}, true
	}
	s.Topic = text[:at]
	for number := range strings.SplitSeq(text[at+1:], ",") {
		p, err := strconv.ParseInt(number, 10, 32)
		if err != nil {
			return Scope{}, false
		}
		s.Partitions = append(s.Partitions, int32(p))
	}
	return s, true
}

// Resolve returns the scope's partitions.
func (s Scope) Resolve(ctx context.Context, k *kgo.Client) (set kadm.TopicsSet, err error) {
	if s.Partitions != nil {
		set.Add(s.Topic, s.Partitions...)
		return set, nil
	}
	details, err := kadm.NewClient(k).ListTopicsWithInternal(ctx, s.Topic)
	if err != nil {
		return nil, err
	}
	if d := details[s.Topic]; d.Err != nil || len(d.Partitions) == 0 {
		return nil, kerr.UnknownTopicOrPartition
	}
	return details.TopicsSet(), nil
}

// CommittedPartitions returns the partitions that have an offset.
func CommittedPartitions(committed kadm.OffsetResponses) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			set.Add(o.Topic, o.Partition)
		}
	})
	return set
}

// PlanReset returns the new offsets of a set, in order, for a group that has committed these.
// It fails unless it finds all of them.
func PlanReset(ctx context.Context, k *kgo.Client, set kadm.TopicsSet, committed kadm.OffsetResponses, to Target) ([]Change, error) {
	if len(set) == 0 {
		return nil, nil
	}

	bounds, err := FetchBounds(ctx, k, set)
	if err != nil {
		return nil, err
	}
	var atTime kadm.ListedOffsets
	if to.Kind == ToTime || to.Kind == RewindToTime {
		if atTime, err = listAtTime(ctx, k, to.Value, set, bounds); err != nil {
			return nil, err
		}
	}

	var changes []Change
	for _, t := range set.Sorted() {
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			current, listed := committed.Lookup(t.Topic, p)
			if to.Kind == RewindToTime && (!listed || current.At < 0) {
				continue
			}
			change, err := to.apply(t.Topic, p, bounds, committed, atTime)
			if err != nil {
				return nil, err
			}
			changes = append(changes, change)
		}
	}
	return changes, nil
}

func (to Target) apply(topic string, p int32, b Bounds, committed kadm.OffsetResponses, atTime kadm.ListedOffsets) (Change, error) {
	latest, err := b.Clamp(topic, p, b.ends[topic][p].Offset)
	if err != nil {
		return Change{}, err
	}

	current, listed := committed.Lookup(topic, p)
	hasCommit := listed && current.At >= 0
	switch to.Kind {
	case ToEarliest:
		return b.Clamp(topic, p, b.starts[topic][p].Offset)
	case ToOffset:
		return b.Clamp(topic, p, to.Value)
	case ToCurrent:
		if hasCommit {
			return b.Clamp(topic, p, current.At)
		}
	case ShiftBy:
		if !hasCommit {
			return Change{}, errorf(ErrNoCommit, "Cannot shift offset for partition %s-%d since there is no current committed offset", topic, p)
		}
		return b.Clamp(topic, p, current.At+min(to.Value, math.MaxInt64-current.At))
	case RewindToTime:
		if found := atTime[topic][p]; found.Offset >= 0 {
			return b.Clamp(topic, p, min(current.At, found.Offset))
		}
		return b.Clamp(topic, p, current.At)
	case ToTime:
		if found := atTime[topic][p]; found.Offset >= 0 && found.Timestamp >= 0 {
			return b.Clamp(topic, p, found.Offset)
		}
		latest.PastLastRecord = true
	}
	return latest, nil
}

// listAtTime returns the first offset at or after a time for each partition of a set, or an error
// if one is unknown.
func listAtTime(ctx context.Context, k *kgo.Client, millis int64, set kadm.TopicsSet, b Bounds) (kadm.ListedOffsets, error) {
	check := func(list kadm.ListedOffsets) error {
		for _, t := range set.Sorted() {
			for _, p := range t.Partitions {
				if err := boundsError(t.Topic, p, list); err != nil {
					return errorf(errors.Join(err, ErrUnavailable), "No offset was reset, because a lookup failed: %v", err)
				}
			}
		}
		return nil
	}
	// A partition that does not exist would fail the whole request, without its name.
	if err := check(b.ends); err != nil {
		return nil, err
	}
	found, err := topics.Offsets(ctx, k, set, max(0, millis)) // negative times have special meanings
	if err != nil {
		return nil, err
	}
	return found, check(found)
}

// Commit sets the offsets of a consumer or streams group. The coordinator rejects it if the group has members.
// If it takes only some of the offsets, the error is an [operation.PartialError].
func Commit(ctx context.Context, k *kgo.Client, group string, offsets kadm.Offsets) error {
	results, err := kadm.NewClient(k).CommitOffsets(ctx, group, offsets)
	if err != nil {
		return err
	}
	return commitError(offsets, func(o kadm.Offset) error { return results[o.Topic][o.Partition].Err })
}

// CommitShare is Commit for a share group.
func CommitShare(ctx context.Context, k *kgo.Client, group string, offsets kadm.Offsets) error {
	results, err := kadm.NewClient(k).AlterShareGroupOffsets(ctx, group, offsets)
	if err != nil {
		return err
	}
	return commitError(offsets, func(o kadm.Offset) error { return results[o.Topic][o.Partition] })
}

// StartShare is CommitShare for the setup of a queue, which a team's deployer makes without Read.
func StartShare(ctx context.Context, k *kgo.Client, group string, offsets kadm.Offsets) error {
	request := kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	request.UnknownTags.Set(wire.FirstStartTag, nil)
	for name, partitions := range offsets {
		topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: name}
		for _, o := range partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: o.Partition, StartOffset: o.At})
		}
		request.Topics = append(request.Topics, topic)
	}

	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return err
	}
	err = operation.ResponseError(response.ErrorCode, response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, operation.ResponseError(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

// commitError returns the first failure among the results of a commit, with the partitions that have moved.
func commitError(offsets kadm.Offsets, resultOf func(kadm.Offset) error) (failure error) {
	var moved []string
	for _, o := range offsets.Sorted() {
		if err := resultOf(o); err != nil {
			failure = cmp.Or(failure, err)
		} else {
			moved = append(moved, fmt.Sprintf("%s-%d", o.Topic, o.Partition))
		}
	}

	if len(moved) == 0 {
		return failure
	}
	return operation.Partly("Only the offsets of "+strings.Join(moved, ", ")+" were reset.", failure)
}
