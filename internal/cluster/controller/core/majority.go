package core

import (
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// This file ends the wait for absent replicas once a majority is back (invariant 12).

// majorityPoll is how often partitions that wait are checked, while there are any.
const majorityPoll = 500 * time.Millisecond

const causeMajority = "most complete log of a majority after majority.leader.election.wait.ms; acknowledged records may be lost"

// pollMajorities is the event of the Timer that awaitMajority sets.
type pollMajorities struct{}

func (pollMajorities) event() {}

// withFormerISR completes the state that is to replace p.lead. Without the setting, the
// controller writes the states that Kafka would.
func (m *Machine) withFormerISR(p *partition, next znode.PartitionState) znode.PartitionState {
	switch {
	case next.Leader != znode.NoLeader:
		next.FormerISR = nil
	case p.lead.Leader != znode.NoLeader && m.cfg.MajorityWait != nil && len(p.replicas) > 1:
		next.FormerISR = slices.Concat(p.completeISR(), m.eligible(p))
	}
	return next
}

// mayElectAmongMajority reports whether the setting can end a partition's wait.
func (m *Machine) mayElectAmongMajority(p *partition) bool {
	return m.cfg.MajorityWait != nil && p.lead.Leader == znode.NoLeader && 2*len(p.lead.FormerISR) > len(p.replicas)
}

// awaitMajority begins the wait of a partition that has no leader. A new controller
// begins it again.
func (m *Machine) awaitMajority(p *partition) {
	if m.cfg.MajorityWait == nil {
		return
	}
	if p.waitingSince.IsZero() {
		p.waitingSince = m.now
	}
	m.setMajorityTimer()
}

func (m *Machine) setMajorityTimer() {
	if !m.majorityTimerSet {
		m.majorityTimerSet = true
		m.emit(Timer{majorityPoll, pollMajorities{}})
	}
}

// majorityIsBack reports whether most replicas are former members of the ISR that have reported
// their logs. Every other live replica must have reported too, since it may hold more.
func (m *Machine) majorityIsBack(p *partition) bool {
	reported := m.withStatus(p, reportReceived)
	unknown := without(m.onlineReplicas(p), slices.Concat(reported, m.withStatus(p, reportFailed), m.absent(p)))
	back := filter(reported, func(id int32) bool { return slices.Contains(p.lead.FormerISR, id) })
	return len(unknown) == 0 && 2*len(back) > len(p.replicas)
}

// fsyncedMajorityIsBack reports whether the election need not wait at all. Each replica of such a
// majority was complete, and a reboot cannot have cost it an acknowledged record.
func (m *Machine) fsyncedMajorityIsBack(p *partition) bool {
	proven := filter(m.withStatus(p, reportReceived), func(id int32) bool {
		return slices.Contains(p.lead.Fsynced, id) && slices.Contains(p.lead.FormerISR, id) && !p.reports[id].Lost
	})
	return 2*len(proven) > len(p.replicas) && m.majorityIsBack(p)
}

// majorityIsDue reports whether the election may run without the absent replicas.
func (m *Machine) majorityIsDue(p *partition) bool {
	if !m.mayElectAmongMajority(p) || p.waitingSince.IsZero() {
		return false
	}
	return m.now.Sub(p.waitingSince) >= *m.cfg.MajorityWait && m.majorityIsBack(p)
}

func (m *Machine) electAmongMajorities() {
	m.majorityTimerSet = false
	waiting := filter(m.leaderlessPartitions(), m.mayElectAmongMajority)
	if len(waiting) > 0 {
		m.setMajorityTimer()
	}
	m.electLeaderless(filter(waiting, m.majorityIsDue))
}

// ElectionWait is a partition whose replicas wait for an election, because none that is live
// is known to be complete.
type ElectionWait struct {
	wire.TopicPartition
	Live    []int32   // the replicas that wait
	Awaited []int32   // the replicas that have not reported their logs
	Until   time.Time // when the live ones elect among themselves; zero if they do not
}

// ElectionWaits lists the partitions that wait, in order.
func (m *Machine) ElectionWaits() (waits []ElectionWait) {
	for _, p := range m.leaderlessPartitions() {
		w := ElectionWait{TopicPartition: p.tp(), Live: m.onlineReplicas(p), Awaited: m.unreported(p)}
		if !p.recovering() || len(w.Live) == 0 || len(w.Awaited) == 0 {
			continue
		}
		if m.mayElectAmongMajority(p) && !p.waitingSince.IsZero() && m.majorityIsBack(p) {
			w.Until = p.waitingSince.Add(*m.cfg.MajorityWait)
		}
		waits = append(waits, w)
	}
	return waits
}
