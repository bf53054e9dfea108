package core

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file elects a leader when no member of the ISR is known to be complete.
// A broker that may have lost records marks its replica unverified in the state
// znode before it registers (package membership). The replicas of a leaderless
// partition report their log ends in LeaderAndIsr responses. Reports are kept in
// memory only: a new controller requests them again.

type reportStatus int8

const (
	reportPending     reportStatus = iota
	reportFailed                   // the replica responded with an error
	reportUnsupported              // Kafka
	reportReceived
)

// report is valid for one registration of its broker and one leader epoch.
type report struct {
	wire.LogEnd
	covered     []wire.Cover
	fences      []wire.FetchFence // the replicas to which this one has stopped sending records
	committed   wire.Committed
	status      reportStatus
	brokerEpoch int64
	leaderEpoch int32
}

// completeISR returns the members of the ISR that hold all acknowledged records.
func (p *partition) completeISR() []int32 { return without(p.lead.ISR, p.lead.Unverified) }

// recovering reports whether the partition has been leaderless since a replica
// came back unverified.
func (p *partition) recovering() bool {
	return p.lead.Leader == znode.NoLeader && len(p.lead.Unverified) > 0
}

// wantsReport reports whether LeaderAndIsr asks a replica for its log end.
func (p *partition) wantsReport(id int32) bool {
	return p.lead.Leader == znode.NoLeader && !slices.Contains(p.completeISR(), id)
}

func (m *Machine) reportOf(p *partition, id int32) report {
	if r := p.reports[id]; m.online(id, p) && r.brokerEpoch == m.brokers[id].epoch && r.leaderEpoch == p.lead.LeaderEpoch {
		return r
	}
	return report{}
}

// withStatus returns the replicas whose report has a status.
func (m *Machine) withStatus(p *partition, status reportStatus) []int32 {
	return filter(p.replicas, func(id int32) bool { return m.reportOf(p, id).status == status })
}

// unreported returns the replicas whose reports an election waits for. It omits those
// on dead brokers that provably hold no more acknowledged records than a reported log,
// and those that have never fetched.
func (m *Machine) unreported(p *partition) []int32 {
	reported := m.withStatus(p, reportReceived)
	return filter(without(without(p.replicas, reported), m.absent(p)), func(id int32) bool {
		covers := func(by int32) bool {
			return slices.ContainsFunc(p.reports[by].covered, func(c wire.Cover) bool { return c.Broker == id && m.boundHolds(p, by, c.LeaderEpoch) })
		}
		return m.brokers[id] != nil || !slices.ContainsFunc(reported, covers) && !m.coveredByFences(p, id)
	})
}

// boundHolds reports whether the log that a replica had as the leader of an epoch still bounds
// an absent replica's committed records. It does not if that epoch, or the end of the present
// log, is superseded: a later leader may have committed records that the log never had. A
// reported log must then hold those.
func (m *Machine) boundHolds(p *partition, by, epoch int32) bool {
	if !p.lineage.Supersedes(epoch) && !p.lineage.Supersedes(p.reports[by].Epoch) {
		return true
	}
	return slices.ContainsFunc(m.withStatus(p, reportReceived), func(id int32) bool { return !p.lineage.Lacks(p.reports[id].LogEnd, epoch+1) })
}

// coveredByFences reports whether a reported log reaches as far as a leader's did when a
// replica was last sent any record: all other replicas have fenced its fetches since.
func (m *Machine) coveredByFences(p *partition, id int32) bool {
	fencedSince := int32(-1) // the leader epoch from which no replica has sent it records
	covered := int32(-1)     // the latest such epoch whose leader still has its log of that time
	others := without(p.replicas, []int32{id})
	for _, other := range without(others, m.absent(p)) {
		fences := m.reportOf(p, other).fences
		i := slices.IndexFunc(fences, func(f wire.FetchFence) bool { return f.Broker == id })
		if i < 0 {
			return false // it may have fetched from this one
		}
		fence := fences[i]
		fencedSince = max(fencedSince, fence.LeaderEpoch)
		if fence.Covered && m.boundHolds(p, other, fence.LeaderEpoch) {
			covered = max(covered, fence.LeaderEpoch)
		}
	}
	return covered >= 0 && covered == fencedSince
}

// requestedReports returns the partitions for which a request asked for a report
// that is still of use.
func (m *Machine) requestedReports(req *kmsg.LeaderAndISRRequest) map[*partition]bool {
	requested := map[*partition]bool{}
	for _, t := range req.TopicStates {
		for i := range t.PartitionStates {
			s := &t.PartitionStates[i]
			if !wire.HasTag(&s.UnknownTags, wire.ExtensionTag) {
				continue
			}
			p := m.partition(wire.TopicPartition{Topic: t.Topic, Partition: s.Partition})
			if p != nil && p.topic.id == t.TopicID && p.lead.LeaderEpoch == s.LeaderEpoch {
				requested[p] = true
			}
		}
	}
	return requested
}

func logEndIn(resp *kmsg.LeaderAndISRResponseTopicPartition) (end wire.LogEnd, ok bool) {
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == wire.ExtensionTag {
			end, ok = wire.DecodeLogEnd(value)
		}
	})
	return end, ok
}

func (m *Machine) takeReport(p *partition, b *broker, resp *kmsg.LeaderAndISRResponseTopicPartition) {
	r := report{status: reportFailed, brokerEpoch: b.epoch, leaderEpoch: p.lead.LeaderEpoch}
	if end, ok := logEndIn(resp); ok {
		if end.Epoch > p.lead.LeaderEpoch { // no such epoch has begun, so it is corrupt
			end.Epoch = -1
			end.Epochs = nil
		}
		r.LogEnd = end
		r.status = reportReceived
		resp.UnknownTags.Each(func(tag uint32, value []byte) {
			switch tag {
			case wire.CoveredTag:
				r.covered = wire.DecodeCovered(value)
			case wire.FetchFenceTag:
				r.fences = wire.DecodeFetchFences(value)
			case wire.CommittedTag:
				r.committed = wire.DecodeCommitted(value)
			}
		})
	} else if code := wire.Code(resp.ErrorCode); code == wire.None || code == wire.StaleControllerEpoch {
		r.status = reportUnsupported
	}
	if p.reports == nil {
		p.reports = map[int32]report{}
	}
	p.reports[b.id] = r
}

// fenceUnverified raises the leader epochs of the partitions that brokers with
// unverified logs follow from outside the ISR. A leader may have seen such a
// replica catch up before it lost records, and AlterPartition requests carry no
// broker epochs in ZooKeeper mode (KIP-903). It returns the partitions that were
// written, whose replicas must be told.
func (m *Machine) fenceUnverified(ids []int32) (raised []*partition) {
	unverified := filter(ids, func(id int32) bool { return m.brokers[id].info.Unverified })
	replicas := filter(m.replicasOn(unverified), func(r replica) bool { return r.state == partitionOnline && !m.doomed(r.topic) })

	// An unverified broker that waited in vain to be removed from an ISR has removed itself.
	stale := map[*partition]struct{}{}
	for _, r := range replicas {
		if slices.Contains(r.lead.ISR, r.broker) {
			stale[r.partition] = struct{}{}
		}
	}
	m.readStates(inOrder(stale))

	outside := map[*partition]struct{}{}
	for _, r := range replicas {
		if !slices.Contains(r.lead.ISR, r.broker) {
			outside[r.partition] = struct{}{}
		}
	}
	return m.raiseEpochs(inOrder(outside))
}

// leadershipDeclined restores the mark of a replica that has lost its log, after
// another controller erased it.
func (m *Machine) leadershipDeclined(id int32, parts []*partition) {
	mark := func(p *partition) (znode.PartitionState, string) {
		s := p.lead
		if s.Leader != id {
			return s, ""
		}
		s, _ = withoutReplicas(s, []int32{id})
		s.Unverified = []int32{id}
		s.Lossless = nil
		s.Fsynced = nil
		return s, "the leader has lost its log"
	}
	marked := m.updateStates(parts, mark)
	for _, p := range marked {
		m.marked[p] = struct{}{}
	}
}

// announceMarked sends the states that were marked to their replicas, which also
// requests their reports.
func (m *Machine) announceMarked() {
	parts := filter(inOrder(m.marked), func(p *partition) bool { return len(p.lead.Unverified) > 0 && !m.doomed(p.topic) })
	clear(m.marked)
	m.addLeaderAndISRForOnline(parts...)
	m.flush()
	m.electRecovering(parts)
}

func (m *Machine) electRecovering(parts []*partition) {
	parts = filter(parts, func(p *partition) bool { return p.recovering() && !m.doomed(p.topic) })
	m.partitionsOffline(parts)
	m.electLeaderless(parts)
}

// chooseRecovered chooses the leader of a partition whose last in-sync replica
// is unverified. It returns the cause, or NoLeader and the obstacle.
func (m *Machine) chooseRecovered(p *partition) (leader int32, why string) {
	if len(m.unreported(p)) == 0 {
		return m.mostComplete(p), "most complete log of all replicas"
	}
	last := p.lead.ISR[0]
	foreign := m.withStatus(p, reportUnsupported)
	switch r := m.reportOf(p, last); {
	case len(foreign) > 0 && r.Lost:
		return znode.NoLeader, fmt.Sprintf("replica %d, the last one in sync, has lost records, and replicas %v run Kafka, which cannot report their logs", last, foreign)
	case len(foreign) > 0 && (r.status == reportReceived || r.status == reportUnsupported):
		return last, "last in-sync replica; logs cannot be compared in a mixed cluster"
	}
	return znode.NoLeader, fmt.Sprintf("replica %d, the last one in sync, may have lost records", last)
}

// mostComplete returns the live replica with the latest epoch and the longest log, as
// far as the reports show, not counting superseded epochs. Ties go to a replica that knows
// that it lost nothing, and then by the order of the assignment. A replica without a report
// beats only logs that are lost or empty.
func (m *Machine) mostComplete(p *partition) int32 {
	reported := m.withStatus(p, reportReceived)
	unknown := without(m.onlineReplicas(p), slices.Concat(reported, m.withStatus(p, reportFailed), m.absent(p)))
	if len(unknown) > 0 {
		reported = filter(reported, func(id int32) bool { return !p.reports[id].Lost && p.reports[id].Offset > 0 })
	}
	if len(reported) == 0 {
		return slices.Concat(without(unknown, p.lead.Unverified), unknown, m.onlineReplicas(p))[0]
	}
	others := without(reported, p.lead.Lossless)
	reported = slices.Concat(without(reported, others), others)
	best := reported[0]
	for _, id := range reported[1:] {
		if p.lineage.Behind(p.credibleEnd(best, reported), p.credibleEnd(id, reported)) {
			best = id
		}
	}
	return best
}

// containsFsyncedLog reports whether a replica has the whole log of one that has fsynced every committed record.
func (m *Machine) containsFsyncedLog(p *partition, id int32) bool {
	own := m.reportOf(p, id)
	return own.status == reportReceived && slices.ContainsFunc(p.lead.Fsynced, func(fsynced int32) bool {
		other := m.reportOf(p, fsynced)
		return other.status == reportReceived && own.Contains(other.LogEnd)
	})
}

// credibleEnd returns a reported log end. It omits a last batch whose epoch is doubted, if another
// replica has committed records of an earlier epoch in its place: that epoch is then corrupt.
func (p *partition) credibleEnd(id int32, reported []int32) wire.LogEnd {
	r := p.reports[id]
	n := len(r.Epochs) - 1
	if !r.committed.DoubtsEpoch || n < 0 || !slices.ContainsFunc(reported, func(other int32) bool {
		o := p.reports[other]
		return o.Epoch >= 0 && o.Epoch < r.Epoch && min(o.committed.HighWatermark, o.Offset) > r.Epochs[n].Offset
	}) {
		return r.LogEnd
	}
	end := wire.LogEnd{Epoch: -1, Offset: r.Epochs[n].Offset, Lost: r.Lost, Epochs: r.Epochs[:n]}
	if n > 0 {
		end.Epoch = r.Epochs[n-1].Epoch
	}
	return end
}

// readLineages reads the lineages that can affect an election. A partition with reports has no
// leader, so its lineage cannot change.
func (m *Machine) readLineages(parts []*partition) {
	parts = filter(parts, func(p *partition) bool {
		if len(p.reports) == 0 || len(m.liveISR(p)) > 0 {
			return false
		}
		reported := m.withStatus(p, reportReceived)
		return slices.ContainsFunc(reported, func(id int32) bool {
			r := p.reports[id]
			return r.Epoch != p.reports[reported[0]].Epoch || len(r.covered)+len(r.fences) > 0
		})
	})

	reads := make([]Read, len(parts))
	for i, p := range parts {
		reads[i] = Read{Kind: ReadData, Path: znode.PartitionPath(p.topic.name, p.id)}
	}

	results := m.read(reads)
	for i, r := range results {
		p := parts[i]
		l, err := znode.DecodeLineage(r.Data, p.topic.id)
		if r.Err != jute.OK {
			err = r.Err
		} else if l.LeaderEpoch > p.lead.LeaderEpoch {
			err = fmt.Errorf("leader epoch %d has not begun", l.LeaderEpoch)
			l = wire.Lineage{}
		}
		p.lineage = l
		if err != nil {
			m.warn("ignoring an unusable lineage", "path", reads[i].Path, "err", err)
		}
	}
}

// whyRecovering explains the wait and how to end it.
func (m *Machine) whyRecovering(p *partition) string {
	var why strings.Builder
	fmt.Fprintf(&why, "Partition %d has no leader: %s", p.id, p.offlineReason)
	if unreported := m.unreported(p); len(unreported) > 0 {
		fmt.Fprintf(&why, ". Replicas %v have not reported their logs", unreported)
	}
	for _, id := range m.withStatus(p, reportReceived) {
		fmt.Fprintf(&why, "; replica %d ends at offset %d", id, p.reports[id].Offset)
		if epoch := p.reports[id].Epoch; epoch >= 0 {
			fmt.Fprintf(&why, " in leader epoch %d", epoch)
		}
	}
	if down := without(m.unreported(p), m.onlineReplicas(p)); len(down) > 0 {
		fmt.Fprintf(&why, ". Start brokers %v, or repair their log directories", down)
	}
	return why.String() + fmt.Sprintf(". To elect a live replica now, at the risk of losing records: "+
		"barnabas leader-election --bootstrap-server HOST:PORT --election-type unclean --topic %s --partition %d", p.topic.name, p.id)
}
