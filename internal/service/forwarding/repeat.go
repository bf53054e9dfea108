package forwarding

import (
	"context"
	"errors"

	"barnabas/internal/protocol/wire"
)

// RepeatDeletions sends the deletions that a controller did not confirm to the one that find returns,
// and updates errs. Even a clean shutdown interrupts deletions, and few clients retry REQUEST_TIMED_OUT.
func RepeatDeletions(ctx context.Context, topics []Topic, errs []error, find func() (Operations, bool)) {
	var unconfirmed []Topic
	var indexes []int
	for i, t := range topics {
		if errors.Is(errs[i], wire.RequestTimedOut) && !t.ID.IsZero() { // invariant 2
			unconfirmed = append(unconfirmed, t)
			indexes = append(indexes, i)
		}
	}
	if len(unconfirmed) == 0 {
		return
	}
	next, found := find()
	if !found {
		return
	}
	for n, err := range next.DeleteTopics(ctx, unconfirmed) {
		// An unknown id is a deleted topic. Any other rejection says nothing about the first attempt.
		if err == nil || errors.Is(err, wire.UnknownTopicOrPartition) {
			errs[indexes[n]] = nil
		}
	}
}
