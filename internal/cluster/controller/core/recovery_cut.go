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
		// Only later reports show that it is stuck. It, or the replica that it copies from, may have stopped.
		if end := m.cutDeadline(p, id); !slices.ContainsFunc(reported, func(other int32) bool { return p.reports[other].at.Before(end) }) {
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

// cutDeadline returns when the wait for a live replica ends, unless there is progress.
func (m *Machine) cutDeadline(p *partition, id int32) time.Time {
	since := p.cutsSince
	if resumed := m.brokers[id].resumedAt; resumed.After(since) {
		since = resumed
	}
	return since.Add(cutWait)
}

// holds reports whether the log has all the records of one with another end.
func (r report) holds(other wire.LogEnd) bool {
	epoch, end := r.Epoch, r.Offset
	for i := len(r.Epochs) - 1; i > 0 && epoch > other.Epoch; i-- {
		epoch, end = r.Epochs[i-1].Epoch, r.Epochs[i].Offset
	}
	return !r.Lost && other.Epoch >= 0 && epoch == other.Epoch && end >= other.Offset
}

// pollCuts repeats the elections that awaitCuts has delayed, and requests new reports where
// the wait has ended.
func (m *Machine) pollCuts() {
	parts := filter(m.leaderlessPartitions(), func(p *partition) bool { _, ok := m.awaitingCuts[p]; return ok })
	clear(m.awaitingCuts)
	for _, p := range parts {
		reported := m.withStatus(p, reportReceived)
		for _, id := range reported {
			r := p.reports[id]
			outdated := func(awaited int32) bool {
				end := m.cutDeadline(p, awaited)
				return !m.now.Before(end) && r.at.Before(end)
			}
			if !r.askedAgain && slices.ContainsFunc(reported, outdated) {
				r.askedAgain = true
				p.reports[id] = r
				m.addLeaderAndISR([]int32{id}, p, false)
			}
		}
	}
	m.flush()
	m.electRecovering(parts)
}
