package groups

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Delete deletes groups of any type with their offsets, and returns the error of each that it did not delete.
func Delete(ctx context.Context, k *kgo.Client, names ...string) (failed map[string]error, err error) {
	results, err := kadm.NewClient(k).DeleteGroups(ctx, names...)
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
	listed, err := kadm.NewClient(k).ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	failed = map[string]error{}
	for _, name := range names {
		g, exists := listed[name]
		switch {
		case !exists:
			failed[name] = kerr.GroupIDNotFound
		case IsActive(g.State):
			failed[name] = kerr.NonEmptyGroup
		}
	}
	return failed, nil
}
