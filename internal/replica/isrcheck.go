package replica

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/sys/pacing"
)

// idleISRChecks is how many checks in a row an idle broker skips. The limit covers a log
// that has grown without a report, as in an append that failed halfway.
const idleISRChecks = 19

// watchISRs checks for lagging followers twice per replica.lag.time.max.ms. Once all
// partitions are caught up, it skips them until a log, role or config changes or a follower
// reports a position, which an idle fetch session does not.
func (m *Manager) watchISRs(ctx context.Context) {
	var checked uint64 // Changes before the last check
	for skips := 0; ; {
		if !pacing.Sleep(ctx, max(m.o.LagTime()/2, time.Millisecond)) {
			return
		}
		changes, fetched := m.Changes(), m.fetched.Swap(false)
		if skips > 0 && changes == checked && !fetched {
			skips--
			continue
		}
		checked, skips = changes, idleISRChecks
		for _, p := range m.table.all() {
			p.reconsiderFollowers() // the set that holds back the high watermark also depends on time
			p.checkISR()
			if skips > 0 && !p.caughtUp() {
				skips = 0
			}
		}
	}
}

// caughtUp reports whether time alone can change neither the ISR nor the high watermark. As
// in Kafka, a follower at the log end offset does not lag, however long it is silent.
func (p *Partition) caughtUp() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	if v.Role != Leader || v.solo {
		return true
	}
	end := p.log.EndOffset()
	behind := func(f follower) bool { return f.end != end || !slices.Contains(v.ISR, f.id) }
	changing := p.mu.change != nil || len(v.Eligible) > 0
	return !changing && p.hw.Load() == end && !slices.ContainsFunc(p.mu.isr.followers, behind)
}
