package delivery

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/sys/admission"
)

// Each write of letters times out, and another record is rejected meanwhile.
func TestASteadyFlowOfLettersDoesNotHideTheirFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), firstPause/2)
		defer cancel()
		p, writes, log := &Partition{Replica: &replica.Partition{}}, 0, slog.New(slog.DiscardHandler)
		reject := func() {
			w := &p.mu.w
			w.push(span{First: w.end, Last: w.end, State: Archiving})
			w.tidy()
		}
		p.m = NewManager(Options{
			Logger: log, Memory: admission.New(log).Memory("share_memory", 1<<20),
			Config: func(string) *config.Group { return &config.Group{DeadLetterTopic: "dlq.jobs"} },
			DeadLetters: func(context.Context, *Partition, *config.Group, []Letter) ([]Range, error) {
				if writes++; writes == 100 {
					cancel()
				}
				reject()
				return nil, wire.RequestTimedOut
			},
		})
		defer p.m.Close()
		reject()
		if p.forward(ctx); p.mu.letterErr == nil || p.m.stats.deadLetterFailures.Load() == 0 {
			t.Errorf("no failure is reported after %d failed writes", writes)
		}
	})
}
