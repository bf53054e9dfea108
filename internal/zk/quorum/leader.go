package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

const (
	// stallTicks is for how long a leader's disk may hold up committed entries.
	stallTicks = 20
	// learnerTimeout is when a silent learner is removed. It is admitted again if it returns.
	learnerTimeout = 5 * time.Minute
	// promotionLag is how many entries a learner may lack when it is promoted.
	promotionLag = 64
	maxMembers   = 256
)

// Errors of requests that can be retried.
var (
	errNotLeader = errors.New("the node is not the leader")
	errPending   = errors.New("the change is not committed yet")
)

// leadership is a member's state as the leader of one term.
type leadership struct {
	resigned      bool // the node is closing; kept across terms
	since         time.Time
	epochProposed bool
	serving       bool // the replica leads
	changing      bool // a configuration change is not applied yet
	stalled       int  // ticks for which the applied index has been stalledAt
	stalledAt     uint64
	joint         int // ticks in a joint configuration
	caughtUp      map[uint64]time.Time
}

// propose proposes whatever the leader has to do next.
func (m *member) propose() {
	if m.status.LeadTransferee != raft.None { // Raft would drop it
		return
	}
	if !m.mayServe(m.roster) {
		m.reconcile()
		return
	}
	if !m.epochProposed {
		m.epochProposed = m.raft.Propose(binary.BigEndian.AppendUint64([]byte{entryEpoch}, randomID())) == nil // invariant 4
	}
	if m.checkPause(); !m.serving {
		return
	}
	if batch := m.n.replica.TakeBatch(); batch != nil && m.raft.Propose(append([]byte{entryBatch}, batch...)) != nil {
		m.stopServing()
	}
}

// mayServe reports whether a quorum with the roster r may serve clients. A recovered one
// needs a majority of the voters that this node lists (invariant 12).
func (m *member) mayServe(r roster) bool {
	if r.Formed || len(r.Supersedes) == 0 {
		return r.Formed
	}
	o, joined := m.n.o, 0
	for _, s := range r.Members {
		listed := len(o.Bootstrap) > 0 || slices.ContainsFunc(o.Voters, func(v Voter) bool { return v.ID == s.NodeID })
		if s.Voter && listed {
			joined++
		}
	}
	return 2*joined > len(o.Voters)+len(o.Bootstrap)
}

// recovering reports whether this member leads a recovered quorum that may not serve yet.
func (m *member) recovering() bool {
	return m.status.Lead == m.id && len(m.roster.Supersedes) > 0 && !m.mayServe(m.roster)
}

// stopServing discards the prepared writes. A leader serves again in a new epoch.
func (m *member) stopServing() {
	m.n.replica.Follow()
	m.serving, m.epochProposed = false, false
	m.n.setRoute(m.n.o.NodeID, false)
}

// checkPause restarts the session timers of a leader that was frozen and has kept its
// term, before it proposes to expire the sessions that it could not hear (invariant 5).
func (m *member) checkPause() {
	if m.serving && time.Since(m.ticked) > leaderTimeout {
		m.stopServing()
	}
}

func (m *member) leaderTick() {
	if m.caughtUp == nil {
		m.caughtUp = map[uint64]time.Time{}
	}
	m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.Match >= m.status.GetCommit() && id != m.id {
			m.caughtUp[id] = m.heard[id]
		}
	})
	// Committed entries wait only for this node's fsync, so a majority is faster than it.
	if m.stalled++; m.applied.Index != m.stalledAt || m.applied.Index >= m.status.GetCommit() {
		m.stalled, m.stalledAt = 0, m.applied.Index
	}
	if m.stalled >= stallTicks && m.transfer() {
		m.n.log.Warn("quorum log is stalled; transferring leadership", "dir", m.n.o.Dir)
		m.stalled = 0
	}
	if m.joint++; len(m.conf.Outgoing) == 0 {
		m.joint = 0
	}
	if m.joint > electionTicks { // Raft drops its own proposal to leave during a transfer
		m.joint = 0
		_ = m.raft.ProposeConfChange(&pb.ConfChangeV2{})
	}
	m.reconcile()
}

// active reports whether a directory is connected and has responded lately.
func (m *member) active(dir uint64) bool {
	in := m.inbound[m.nodeOf[dir]]
	return dir == m.id || in != nil && in.from.Dir == dir && time.Since(m.heard[dir]) < electionTicks*tickInterval
}

// transfer starts to hand leadership to the active voter with the longest log, and
// reports whether there is one.
func (m *member) transfer() bool {
	var best, match uint64
	m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if s, _ := m.roster.entry(id); id != m.id && s.Voter && m.active(id) && pr.Match > match {
			best, match = id, pr.Match
		}
	})
	if best != 0 {
		m.raft.TransferLeader(best)
	}
	return best != 0
}

// resign returns errPending until leadership has moved, if it can.
func (m *member) resign() error {
	if m.status.Lead == m.id {
		m.resigned = true
		if m.transfer() {
			return errPending
		}
	}
	if m.resigned && m.status.Lead == raft.None && len(m.inbound) > 0 { // the successor may need this vote
		return errPending
	}
	return nil
}

// mayChange reports whether Raft accepts a configuration change now.
func (m *member) mayChange() bool {
	return m.status.Lead == m.id && m.applied.Term == m.status.GetTerm() && !m.changing && len(m.conf.Outgoing) == 0
}

// change proposes c if no other change is in progress. It returns errPending either way.
func (m *member) change(c change, what string, node int32) error {
	if !m.mayChange() {
		return errPending
	}
	c.next.Formed = m.mayServe(c.next)
	cc := &pb.ConfChangeV2{Context: encodeJSON(c.next)}
	add := func(kind pb.ConfChangeType, dir uint64) {
		if dir != 0 {
			cc.Changes = append(cc.Changes, &pb.ConfChangeSingle{Type: kind.Enum(), NodeId: &dir})
		}
	}
	add(pb.ConfChangeAddLearnerNode, c.learner)
	add(pb.ConfChangeAddNode, c.promote)
	add(pb.ConfChangeRemoveNode, c.remove)
	if len(cc.Changes) == 0 { // only the roster changes
		add(pb.ConfChangeUpdateNode, m.id)
	}
	if m.changing = m.raft.ProposeConfChange(cc) == nil; m.changing {
		m.n.log.Info("changing the quorum", "change", what, "node", node)
	}
	return errPending
}

// promotable reports whether a learner is in contact and has caught up. That it is
// connected also means that its node's earlier directory is not.
func (m *member) promotable(s rosterEntry) (ok bool) {
	m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == s.Dir {
			ok = pr.State == tracker.StateReplicate && pr.Match+promotionLag >= m.status.GetCommit()
		}
	})
	return ok && m.active(s.Dir) && !m.inbound[s.NodeID].from.Observer
}

// reconcile makes the changes that need no operator.
func (m *member) reconcile() {
	if !m.mayChange() {
		return
	}
	r := m.roster
	listed := m.n.self().Voters
	configurable := r.Sole || m.recovering() && !slices.Equal(r.Wanted, listed)
	if configurable && len(listed) > 1 && slices.Contains(listed, m.n.o.NodeID) {
		next := r
		next.Wanted, next.Sole = listed, false
		_ = m.change(change{next: next}, "expect the configured voters", m.n.o.NodeID)
	}
	for _, s := range r.Members {
		switch {
		case s.Voter:
		case slices.Contains(r.Wanted, s.NodeID) && m.promotable(s):
			_ = m.change(r.promote(s), "promote to voter", s.NodeID)
		case time.Since(m.since) > learnerTimeout && time.Since(m.heard[s.Dir]) > learnerTimeout:
			_ = m.change(r.drop(s), "remove silent learner", s.NodeID)
		}
	}
}

func (m *member) addVoter(v Voter) error {
	if _, ok := m.roster.entryOf(v.ID, true); ok {
		return nil
	}
	s, ok := m.roster.entryOf(v.ID, false)
	switch in := m.inbound[v.ID]; {
	case in != nil && in.from.Observer:
		return fmt.Errorf("%w: node %d is configured as an observer", ErrRejected, v.ID)
	case !ok:
		return fmt.Errorf("node %d has not joined as a learner; start it first", v.ID)
	case !m.promotable(s):
		return fmt.Errorf("node %d has not caught up with the leader", v.ID)
	case v.Addr != "":
		s.Addr = v.Addr
	}
	return m.change(m.roster.wanting(v.ID).promote(s), "add voter", v.ID)
}

func (m *member) removeVoter(id int32) error {
	c, err := m.roster.removeVoter(id, m.active)
	switch {
	case err != nil && time.Since(m.since) < electionTicks*tickInterval: // not every voter has responded yet
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", ErrRejected, err)
	case c.remove == m.id:
		m.transfer()
		return errPending
	}
	return m.change(c, "remove voter", id)
}

func (m *member) describeProgress(members []Member) {
	commit, now := m.status.GetCommit(), time.Now()
	m.raft.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		i := slices.IndexFunc(members, func(e Member) bool { return e.DirectoryID == id })
		if i < 0 {
			return
		}
		e := &members[i]
		e.Match, e.Lag, e.LastContact, e.LastCaughtUp = pr.Match, commit-min(commit, pr.Match), m.heard[id], m.caughtUp[id]
		if id == m.id {
			e.LastContact = now
		}
		if e.Lag == 0 {
			e.LastCaughtUp = e.LastContact
		}
	})
}
