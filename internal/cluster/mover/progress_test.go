package mover

import (
	"testing"

	"barnabas/internal/cluster/balance"
)

func TestProgressCountsWhatIsCopiedBesideWritesAndRetention(t *testing.T) {
	m := newModel(t, 1)
	mover, p := New(m), &m.cluster.Partitions[0]
	m.steps(mover, drain, 2)

	for _, step := range []struct{ leader, follower, wantCopied, wantBytes int64 }{
		{5000, 3000, 3000, 5000},
		{3000, 1000, 3000, 5000}, // retention has shortened both
		{4000, 3500, 5500, 6000},
	} {
		p.Size = step.leader
		p.Logs = []balance.Log{{Broker: p.Adding[0], Size: step.follower}}
		if got := m.steps(mover, drain, 1); got.Copied != step.wantCopied || got.Bytes != step.wantBytes {
			t.Errorf("copied = %d of %d, want %d of %d", got.Copied, got.Bytes, step.wantCopied, step.wantBytes)
		}
	}
}

func TestAMoveThatGainsAgainIsNoLongerReported(t *testing.T) {
	m := newModel(t, 1)
	mover, p := New(m), &m.cluster.Partitions[0]
	m.steps(mover, drain, 2)
	p.Logs = []balance.Log{{Broker: p.Adding[0]}}

	const written = 100 // each second
	for _, phase := range []struct {
		copied      int64
		wantWaiting int
		wantSeconds int64
	}{{10, 1, -1}, {120, 0, 400}, {written, 1, 800}} {
		var progress Progress
		for range 100 {
			p.Size += written
			p.Logs[0].Size += phase.copied
			progress = m.steps(mover, drain, 1)
		}

		if len(progress.Waiting) != phase.wantWaiting {
			t.Errorf("waiting at %d bytes a second = %q, want %d entries", phase.copied, progress.Waiting, phase.wantWaiting)
		}
		if progress.SecondsLeft != phase.wantSeconds {
			t.Errorf("seconds left at %d bytes a second = %d, want %d", phase.copied, progress.SecondsLeft, phase.wantSeconds)
		}
	}
}
