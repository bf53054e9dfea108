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
