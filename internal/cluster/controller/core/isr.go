package core

import (
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// isrNotified handles the notifications of leaders that write states themselves
// (inter-broker protocol below 2.7-IV2): it rereads those states, updates all brokers,
// and deletes the notifications.
func (m *Machine) isrNotified() {
	notes, drop := m.readNotifications(znode.ISRChanges)
	if len(notes) == 0 {
		return // deleting the previous ones has fired the watch
	}

	epochsBefore := map[*partition]int32{}
	for _, note := range notes {
		if note.Err != jute.OK {
			continue
		}
		list, err := znode.DecodeISRChange(note.Data)
		if err != nil {
			m.warn("deleting a malformed notification", "path", znode.ISRChanges, "err", err)
		}
		for _, tp := range list {
			if p := m.partition(tp); p != nil {
				epochsBefore[p] = p.lead.LeaderEpoch
			}
		}
	}

	parts := inOrder(epochsBefore)
	m.readStates(parts)
	for _, p := range parts {
		// A broker raises the leader epoch to pass that of a tiered topic's catalog.
		raised := p.lead.LeaderEpoch > epochsBefore[p]
		if raised && !m.lowISR() && !p.topic.deletion {
			m.addLeaderAndISRForOnline(p)
		}
	}

	m.broadcastMetadata(parts...)
	m.flush()
	m.write(drop)
}

// readNotifications reads and watches the children of a notification znode. drop holds
// the writes that delete them.
func (m *Machine) readNotifications(parent string) (notes []ReadResult, drop []Unit) {
	list := m.readOne(Read{Kind: ReadChildren, Path: parent, Watch: true})
	var reads []Read
	for _, name := range slices.Sorted(slices.Values(list.Children)) {
		path := parent + "/" + name
		reads = append(reads, Read{Kind: ReadData, Path: path})
		drop = append(drop, Unit{deleteOp(path)})
	}
	return m.read(reads), drop
}

// logDirsFailed handles log directory failure notifications. Each such broker gets a
// LeaderAndIsr for all its replicas, and its response shows which are offline
// (KIP-112).
func (m *Machine) logDirsFailed() {
	notes, drop := m.readNotifications(znode.LogDirEvents)
	if len(notes) == 0 {
		return // deleting the previous ones has fired the watch
	}
	ids := map[int32]bool{}
	for _, note := range notes {
		if note.Err != jute.OK {
			continue
		}
		id, err := znode.DecodeLogDirEvent(note.Data)
		if err != nil {
			m.warn("deleting a malformed notification", "path", znode.LogDirEvents, "err", err)
			continue
		}
		if m.brokers[id] != nil {
			ids[id] = true
		}
	}
	m.write(drop)
	replicas := m.replicasOn(sortedKeys(ids))
	m.replicasOnline(filter(replicas, func(r replica) bool { return !r.topic.deletion }))
}

// alteration is one partition of an AlterPartition request.
type alteration struct {
	part     *partition
	want     znode.PartitionState
	version  int32
	code     wire.Code
	topic    int // index of the response's topic
	position int // and of the partition in it
}

// alterPartition handles a leader's request to change ISRs (KIP-497). It rejects the whole request
// unless that comes from the broker's current registration. Otherwise it checks each partition by
// itself, writes the accepted changes together, and responds with the states that result.
//
// A change is accepted only if it rests on the current leader epoch and state version, keeps the leader
// in the ISR, and names only assigned replicas that may be in an ISR (validateAlteration).
func (m *Machine) alterPartition(call uint64, req *kmsg.AlterPartitionRequest) {
	resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
	b := m.brokers[req.BrokerID]
	if b == nil || b.epoch != req.BrokerEpoch {
		resp.ErrorCode = int16(wire.StaleBrokerEpoch)
		m.reply(call, resp)
		return
	}

	var alterations []*alteration
	for i, t := range req.Topics {
		out := kmsg.NewAlterPartitionResponseTopic()
		out.Topic = t.Topic
		out.TopidID = t.TopicID

		top := m.topics[t.Topic]
		missing := wire.UnknownTopicOrPartition
		if req.Version >= 2 {
			top = m.byID[t.TopicID]
			missing = wire.UnknownTopicID
		}

		for j := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.NewAlterPartitionResponseTopicPartition())
			out.Partitions[j].Partition = t.Partitions[j].Partition
			a := &alteration{topic: i, position: j, code: missing}
			if top != nil {
				m.checkAlteration(a, top, req.Version, &t.Partitions[j])
			}
			alterations = append(alterations, a)
		}
		resp.Topics = append(resp.Topics, out)
	}

	changed := m.writeAlterations(alterations)

	// No error makes a leader that sends v0 withdraw its proposal of an ineligible replica.
	// Without a new leader epoch, acks=all would keep waiting for that replica.
	if req.Version == 0 {
		m.fenceIneligible(alterations)
	}

	for _, a := range alterations {
		m.fillAlteration(&resp.Topics[a.topic].Partitions[a.position], a)
	}
	if len(changed) > 0 {
		m.broadcastMetadata(changed...)
		m.flush()
	}

	// After a partition's NOT_CONTROLLER, a leader that sends v0 may never change that ISR again.
	if req.Version == 0 {
		promoteNotController(resp, alterations)
	}
	m.reply(call, resp)

	// A leader with an outdated replica list would have each later proposal rejected too.
	m.announceAssignments(staleAssignments(alterations))
}

// staleAssignments returns the partitions whose leader proposed a broker that is no replica.
// A controller that fails while it cancels a reassignment can leave the leader with the old
// list, and the dropped replica fetching. Each proposal would then name it and be rejected, so
// that no other follower could join either.
func staleAssignments(alterations []*alteration) (stale []*partition) {
	seen := map[*partition]bool{}
	for _, a := range alterations {
		if a.code == wire.InvalidRequest && !subset(a.want.ISR, a.part.replicas) && !seen[a.part] {
			seen[a.part] = true
			stale = append(stale, a.part)
		}
	}
	return stale
}

// fenceIneligible ends the v0 proposals that name an ineligible replica, with a new leader epoch.
//
// Kafka 2.7 to 3.1, which send v0, have no error that withdraws a proposal. They repeat it or stop
// changing that ISR, and meanwhile acks=all waits for the proposed replica. Only a new leader epoch
// resets them. It is written before the response, because a later controller would not know to.
func (m *Machine) fenceIneligible(alterations []*alteration) {
	fenced := map[*partition]struct{}{}
	for _, a := range alterations {
		if a.code == wire.OperationNotAttempted {
			a.code = wire.FencedLeaderEpoch
			fenced[a.part] = struct{}{}
		}
	}
	m.announceAssignments(inOrder(fenced))
}

// promoteNotController turns a partition's NOT_CONTROLLER into a top-level error. After the former,
// a leader that sends v0 may never change that ISR again. After the latter it resends everything to
// the next controller, which confirms the changes that were already applied.
func promoteNotController(resp *kmsg.AlterPartitionResponse, alterations []*alteration) {
	if slices.ContainsFunc(alterations, func(a *alteration) bool { return a.code == wire.NotController }) {
		resp.ErrorCode = int16(wire.NotController)
		resp.Topics = nil
	}
}

// alterNeeded is the code of an alteration that passed the checks and is to be
// written.
const alterNeeded wire.Code = -100

func (m *Machine) checkAlteration(a *alteration, t *topic, version int16, r *kmsg.AlterPartitionRequestTopicPartition) {
	p := t.partitions[r.Partition]
	if p == nil || !p.led || t.started {
		a.code = wire.UnknownTopicOrPartition
		return
	}
	a.part = p
	a.version = r.PartitionEpoch
	a.want = p.lead
	a.want.Unverified = nil
	a.want.Lossless = nil
	a.want.Fsynced = nil
	a.want.TransactionsEnd = nil
	a.want.ISR = slices.Clone(r.NewISR)
	if version >= 3 {
		a.want.ISR = make([]int32, len(r.NewEpochISR))
		for i, e := range r.NewEpochISR {
			a.want.ISR[i] = e.BrokerID
		}
	}
	if version >= 1 {
		a.want.RecoveryState = r.LeaderRecoveryState
	}
	a.want = m.withEligible(p, a.want, leaderMinISR(&r.UnknownTags))
	a.want = m.withAbsent(p, a.want)
	a.code = m.validateAlteration(p, a, version, r)
}

func (m *Machine) validateAlteration(p *partition, a *alteration, version int16, r *kmsg.AlterPartitionRequestTopicPartition) wire.Code {
	sameISR := sameSet(a.want.ISR, p.lead.ISR) && a.want.RecoveryState == p.lead.RecoveryState
	switch {
	case r.PartitionEpoch > p.version || r.LeaderEpoch > p.lead.LeaderEpoch:
		return wire.NotController // the leader has this state from a later controller
	case r.LeaderEpoch < p.lead.LeaderEpoch:
		return wire.FencedLeaderEpoch
	case sameISR && sameSet(a.want.Eligible, m.eligibility.Eligible(p.lead, m.epoch)):
		return wire.None
	case r.PartitionEpoch < p.version:
		return wire.InvalidUpdateVersion
	case a.want.RecoveryState == znode.Recovering && (len(a.want.ISR) > 1 || p.lead.RecoveryState == znode.Recovered),
		!validReplicas(a.want.ISR), !subset(a.want.ISR, p.replicas), !slices.Contains(a.want.ISR, p.lead.Leader):
		return wire.InvalidRequest
	}

	for i, id := range a.want.ISR {
		brokerEpoch := int64(-1)
		if version >= 3 {
			brokerEpoch = r.NewEpochISR[i].BrokerEpoch
		}
		// A leader that is shutting down hears of no new epoch, so fenceIneligible could not reset it.
		// The follower that it adds can then take over.
		if version == 0 && id == p.lead.Leader {
			continue
		}
		if !m.mayBeInISR(p, id, brokerEpoch) {
			if version >= 2 {
				return wire.IneligibleReplica
			}
			return wire.OperationNotAttempted
		}
	}
	return alterNeeded
}

// mayBeInISR reports whether a leader may propose a replica. brokerEpoch is -1 if it is unknown.
func (m *Machine) mayBeInISR(p *partition, id int32, brokerEpoch int64) bool {
	b := m.brokers[id]
	if b == nil || b.shuttingDown {
		return false
	}
	if brokerEpoch != -1 && brokerEpoch != b.epoch {
		return false // it has restarted since it caught up, and may have lost records (KIP-903)
	}
	// A suspect may not join. One that is a member is left to demoteSuspects.
	return slices.Contains(p.lead.ISR, id) || !m.excluded(id, p, p.lead.Leader)
}

// writeAlterations writes the accepted changes, each conditional on the version that
// the leader knows. It never retries: a leader with a stale version must get the
// error. It replaces each alterNeeded with the code for the response, and returns the
// partitions that have changed.
func (m *Machine) writeAlterations(list []*alteration) (changed []*partition) {
	var units []Unit
	var needed []*alteration
	for _, a := range list {
		if a.code == alterNeeded {
			a.want.ControllerEpoch = m.epoch
			needed = append(needed, a)
			units = append(units, Unit{{Kind: OpSet, Path: znode.StatePath(a.part.topic.name, a.part.id), Data: a.want.Encode(), Version: a.version}})
		}
	}
	results := m.write(units)

	var stale []*partition
	for i, r := range results {
		a := needed[i]
		switch {
		case r.Err == jute.OK:
			cause := "a follower caught up"
			if !subset(a.part.lead.ISR, a.want.ISR) {
				cause = "a follower lagged for replica.lag.time.max.ms"
			}
			m.logChange(a.part, a.want, cause)
			m.setState(a.part, a.want, r.Version)
			a.code = wire.None
			changed = append(changed, a.part)
		case r.Err == jute.ErrBadVersion:
			a.code = wire.InvalidUpdateVersion
			stale = append(stale, a.part)
		default:
			a.code = wire.UnknownServerError
		}
	}

	// After a conflict, memory is behind the znode. A write whose response was lost is resent and
	// conflicts with itself, so a znode that already has the wanted state counts as a success.
	m.readStates(stale)
	for _, a := range needed {
		if a.code == wire.InvalidUpdateVersion && sameState(a.part.lead, a.want) {
			a.code = wire.None
			changed = append(changed, a.part)
		}
	}
	return changed
}

func (m *Machine) fillAlteration(out *kmsg.AlterPartitionResponseTopicPartition, a *alteration) {
	out.ErrorCode = int16(a.code)
	if a.code == wire.None {
		lead := a.part.lead
		out.LeaderID = lead.Leader
		out.LeaderEpoch = lead.LeaderEpoch
		out.ISR = lead.ISR
		out.LeaderRecoveryState = lead.RecoveryState
		out.PartitionEpoch = a.part.version
		wire.SetInt32s(&out.UnknownTags, wire.EligibleTag, m.eligibility.Eligible(lead, m.epoch)...)
	}
}
