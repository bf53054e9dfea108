package core

import (
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
)

// A replica that recovery has truncated at a corrupt batch may have intact records beyond
// every reported log end. It regains them while there is no leader, and then reports again.

const (
	// cutWait is how long an election waits for such a replica without any progress.
	cutWait         = 5 * time.Second
	cutPollInterval = time.Second
)

// noteProgress restarts the wait if a report is new or has another log end.
func (m *Machine) noteProgress(p *partition, b *broker, r report) {
	old := m.reportOf(p, b.id)
	if old.status == r.status && old.Offset == r.Offset {
		return
	}
	if p.cutsSince = m.now; old.cut != wire.CutNone {
		b.resumedAt = m.now // its other logs await their turn
	}
}

// awaitCuts returns the replicas whose logs are expected to grow, and schedules another
// election if there are any. One that lacks a batch is not, unless a reported log reaches it.
// Nor is one that can regain only what a reported log has, as is usual after a power loss.
func (m *Machine) awaitCuts(p *partition) []int32 {
	reported := m.withStatus(p, reportReceived)
	awaited := filter(reported, func(id int32) bool {
		r := p.reports[id]
		if m.now.Sub(p.cutsSince) >= cutWait && m.now.Sub(m.brokers[id].resumedAt) >= cutWait {
			return false
		}
		if slices.ContainsFunc(reported, func(other int32) bool { return p.reports[other].holds(r.cutEnd) }) {
			return false
		}
		longer := func(other int32) bool { return p.reports[other].Offset > r.Offset }
		return r.cut == wire.CutContinues || r.cut == wire.CutBlocked && slices.ContainsFunc(reported, longer)
	})
	if len(awaited) == 0 {
		return nil
	}
	if len(m.awaitingCuts) == 0 {
		m.emit(Timer{cutPollInterval, pollCuts{}})
	}
	m.awaitingCuts[p] = struct{}{}
	return awaited
}

// holds reports whether the log has all the records of one with another end.
func (r report) holds(other wire.LogEnd) bool {
	epoch, end := r.Epoch, r.Offset
	for i := len(r.Epochs) - 1; i > 0 && epoch > other.Epoch; i-- {
		epoch, end = r.Epochs[i-1].Epoch, r.Epochs[i].Offset
	}
	return !r.Lost && other.Epoch >= 0 && epoch == other.Epoch && end >= other.Offset
}

// pollCuts repeats the elections that awaitCuts has delayed.
func (m *Machine) pollCuts() {
	parts := filter(m.leaderlessPartitions(), func(p *partition) bool { _, ok := m.awaitingCuts[p]; return ok })
	clear(m.awaitingCuts)
	m.electRecovering(parts)
}
