package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/command"
	"barnabas/internal/sys/pacing"
)

// A link that takes over a topic replaces the records of the transactions that are open in it. Unless
// those are aborted, their commits succeed without the records, and their pending offsets block groups.

const abortCommand = "mirror.abort"

// abortLocalTransactions follows a takeover. A failure is only a warning, because the takeover stands.
func (s *Service) abortLocalTransactions(ctx context.Context, taken map[string]takeover) (warnings []string) {
	if len(taken) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 3*peerTimeout)
	defer cancel()
	// Every leader learns of the takeover first, or it would append a marker that the source lacks.
	_, _ = askAll[struct{}](ctx, s, abortCommand, []string{}) // the next round reports errors

	topics := split(slices.Sorted(maps.Keys(taken)))
	for {
		_, err := askAll[struct{}](ctx, s, abortCommand, topics...)
		if err == nil {
			return nil
		}
		if errors.Is(err, command.ErrUnsupported) || !pacing.Sleep(ctx, retryBackoff) {
			return []string{fmt.Sprintf("transactions may still be open in these topics, so kill their producers: %v", err)}
		}
	}
}

func (s *Service) serveAbort(ctx context.Context, topics []string) ([]struct{}, error) {
	if err := s.Refresh(ctx); err != nil {
		return nil, err
	}
	// A delayed request must not abort what has begun after a promotion.
	current := s.state()
	topics = omit(topics, func(name string) bool {
		t, linked := current.topics[name]
		return !linked || t.State == Finished
	})
	if len(topics) == 0 {
		return nil, nil
	}
	return nil, s.o.Broker.AbortTransactionsIn(ctx, topics, "a link has taken over one of its topics")
}
