package server

import (
	"log/slog"
	"testing"
	"time"

	"barnabas/internal/api"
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

// Frames that began quickly hold the whole request budget. Half of the overflow budget is two frames.
func TestQuickProducersBypassFramesThatSlowedDown(t *testing.T) {
	const size = 1 << 20
	b := newBudgets(&Options{Admission: admission.New(slog.New(slog.DiscardHandler)), QueuedBytes: 16 * size})
	b.requests.Charge(new(admission.Claim), 16*size)
	b.receiving.Charge(new(admission.Claim), 16*size)
	begin := func(who string, filled int, want bool) *frameReader {
		c := &conn{s: &Server{memory: b}}
		in := &frameReader{c: c, filled: filled, frame: frame{api: api.Lookup(0), size: size, budget: b.requests}}
		if got := in.bypass(&in.frame); got != want {
			t.Fatalf("%s: bypass is %t", who, got)
		}
		return in
	}
	begin("a new or slow producer", 0, false)
	first := begin("the first quick one", size, true)
	begin("the second", size, true)
	begin("the third", size, false)

	const arrived = "arrived"
	f := &first.frame
	if !first.shrink(f, copy(f.buf.b, arrived)) || string(f.buf.b[:len(arrived)]) != arrived {
		t.Fatal("the frame did not shrink with its bytes")
	}
	if want := int64(16*size + smallFrame); b.requests.Used() != want || b.receiving.Used() != want {
		t.Errorf("%d and %d bytes are in use, want %d", b.requests.Used(), b.receiving.Used(), want)
	}
	begin("the third, once the first has slowed down", size, true)
}
