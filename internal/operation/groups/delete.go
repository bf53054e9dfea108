package groups

import (
	"cmp"
	"context"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Delete deletes groups of any type with their offsets, and returns the error of each that it did not delete.
func Delete(ctx context.Context, k *kgo.Client, names ...string) (failed map[string]error, err error) {
	results, err := operation.AskCoordinator(k, func(admin *kadm.Client) (kadm.DeleteGroupResponses, error) {
		return admin.DeleteGroups(ctx, names...)
	})
	if err != nil && !isPartial(err) {
		return nil, err
	}
	failed = map[string]error{}
	for _, name := range names {
		result, responded := results[name]
		if !responded {
			result.Err = err
		}
		if result.Err != nil {
			failed[name] = result.Err
		}
	}
	return failed, nil
}

// PreviewDelete returns what Delete would, except for a lack of authorization, and changes nothing.
func PreviewDelete(ctx context.Context, k *kgo.Client, names ...string) (failed map[string]error, err error) {
	listed, incomplete := operation.ListGroups(ctx, k)
	if listed == nil {
		return nil, incomplete
	}

	failed = map[string]error{}
	for _, name := range names {
		g, exists := listed[name]
		switch {
		case !exists:
			failed[name] = cmp.Or[error](incomplete, kerr.GroupIDNotFound)
		case IsActive(g.State):
			failed[name] = kerr.NonEmptyGroup
		}
	}
	return failed, nil
}

// DeleteOffsets deletes offsets of a consumer or streams group. It returns the error of the whole
// group, or else a result for every partition.
func DeleteOffsets(ctx context.Context, k *kgo.Client, group string, set kadm.TopicsSet) (map[string]map[int32]error, error) {
	deleted, err := kadm.NewClient(k).DeleteOffsets(ctx, group, set)
	if err != nil {
		return nil, err
	}
	results := map[string]map[int32]error{}
	for topic, partitions := range set {
		results[topic] = map[int32]error{}
		for p := range partitions {
			result, responded := deleted[topic][p]
			if !responded {
				result = errOmitted
			}
			results[topic][p] = result
		}
	}
	return results, nil
}

// DeleteShareOffsets is DeleteOffsets for a share group, which deletes those of whole topics.
func DeleteShareOffsets(ctx context.Context, k *kgo.Client, group string, topics []string) (map[string]error, error) {
	deleted, err := kadm.NewClient(k).DeleteShareGroupOffsets(ctx, group, topics...)
	if err != nil {
		return nil, err
	}
	results := map[string]error{}
	for _, topic := range topics {
		result, responded := deleted.Lookup(topic)
		if !responded {
			result = errOmitted
		}
		results[topic] = result
	}
	return results, nil
}
