package core

import (
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// maxRounds bounds the retries of a write that keeps conflicting with other writers.
const maxRounds = 10

// change returns a partition's next state and the cause, for the log. Without a
// cause the state stays as it is.
type change func(p *partition) (next znode.PartitionState, cause string)

// updateStates writes the changes to the state znodes, each conditional on the data
// version in memory. If a leader wrote a znode in between (inter-broker protocol below
// 2.7-IV2), it is reread and the change is recomputed. then receives the updated
// partitions, in order.
func (m *Machine) updateStates(parts []*partition, c change, then func(updated []*partition)) {
	m.readMinISRs(parts, func() { m.updateRound(parts, c, nil, 0, then) })
}

// updateCurrentStates is updateStates for a change that a stale ISR in memory
// could make seem unnecessary: leaders that write ISRs report them seconds later.
func (m *Machine) updateCurrentStates(parts []*partition, c change, then func(updated []*partition)) {
	if !m.lowISR() {
		m.updateStates(parts, c, then)
		return
	}
	m.readStates(parts, func([]bool) { m.updateStates(parts, c, then) })
}

func (m *Machine) updateRound(parts []*partition, c change, updated []*partition, round int, then func([]*partition)) {
	var changed []*partition
	wanted := make([]znode.PartitionState, 0, len(parts))
	var units []Unit
	var causes []string
	for _, p := range parts {
		s, cause := c(p)
		if cause == "" {
			continue
		}
		if s = m.withEligible(p, s, m.minISR(p, s.Leader)); s.Leader != znode.NoLeader {
			s.Unverified = nil
			s.Lossless = nil
			s.TransactionsEnd = nil
		}
		s = m.withFormerISR(p, s)
		s = m.withAbsent(p, s)
		causes = append(causes, cause)
		s.ControllerEpoch = m.epoch
		changed, wanted = append(changed, p), append(wanted, s)
		units = append(units, Unit{{Kind: OpSet, Path: znode.StatePath(p.topic.name, p.id), Data: s.Encode(), Version: p.version}})
	}
	m.write(units, func(results []UnitResult) {
		var stale []*partition
		var staleWanted []znode.PartitionState
		for i, r := range results {
			p := changed[i]
			switch {
			case r.Err == jute.OK:
				if causes[i] == causeUnclean {
					m.uncleanElections++
				}
				m.logChange(p, wanted[i], causes[i])
				m.setState(p, wanted[i], r.Version)
				updated = append(updated, p)
			case r.Err == jute.ErrBadVersion && round < maxRounds:
				stale, staleWanted = append(stale, p), append(staleWanted, wanted[i])
			default:
				m.warn("partition state write failed", "partition", p.String(), "err", r.Err)
			}
		}
		m.rereadStates(stale, staleWanted, func(again, done []*partition) {
			updated = append(updated, done...)
			if len(again) > 0 {
				m.updateRound(again, c, updated, round+1, then)
				return
			}
			slices.SortFunc(updated, comparePartitions)
			then(updated)
		})
	})
}

// rereadStates reads states after a version conflict. A state equal to the wanted one
// is our own write, whose response was lost.
func (m *Machine) rereadStates(parts []*partition, wanted []znode.PartitionState, then func(again, done []*partition)) {
	m.readStates(parts, func(ok []bool) {
		var again, done []*partition
		for i, p := range parts {
			switch {
			case !ok[i]:
			case sameState(p.lead, wanted[i]):
				done = append(done, p)
			default:
				again = append(again, p)
			}
		}
		then(again, done)
	})
}

// logChange logs how a state differs from the one in memory.
func (m *Machine) logChange(p *partition, s znode.PartitionState, cause string) {
	log := m.info
	if s.Leader == znode.NoLeader || cause == causeUnclean || cause == causeMajority {
		log = m.warn
	}
	switch {
	case !p.led:
	case s.Leader != p.lead.Leader:
		log("leader changed", "partition", p.String(), "leader", s.Leader, "previous_leader", p.lead.Leader,
			"leader_epoch", s.LeaderEpoch, "isr", s.ISR, "previous_isr", p.lead.ISR, "reason", cause)
	case !subset(p.lead.ISR, s.ISR):
		log("ISR shrink", "partition", p.String(), "isr", s.ISR, "previous_isr", p.lead.ISR, "reason", cause)
	case !subset(s.ISR, p.lead.ISR):
		log("ISR expansion", "partition", p.String(), "isr", s.ISR, "previous_isr", p.lead.ISR, "reason", cause)
	}
}

// setState records a state that was written or read.
func (m *Machine) setState(p *partition, s znode.PartitionState, version int32) {
	p.led, p.hasNode, p.lead, p.version = true, true, s, version
	if s.Leader != znode.NoLeader {
		p.reports, p.lineage = nil, wire.Lineage{}
		p.waitingSince = time.Time{}
	} else {
		m.awaitMajority(p)
	}
	if len(m.health.suspects) > 0 {
		m.unexamined[p] = struct{}{}
	}
	if _, moving := m.reassigning[p]; moving {
		m.isrMoved[p] = struct{}{}
		p.removal.asked = p.removal.asked && p.targetInSync()
	}
}

func sameState(a, b znode.PartitionState) bool {
	return a.Leader == b.Leader && a.LeaderEpoch == b.LeaderEpoch && a.ControllerEpoch == b.ControllerEpoch &&
		a.RecoveryState == b.RecoveryState && sameSet(a.ISR, b.ISR) && sameSet(a.Unverified, b.Unverified) &&
		sameSet(a.Eligible, b.Eligible) && sameSet(a.Absent, b.Absent)
}

// readStates reads state znodes into memory. ok reports for each partition whether its
// state is usable. A state written by a later controller ends this term.
func (m *Machine) readStates(parts []*partition, then func(ok []bool)) {
	reads := make([]Read, len(parts))
	for i, p := range parts {
		reads[i] = Read{Kind: ReadData, Path: znode.StatePath(p.topic.name, p.id)}
	}
	m.read(reads, func(results []ReadResult) {
		ok := make([]bool, len(parts))
		for i, r := range results {
			p := parts[i]
			switch {
			case r.Err == jute.ErrNoNode:
			case r.Err != jute.OK:
				m.warn("partition state read failed", "partition", p.String(), "err", r.Err)
			default:
				s, err := znode.DecodePartitionState(r.Data)
				if err != nil {
					m.warn("ignoring a malformed partition state", "path", znode.StatePath(p.topic.name, p.id), "err", err)
					continue
				}
				if s.ControllerEpoch > m.epoch {
					m.resign("the controller has moved: " + p.String() + " was written in a later term")
					return
				}
				if len(s.ISR) == 0 {
					m.warn("ignoring a partition state with an empty ISR", "path", znode.StatePath(p.topic.name, p.id))
					continue
				}
				cause := "found in ZooKeeper"
				if p.led && r.Stat.Version != p.version && len(s.Unverified) > 0 {
					m.marked[p], cause = struct{}{}, "a replica restarted and may have lost records"
				}
				m.logChange(p, s, cause)
				m.setState(p, s, r.Stat.Version)
				ok[i] = true
			}
		}
		then(ok)
	})
}

// createStates creates the initial state znodes of partitions, and any missing
// parents. An existing state is kept. then receives the partitions that now have the
// wanted state, and those found with another.
func (m *Machine) createStates(parts []*partition, wanted map[*partition]znode.PartitionState, then func(created, found []*partition)) {
	var units []Unit
	var of []*partition // nil: the unit of a partitions node
	for _, p := range parts {
		if !p.topic.hasParts {
			p.topic.hasParts = true
			units, of = append(units, Unit{{Kind: OpCreate, Path: znode.PartitionsPath(p.topic.name)}}), append(of, nil)
		}
		units, of = append(units, stateUnit(p, wanted[p])), append(of, p)
	}
	m.write(units, func(results []UnitResult) {
		var created, exists, bare []*partition
		for i, r := range results {
			p := of[i]
			switch {
			case p == nil && (r.Err == jute.OK || r.Err == jute.ErrNodeExists):
			case p == nil:
				m.warn("znode write failed", "path", units[i][0].Path, "err", r.Err)
			case r.Err == jute.OK:
				m.setState(p, wanted[p], 0)
				created = append(created, p)
			case r.Err == jute.ErrNodeExists && !p.hasNode && r.Op == 0:
				p.hasNode = true
				bare = append(bare, p)
			case r.Err == jute.ErrNodeExists:
				exists = append(exists, p)
			default:
				m.warn("partition state write failed", "partition", p.String(), "err", r.Err)
			}
		}
		m.createBare(bare, wanted, func(more, found []*partition) {
			m.readStates(exists, func(ok []bool) {
				created = append(created, more...)
				for i, p := range exists {
					switch {
					case !ok[i]:
						p.offlineReason = "its state znode cannot be used"
					case sameState(p.lead, wanted[p]):
						created = append(created, p)
					default:
						found = append(found, p)
					}
				}
				slices.SortFunc(created, comparePartitions)
				then(created, found)
			})
		})
	})
}

// createBare creates states under partition znodes that already existed.
func (m *Machine) createBare(parts []*partition, wanted map[*partition]znode.PartitionState, then func(created, found []*partition)) {
	if len(parts) == 0 {
		then(nil, nil)
		return
	}
	m.createStates(parts, wanted, then)
}

func stateUnit(p *partition, s znode.PartitionState) Unit {
	state := Op{Kind: OpCreate, Path: znode.StatePath(p.topic.name, p.id), Data: s.Encode()}
	if p.hasNode {
		return Unit{state}
	}
	return Unit{{Kind: OpCreate, Path: znode.PartitionPath(p.topic.name, p.id)}, state}
}
