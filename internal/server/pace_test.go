package server

import (
	"log/slog"
	"testing"
	"time"

	"barnabas/internal/sys/admission"
)

// Slow frames hold all of their budget and its overdraft. Each further frame of 1 MiB is half complete.
func TestFasterFramesPassSlowerOnes(t *testing.T) {
	const size = 1 << 20
	s := &Server{memory: newBudgets(&Options{Admission: admission.New(slog.New(slog.DiscardHandler)), QueuedBytes: 16 * size})}
	s.memory.receiving.Take(new(admission.Claim), 12*size+1, nil)
	c := &conn{s: s, interrupted: make(chan struct{})}
	close(c.interrupted) // a wait fails at once
	for i, step := range []struct {
		took  time.Duration
		grows bool
	}{{15 * time.Second, false}, {time.Second, true}, {time.Second, false}, {time.Millisecond, true}} {
		in := frameReader{c: c}
		if got := in.grow(&frame{budget: s.memory.requests}, size, paceOf(size/2, size, step.took, step.took)); got != step.grows {
			t.Errorf("frame %d, after %v: grows is %t", i, step.took, got)
		}
	}
}
