package core

import (
	"fmt"
	"slices"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// assignment is a partition's replicas, including those being added or removed.
type assignment struct{ replicas, adding, removing []int32 }

func (p *partition) assignment() assignment { return assignment{p.replicas, p.adding, p.removing} }

// reassignTo returns the intermediate assignment for target
// (ReplicaAssignment.reassignTo).
func (p *partition) reassignTo(target []int32) assignment {
	origin := p.origin()
	full := slices.Concat(target, without(origin, target))
	return assignment{full, without(full, origin), without(full, target)}
}

func (a assignment) equal(b assignment) bool {
	return slices.Equal(a.replicas, b.replicas) && slices.Equal(a.adding, b.adding) && slices.Equal(a.removing, b.removing)
}

// targetInSync reports whether the replicas being removed can be deleted. Without
// a leader they may hold the only copy: the ISR may yet return with empty disks.
func (p *partition) targetInSync() bool {
	return p.lead.Leader != znode.NoLeader && subset(p.target(), p.lead.ISR)
}

// lowISR reports whether leaders write ISRs themselves (inter-broker protocol below
// 2.7-IV2), so that the state in memory may be stale.
func (m *Machine) lowISR() bool { return m.cfg.IBP < config.V2_7IV2 }

// move is a change of a partition's assignment. ok is set once it is in ZooKeeper.
type move struct {
	p  *partition
	to assignment
	ok bool

	tooLarge bool // the topic's znode cannot hold it
}

// currentMoves returns the moves that continue the partitions' reassignments.
func currentMoves(parts []*partition) []*move {
	moves := make([]*move, len(parts))
	for i, p := range parts {
		moves[i] = &move{p: p, to: p.assignment()}
	}
	return moves
}

// reassign starts, supersedes or resumes the reassignments of distinct partitions as
// one batch (KafkaController.onPartitionReassignment does one at a time).
func (m *Machine) reassign(moves []*move) {
	m.updateRemovals(moves)
	m.writeAssignments(moves)
	var written []*partition
	for _, v := range moves {
		if v.ok {
			m.reassigning[v.p] = struct{}{}
			written = append(written, v.p)
		}
	}
	m.watchISRs(written)

	var ready, toVerify, catchingUp []*partition
	for _, p := range written {
		switch {
		case p.mayFinish() || !p.moving(): // a mere change of order has nothing to wait for
			ready = append(ready, p)
		case p.targetInSync():
			toVerify = append(toVerify, p)
		default:
			catchingUp = append(catchingUp, p)
		}
	}
	m.requestVerification(toVerify)
	m.finishReassignments(ready)
	m.addReplicas(catchingUp)
}

// writeAssignments writes the new assignments, once per topic znode, and removes the
// replicas that a superseded reassignment had added.
func (m *Machine) writeAssignments(moves []*move) {
	before := map[*partition]assignment{}
	var changed []*move
	for _, v := range moves {
		if had := v.p.assignment(); had.equal(v.to) {
			v.ok = true
		} else {
			before[v.p] = had
			changed = append(changed, v)
			m.setAssignment(v.p, v.to.replicas, v.to.adding, v.to.removing)
		}
	}
	outcomes := m.writeTopics(topicsOf(changed, func(v *move) *topic { return v.p.topic }))
	var gone []replica
	var parts []*partition
	for _, v := range changed {
		had := before[v.p]
		v.ok = outcomes[v.p.topic] == jute.OK
		v.tooLarge = outcomes[v.p.topic] == errTooLarge
		if !v.ok {
			m.setAssignment(v.p, had.replicas, had.adding, had.removing)
			continue
		}
		parts = append(parts, v.p)
		gone = append(gone, replicasOf(v.p, without(had.replicas, v.to.replicas))...)
	}
	m.removeReplicas(gone)
	// A replica that was being added may have become the leader.
	m.electLeaderless(filter(parts, func(p *partition) bool { return p.state == partitionOffline }))
}

// topicsOf returns the topics of a list, each once, in order of appearance.
func topicsOf[T any](list []T, of func(T) *topic) (topics []*topic) {
	seen := map[*topic]bool{}
	for _, v := range list {
		if t := of(v); !seen[t] {
			seen[t] = true
			topics = append(topics, t)
		}
	}
	return topics
}

func replicasOf(p *partition, ids []int32) []replica {
	list := make([]replica, len(ids))
	for i, id := range ids {
		list[i] = replica{p, id}
	}
	return list
}

// watchISRs reads the states where leaders write them, and watches them.
func (m *Machine) watchISRs(parts []*partition) {
	if !m.lowISR() {
		return
	}
	reads := make([]Read, len(parts))
	for i, p := range parts {
		reads[i] = Read{Kind: ReadData, Path: znode.StatePath(p.topic.name, p.id), Watch: true}
	}
	m.read(reads) // only to set the watches
	m.readStates(parts)
}

// addReplicas increments the leader epochs and announces the new replicas to all
// replicas (phase A).
func (m *Machine) addReplicas(parts []*partition) {
	raised := m.raiseEpochs(parts)
	for _, p := range raised {
		m.addLeaderAndISR(p.origin(), p, false)
		m.addLeaderAndISR(p.adding, p, true)
	}
	for _, p := range parts {
		for _, id := range p.adding {
			if p.replicaStates.of(id) == replicaAbsent {
				p.replicaStates.set(id, replicaNew)
			}
		}
		m.info("reassignment in progress", "partition", p.String(), "target", p.target(), "status", m.whyMoving(p))
	}
	m.flush()
}

// finishReassignments makes the targets the assignments (phase B).
func (m *Machine) finishReassignments(parts []*partition) {
	if len(parts) == 0 {
		return
	}
	var gone []replica
	for _, p := range parts {
		gone = append(gone, replicasOf(p, p.removing)...)
		for _, id := range p.adding {
			if s := p.replicaStates.of(id); s == replicaNew || s == replicaAbsent {
				p.replicaStates.set(id, replicaOnline)
			}
		}
		m.setAssignment(p, p.target(), nil, nil)
	}
	m.recordRemovals(gone)
	m.ensureLeadersInTarget(parts)
	m.removeReplicas(gone)
	// Until this write, a new controller would find the reassignment and repeat the steps above.
	m.writeTopics(topicsOf(parts, func(p *partition) *topic { return p.topic }))
	for _, p := range parts {
		delete(m.reassigning, p)
	}
	m.trimReassignNode()
	m.broadcastMetadata(parts...)
	m.flush()
	m.resumeDeletions()
}

// ensureLeadersInTarget elects leaders among the target replicas, or announces the
// leader that stays.
func (m *Machine) ensureLeadersInTarget(parts []*partition) {
	var staying, moving []*partition
	for _, p := range parts {
		if slices.Contains(p.replicas, p.lead.Leader) && m.online(p.lead.Leader, p) {
			staying = append(staying, p)
		} else {
			moving = append(moving, p)
		}
	}
	raised := m.raiseEpochs(staying)
	for _, p := range raised {
		m.addLeaderAndISR(p.replicas, p, false)
	}
	m.flush()

	elected := m.partitionsOnline(moving, electReassigned)
	hasLeader := map[*partition]bool{}
	for _, p := range elected {
		hasLeader[p] = true
	}
	for _, p := range moving {
		if !hasLeader[p] && p.state == partitionOnline {
			m.setPartitionState(p, partitionOffline)
		}
	}
}

// resumeReassignments continues the reassignments of partitions, where they are still in progress.
func (m *Machine) resumeReassignments(parts []*partition) {
	inProgress := filter(parts, func(p *partition) bool { return p.moving() && m.topics[p.topic.name] == p.topic })
	m.reassign(currentMoves(inProgress))
}

// checkChangedISRs continues the reassignments whose ISRs have changed.
func (m *Machine) checkChangedISRs() {
	parts := inOrder(m.isrMoved)
	clear(m.isrMoved)
	m.checkReassigned(parts)
}

// checkReassigned finishes the reassignments whose new replicas are in sync, or has them verified.
func (m *Machine) checkReassigned(parts []*partition) {
	due := filter(parts, func(p *partition) bool {
		_, moving := m.reassigning[p]
		needsVerification := len(p.adding) > 0 && p.targetInSync() && !p.removal.asked
		return moving && (p.mayFinish() || needsVerification)
	})
	m.reassign(currentMoves(due))
}

// stateChanged handles the watch on the state of a partition that is being
// reassigned.
func (m *Machine) stateChanged(tp wire.TopicPartition) {
	p := m.partition(tp)
	if p == nil {
		return
	}
	if _, moving := m.reassigning[p]; !moving {
		return
	}
	m.watchISRs([]*partition{p})
}

// validateReassignment returns the reason to reject a reassignment, if any.
func (m *Machine) validateReassignment(w Reassignment) Rejection {
	p := m.partition(w.TopicPartition)
	if rejection := m.validateTarget(p, w); rejection.Code != wire.None {
		return rejection
	}
	if w.NeedsLeader && (!p.led || p.lead.Leader == znode.NoLeader) {
		return Rejection{wire.LeaderNotAvailable, "The partition is offline, and a replica that this would remove may hold the most complete log."}
	}
	// Only a reassignment in progress can leave replicas in sync that neither
	// the origin nor the new target has. Kafka deletes them, and their data.
	if p.led && len(without(p.lead.ISR, p.reassignTo(w.target(p)).replicas)) == len(p.lead.ISR) {
		return Rejection{wire.InvalidReplicaAssignment,
			fmt.Sprintf("This would delete every replica that is in sync: %v.", p.lead.ISR)}
	}
	if dropped := without(p.replicas, p.reassignTo(w.target(p)).replicas); p.recovering() && len(dropped) > 0 {
		return Rejection{wire.InvalidReplicaAssignment,
			fmt.Sprintf("This would delete replicas %v, which may hold the most complete log. Elect a leader first.", dropped)}
	}
	return Rejection{}
}

// target returns the requested replicas, or the original ones for a cancellation.
func (w Reassignment) target(p *partition) []int32 {
	if w.Replicas == nil {
		return p.origin()
	}
	return w.Replicas
}

func (m *Machine) validateTarget(p *partition, w Reassignment) Rejection {
	switch {
	case p == nil && w.Replicas == nil: // matches Kafka's error
		return Rejection{wire.NoReassignmentInProgress, wire.NoReassignmentInProgress.Error()}
	case p == nil || p.topic.deletion:
		return Rejection{wire.UnknownTopicOrPartition, "The partition does not exist."}
	case w.Replicas == nil && !p.moving():
		return Rejection{wire.NoReassignmentInProgress, wire.NoReassignmentInProgress.Error()}
	case w.Replicas == nil:
		return Rejection{}
	case len(w.Replicas) == 0:
		return Rejection{wire.InvalidReplicaAssignment, "Empty replica list specified in partition reassignment."}
	case !validReplicas(w.Replicas):
		return Rejection{wire.InvalidReplicaAssignment, fmt.Sprintf("Invalid replica list in partition reassignment: %s.", short(w.Replicas))}
	}
	for _, id := range p.reassignTo(w.Replicas).adding {
		if b := m.brokers[id]; b == nil || b.shuttingDown {
			return Rejection{wire.InvalidReplicaAssignment,
				fmt.Sprintf("Replica assignment has brokers that are not alive. Replica list: %s, the first of them: %d", short(w.Replicas), id)}
		}
	}
	return Rejection{}
}

// short prints a list that may be huge.
func short(list []int32) string {
	if len(list) > 20 {
		return fmt.Sprintf("%v... (%d)", list[:20], len(list))
	}
	return fmt.Sprint(list)
}

// reassignAll applies the requests, and returns their results in order. A second request for
// a partition begins a new batch, because it is validated against the outcome of the first.
func (m *Machine) reassignAll(requests []Reassignment) []PartitionResult {
	outcomes := make([]PartitionResult, 0, len(requests))
	for len(requests) > 0 {
		distinct := distinctPrefix(requests)
		outcomes = append(outcomes, m.reassignDistinct(distinct)...)
		requests = requests[len(distinct):]
	}
	return outcomes
}

// distinctPrefix returns the requests before the first that repeats a partition.
func distinctPrefix(requests []Reassignment) []Reassignment {
	seen := map[wire.TopicPartition]bool{}
	for i, w := range requests {
		if seen[w.TopicPartition] {
			return requests[:i]
		}
		seen[w.TopicPartition] = true
	}
	return requests
}

func (m *Machine) reassignDistinct(requests []Reassignment) []PartitionResult {
	outcomes := make([]PartitionResult, len(requests))
	var moves []*move
	var positions []int // of each move in outcomes
	for i, w := range requests {
		outcomes[i] = PartitionResult{w.TopicPartition, m.validateReassignment(w)}
		if outcomes[i].Code == wire.None {
			p := m.partition(w.TopicPartition)
			moves = append(moves, &move{p: p, to: p.reassignTo(w.target(p))})
			positions = append(positions, i)
		}
	}
	m.reassign(moves)
	for i, v := range moves {
		if v.tooLarge {
			outcomes[positions[i]].Rejection = tooLarge(wire.InvalidReplicaAssignment, v.p.topic.name)
		} else if !v.ok {
			outcomes[positions[i]].Rejection = Rejection{wire.UnknownServerError, "The topic's znode could not be written."}
		}
	}
	return outcomes
}

func (m *Machine) reassignCall(call uint64, requests []Reassignment) {
	outcomes := m.reassignAll(requests)
	m.reply(call, outcomes)
	m.trimReassignNode() // the call may have superseded some of its entries
}

// reassignNode handles /admin/reassign_partitions.
func (m *Machine) reassignNode() {
	m.refreshTopics() // the request may name a new topic
	node := m.readAdminRequest(znode.ReassignPartitions)
	m.hasReassignNode = node.Err == jute.OK
	if !m.hasReassignNode {
		return
	}
	list, err := znode.DecodeReassignments(node.Data)
	if err != nil {
		m.warn("deleting a malformed znode", "path", znode.ReassignPartitions, "err", err)
		m.writeOne(deleteOp(znode.ReassignPartitions))
		return
	}
	outcomes := m.reassignAll(m.newReassignments(list))
	rejected := filter(outcomes, func(a PartitionResult) bool { return a.Code != wire.None })
	if len(rejected) > 0 {
		m.warn("reassignments rejected", "path", znode.ReassignPartitions, "rejected", len(rejected), "requested", len(list),
			"example", rejected[0].TopicPartition.String(), "reason", rejected[0].Message)
	}
	m.trimReassignNode()
}

// newReassignments keeps the last entry for each partition, except those already in
// progress.
func (m *Machine) newReassignments(list []znode.Reassignment) []Reassignment {
	last := map[wire.TopicPartition]int{}
	for i, w := range list {
		last[w.TopicPartition] = i
	}
	var requests []Reassignment
	for i, w := range list {
		if last[w.TopicPartition] != i {
			continue
		}
		if p := m.partition(w.TopicPartition); p != nil && m.reassigningTo(p, w.Replicas) {
			continue
		}
		if w.Replicas == nil {
			w.Replicas = []int32{}
		}
		requests = append(requests, Reassignment{TopicPartition: w.TopicPartition, Replicas: w.Replicas})
	}
	return requests
}

// reassigningTo reports whether a reassignment to target is in progress.
func (m *Machine) reassigningTo(p *partition, target []int32) bool {
	_, moving := m.reassigning[p]
	return moving && slices.Equal(p.target(), target)
}

// trimReassignNode removes the entries that are not in progress from
// /admin/reassign_partitions, and deletes the znode when none is left.
func (m *Machine) trimReassignNode() {
	if !m.hasReassignNode {
		return
	}
	node := m.readOne(Read{Kind: ReadData, Path: znode.ReassignPartitions})
	if node.Err != jute.OK {
		m.hasReassignNode = false
		return
	}
	list, err := znode.DecodeReassignments(node.Data)
	keep := filter(list, func(w znode.Reassignment) bool {
		p := m.partition(w.TopicPartition)
		return p != nil && m.reassigningTo(p, w.Replicas)
	})
	// If the znode was modified meanwhile, the write fails and its watch triggers another attempt.
	switch {
	case len(keep) == 0:
		deleted := m.writeOne(Op{Kind: OpDelete, Path: znode.ReassignPartitions, Version: node.Stat.Version})
		m.hasReassignNode = deleted.Err != jute.OK
	case err != nil || len(keep) < len(list):
		m.writeOne(Op{Kind: OpSet, Path: znode.ReassignPartitions, Data: znode.EncodeReassignments(keep), Version: node.Stat.Version})
	}
}

func (m *Machine) listReassignments(wanted []wire.TopicPartition) []Ongoing {
	list := []Ongoing{}
	for _, p := range inOrder(m.reassigning) {
		if p.moving() && (wanted == nil || slices.Contains(wanted, p.tp())) {
			list = append(list, Ongoing{p.tp(), p.replicas, p.adding, p.removing})
		}
	}
	return list
}
