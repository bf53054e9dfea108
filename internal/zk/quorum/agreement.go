package quorum

import (
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// Members exchange checkpoints on their links, and two that differ exchange no Raft message
// (invariant 8). So a member that differs from the majority gets no vote and has no leader,
// and such a leader loses its quorum and steps down.

// reportTicks is the interval between reports while nothing happens.
const reportTicks = 10

// errDiverged ends a member, whose directory is then set aside.
var errDiverged = errors.New("the znodes differ from those of a majority")

// report is the first frame of a link, and is repeated.
type report struct {
	State checkpoint
	// Differs is the recipient's directory id if the sender has found that their states differ.
	Differs uint64 `json:",omitempty"`
	// Outvoted is the recipient's directory id if they differ, the sender leads, and a majority
	// has been found equal to it since.
	Outvoted uint64 `json:",omitempty"`
}

// agreement is what a member knows about the state at the other end of an inbound link.
// The member owns it.
type agreement struct {
	latest  *report
	equalAt position // of the last checkpoint that was found equal
	differs bool     // as this member has found
	split   bool     // as either has found
	splitAt uint64   // this member's applied index at that time
}

// agrees reports whether Raft messages may be exchanged with the link's sender.
func (in *inbound) agrees() bool { return !in.split && (in.latest != nil || !in.from.speaks(2)) }

// reportFor returns the next report to a node.
func (m *member) reportFor(node int32) *report {
	r := &report{State: m.history.checkpoint(m.applied)}
	in := m.inbound[node]
	if in != nil && in.differs {
		r.Differs = in.from.Dir
	}
	if in != nil && in.split && m.serving && m.majorityEqualSince(in.splitAt) {
		r.Outvoted = in.from.Dir
	}
	return r
}

// majorityEqualSince reports whether most voters have been found equal to this leader in its
// term, at index or later.
func (m *member) majorityEqualSince(index uint64) bool {
	var voters, same int
	for _, s := range m.roster.Members {
		if !s.Voter {
			continue
		}
		voters++
		in := m.inbound[s.NodeID]
		connected := in != nil && in.from.Dir == s.Dir && in.agrees()
		if s.Dir == m.id || connected && in.equalAt.Index >= index && in.equalAt.Term == m.status.GetTerm() {
			same++
		}
	}
	return 2*same > voters
}

// reportTick compares the reports that were ahead of this member, and sends its own if due.
func (m *member) reportTick() {
	for _, in := range m.inbound {
		m.assess(in)
	}
	if m.reportIn--; m.reportIn > 0 {
		return
	}
	m.reportIn = reportTicks
	for node, l := range m.outbound {
		l.offer(frame{report: m.reportFor(node)})
	}
}

// reportSoon has the next tick send reports.
func (m *member) reportSoon() { m.reportIn = 0 }

func (m *member) receiveReport(in *inbound, r *report) {
	in.latest = r
	if m.assess(in); r.Outvoted == m.id {
		m.stop(fmt.Errorf("%w, which node %d leads, at index %d", errDiverged, in.from.NodeID, m.applied.Index))
	}
}

// checkEntries compares a leader's entries with the applied ones, before Raft acknowledges
// an index at which this member has another entry.
func (m *member) checkEntries(in *inbound, msg *pb.Message) {
	if msg.GetType() != pb.MsgApp || msg.GetTerm() < m.status.GetTerm() {
		return
	}
	conflicts := func(e *pb.Entry) bool { return contradict(position{e.GetIndex(), e.GetTerm()}, m.applied) }
	if contradict(position{msg.GetIndex(), msg.GetLogTerm()}, m.applied) || slices.ContainsFunc(msg.Entries, conflicts) {
		in.differs = true
		m.assess(in)
	}
}

// assess updates the agreement of a link from its latest report.
func (m *member) assess(in *inbound) {
	told := false
	if r := in.latest; r != nil {
		switch told = r.Differs == m.id; m.history.compare(m.applied, r.State) {
		case equal:
			in.equalAt = r.State.At
		case different:
			in.differs = true
		}
	}
	was := in.split
	if in.split = in.differs || told; was || !in.split {
		return
	}
	in.splitAt = m.applied.Index
	m.n.log.Error("this member's znodes differ from another's; whichever is in the minority will copy the leader's",
		"node", in.from.NodeID, "index", m.applied.Index)
	m.reportSoon()
	if m.status.Lead == in.from.Dir {
		_ = m.raft.ForgetLeader()
	}
}

// differing returns the connected nodes whose state differs from this member's.
func (m *member) differing() (ids []int32) {
	for node, in := range m.inbound {
		if in.split {
			ids = append(ids, node)
		}
	}
	slices.Sort(ids)
	return ids
}
