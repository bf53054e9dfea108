package groups

import (
	"context"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Bounds are the start and end offsets of some logs.
type Bounds struct{ starts, ends kadm.ListedOffsets }

// OfflineError names the partitions whose bounds are unknown because they have no leader.
type OfflineError struct{ Partitions []wire.TopicPartition }

// Error names the first few partitions.
func (e *OfflineError) Error() string {
	return "No offset was reset, because there is no leader for " + prose.Some(e.Partitions) + "."
}

// Unwrap returns the broker's code with this message.
func (e *OfflineError) Unwrap() error {
	return operation.WithMessage(kerr.LeaderNotAvailable, e.Error())
}

// FetchBounds looks up the bounds of a set that is not empty. If a partition of the set has no leader,
// the error is an [*OfflineError].
func FetchBounds(ctx context.Context, k *kgo.Client, set kadm.TopicsSet) (b Bounds, err error) {
	admin := kadm.NewClient(k)
	b.starts, err = admin.ListStartOffsets(ctx, set.Topics()...)
	if err != nil && !covers(b.starts, set) {
		return b, nameOffline(ctx, admin, set, err)
	}
	b.ends, err = admin.ListEndOffsets(ctx, set.Topics()...)
	if err != nil && !covers(b.ends, set) {
		return b, nameOffline(ctx, admin, set, err)
	}
	return b, nil
}

// covers reports whether a list has all of a set. kadm lists whole topics, whose other partitions may be offline.
func covers(list kadm.ListedOffsets, set kadm.TopicsSet) bool {
	all := true
	set.Each(func(topic string, p int32) {
		_, listed := list.Lookup(topic, p)
		all = all && listed
	})
	return all
}

// nameOffline replaces the error of a lookup, which names no partition, if some of a set have no leader.
func nameOffline(ctx context.Context, admin *kadm.Client, set kadm.TopicsSet, lookupErr error) error {
	details, _ := admin.ListTopicsWithInternal(ctx, set.Topics()...) // without them, the lookup's error stands

	var offline []wire.TopicPartition
	for _, t := range details.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			if p.Leader < 0 && set.Lookup(t.Topic, p.Partition) {
				offline = append(offline, wire.TopicPartition{Topic: t.Topic, Partition: p.Partition})
			}
		}
	}

	if offline == nil {
		return lookupErr
	}
	return &OfflineError{offline}
}

// KnownBounds looks up the bounds of all partitions of some topics, for a report that can do without
// those that are unavailable.
func KnownBounds(ctx context.Context, k *kgo.Client, names ...string) Bounds {
	metadata := knownTopics(ctx, k, names)
	return Bounds{knownOffsets(ctx, k, metadata, topics.Earliest), knownOffsets(ctx, k, metadata, topics.Latest)}
}

// knownTopics returns the metadata of those of some topics that it can get. A name may be repeated.
func knownTopics(ctx context.Context, k *kgo.Client, names []string) []kmsg.MetadataResponseTopic {
	if len(names) == 0 { // the request would be for all topics
		return nil
	}

	request := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return nil
	}
	return response.Topics
}

// knownOffsets has an entry for every partition of the metadata, with Err if its offset is unknown.
func knownOffsets(ctx context.Context, k *kgo.Client, metadata []kmsg.MetadataResponseTopic, millis int64) kadm.ListedOffsets {
	list := kadm.ListedOffsets{}
	for _, t := range metadata {
		list[*t.Topic] = map[int32]kadm.ListedOffset{}
		for _, p := range t.Partitions {
			list[*t.Topic][p.Partition] = kadm.ListedOffset{Topic: *t.Topic, Partition: p.Partition, Offset: -1, Err: ErrUnavailable}
		}
	}

	for _, o := range topics.KnownOffsets(ctx, k, metadata, millis) {
		if _, asked := list.Lookup(o.Topic, o.Partition); asked {
			list[o.Topic][o.Partition] = kadm.ListedOffset{Topic: o.Topic, Partition: o.Partition, Offset: o.At}
		}
	}
	return list
}

// Partitions returns the partitions of some topics: those that were looked up, and those in which a group has an offset.
func (b Bounds) Partitions(of Progress, names ...string) kadm.TopicsSet {
	set := kadm.TopicsSet{}
	for _, topic := range names {
		for p := range b.ends[topic] {
			set.Add(topic, p)
		}
		for p := range of.Offsets[topic] {
			set.Add(topic, p)
		}
	}
	return set
}

// Clamp returns the change to the offset within the log that is nearest to the wanted one.
func (b Bounds) Clamp(topic string, partition int32, wanted int64) (Change, error) {
	if err := boundsError(topic, partition, b.starts, b.ends); err != nil {
		return Change{}, err
	}
	offset := max(b.starts[topic][partition].Offset, min(wanted, b.ends[topic][partition].Offset))
	return Change{Topic: topic, Partition: partition, Offset: offset, Wanted: wanted}, nil
}
