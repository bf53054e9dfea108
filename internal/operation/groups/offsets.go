package groups

import (
	"context"
	"errors"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// kadm returns the errors of single partitions and groups inside its results, beside an offset of
// -1 that also means "none". The functions here keep the two apart.

// FetchCommitted returns a group's committed offsets, or an error if any of them is unknown. A
// group that does not exist has none.
func FetchCommitted(ctx context.Context, k *kgo.Client, group string) (kadm.OffsetResponses, error) {
	committed, err := operation.AskCoordinator(k, func(admin *kadm.Client) (kadm.OffsetResponses, error) {
		return admin.FetchOffsets(ctx, group)
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := checkCommitted(group, committed); err != nil {
		return nil, err
	}
	return committed, nil
}

// fetchAllCommitted is FetchCommitted for several groups, with one request to each coordinator.
func fetchAllCommitted(ctx context.Context, k *kgo.Client, names []string) (map[string]kadm.OffsetResponses, error) {
	var fetched kadm.FetchOffsetsResponses
	if len(names) > 1 {
		fetched = kadm.NewClient(k).FetchManyOffsets(ctx, names...)
	}

	all := map[string]kadm.OffsetResponses{}
	for _, name := range names {
		f, responded := fetched[name]
		if responded && f.Err == nil && checkCommitted(name, f.Fetched) == nil {
			all[name] = f.Fetched
			continue
		}

		// FetchCommitted tries other brokers, and knows which errors mean that there are no offsets.
		committed, err := FetchCommitted(ctx, k, name)
		if err != nil {
			return nil, err
		}
		all[name] = committed
	}
	return all, nil
}

// checkCommitted returns the error of the first partition whose offset is unknown.
func checkCommitted(group string, committed kadm.OffsetResponses) error {
	for _, o := range committed.Sorted() {
		isDeleted := errors.Is(o.Err, kerr.UnknownTopicOrPartition) || errors.Is(o.Err, kerr.UnknownTopicID)
		if o.Err != nil && !isDeleted {
			return unknownOffset(group, o.Topic, o.Partition, o.Err)
		}
	}
	return nil
}

// OffsetsInKafka is FetchCommitted for a group that may keep its offsets in ZooKeeper. It avoids
// FindCoordinator where that would create the offsets topic.
func OffsetsInKafka(ctx context.Context, k *kgo.Client, group string) (kadm.OffsetResponses, error) {
	topics, err := kadm.NewClient(k).ListTopicsWithInternal(ctx, topicname.Offsets)
	if err == nil && errors.Is(topics[topicname.Offsets].Err, kerr.UnknownTopicOrPartition) {
		return nil, nil
	}
	committed, err := FetchCommitted(ctx, k, group)
	if operation.LacksAPI(err) {
		return nil, nil
	}
	return committed, err
}

// boundsError reports why the log start or end offset of a partition is unknown.
func boundsError(topic string, p int32, lists ...kadm.ListedOffsets) error {
	for _, list := range lists {
		o, ok := list.Lookup(topic, p)
		if !ok {
			o.Err = missingError(list, topic)
		}
		if o.Err != nil {
			return errorf(o.Err, "topic %q, partition %d: %s", topic, p, causeText(o.Err))
		}
	}
	return nil
}

// missingError is the reason why a list lacks a partition. Partition -1 carries the error of a whole topic.
func missingError(list kadm.ListedOffsets, topic string) error {
	if err := list[topic][-1].Err; err != nil {
		return err
	}
	return kerr.UnknownTopicOrPartition
}
