package forwarding

import (
	"context"
	"errors"
	"testing"

	"barnabas/internal/protocol/wire"
)

// successor gives every deletion the same result.
type successor struct {
	Operations
	result   error
	received []Topic
}

func (s *successor) DeleteTopics(_ context.Context, topics []Topic) (errs []error) {
	s.received = topics
	for range topics {
		errs = append(errs, s.result)
	}
	return errs
}

func TestOnlyAnUnconfirmedDeletionByIDIsRepeated(t *testing.T) {
	topics := []Topic{
		{Name: "confirmed", ID: wire.UUID{1}},
		{Name: "rejected", ID: wire.UUID{2}},
		{Name: "by-name"},
		{Name: "unconfirmed", ID: wire.UUID{3}},
	}
	for _, c := range []struct{ second, want error }{
		{nil, nil},
		{wire.UnknownTopicOrPartition, nil},
		{wire.NotController, wire.RequestTimedOut},
		{wire.TopicDeletionDisabled, wire.RequestTimedOut},
	} {
		next := &successor{result: c.second}
		errs := []error{nil, wire.PolicyViolation, errUnknownOutcome, errUnknownOutcome}
		RepeatDeletions(t.Context(), topics, errs, func() (Operations, bool) { return next, true })
		if len(next.received) != 1 || next.received[0] != topics[3] {
			t.Errorf("the next controller received %v", next.received)
		}
		for i, want := range []error{nil, wire.PolicyViolation, wire.RequestTimedOut, c.want} {
			if !errors.Is(errs[i], want) {
				t.Errorf("deleting %s after %v: error = %v, want %v", topics[i].Name, c.second, errs[i], want)
			}
		}
	}
}
