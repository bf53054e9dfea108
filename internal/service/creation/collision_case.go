package creation

import (
	"context"
	"slices"
	"strings"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// checkCase rejects a name that differs only in case from one of the existing ones.
func checkCase(name string, existing []string) error {
	for _, other := range existing {
		if len(other) == len(name) && other != name && strings.EqualFold(other, name) {
			return service.Reject(wire.InvalidTopicException, "Topic '"+name+"' collides with existing topic '"+other+
				"': the names differ only in case, which the broker's disk ignores.")
		}
	}
	return nil
}

// writeUnlessCaseCollides repeats the check of Plan and then does as write, one call at a time.
// Plan cannot see the other topics of its request, nor those of a concurrent one.
func (cr *Creator) writeUnlessCaseCollides(ctx context.Context, topics []controller.NewTopic, errs []error) []error {
	if err := cr.writing.Acquire(ctx); err != nil {
		return slices.Repeat([]error{err}, len(topics))
	}
	defer cr.writing.Release()

	existing, err := cr.StoredNames(ctx)()
	if err != nil {
		return slices.Repeat([]error{err}, len(topics))
	}

	for i, t := range topics {
		if errs[i] == nil {
			errs[i] = checkCase(t.Name, existing)
		}
		if errs[i] == nil {
			existing = append(existing, t.Name)
		}
	}
	return cr.write(ctx, topics, errs)
}
