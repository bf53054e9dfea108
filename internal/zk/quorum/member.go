package quorum

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"barnabas/internal/zk/keeper"
)

const (
	tickInterval  = 100 * time.Millisecond
	electionTicks = 10
	// leaderTimeout is when a member that cannot campaign gives up on a silent leader.
	leaderTimeout = 2 * electionTicks * tickInterval
	// stagger separates the campaigns of voters that have lost their leader together.
	stagger = 25 * time.Millisecond
)

// The first byte of a normal entry. An entry without data is Raft's own.
const (
	entryBatch = 1 // a batch of the keeper
	entryEpoch = 2 // the next zxid epoch begins; a random uint64 may follow
)

// Reasons for which a member ends although its disk works.
var (
	errFetched    = errors.New("a snapshot has been fetched")
	errRolledBack = errors.New("the log lacks entries that this member has acknowledged")
)

// member runs Raft on one quorum directory. The goroutine that calls run owns every field
// but the channels; other goroutines use call.
type member struct {
	n      *Node
	id     uint64
	secret string // a hash
	raft   *raft.RawNode
	ctx    context.Context // its cause is why the member ends
	stop   context.CancelCauseFunc
	wg     sync.WaitGroup
	inbox  chan delivery
	calls  chan func()

	roster  roster
	conf    confState
	applied position
	last    uint64 // index of the last entry, stored or not
	status  raft.BasicStatus
	history history

	nodeOf   map[uint64]int32     // of every directory that was seen
	heard    map[uint64]time.Time // last Raft message
	outbound map[int32]*link
	inbound  map[int32]*inbound
	hurry    *time.Timer // for a campaign ahead of the election timeout
	hurryIn  uint64      // the term in which it was set
	ticks    tickSchedule
	ticked   time.Time
	reportIn int       // ticks until the next reports
	reported time.Time // last warning about the digest
	compared []int32   // the voters with which the configured list was last compared

	disk
	leadership
}

// runMember runs Raft until the node stops or the directory must be read again.
func (n *Node) runMember(c *contents) error {
	if c.snapshot.Roster.Sole && len(n.o.Voters) > 1 { // it would lead without meeting its new peers
		if v := n.survey(n.work); v.fatal != nil {
			return v.fatal
		}
	}
	log, err := n.dir.resume(c)
	if err != nil {
		return err
	}
	m := &member{
		n: n, id: c.log.Dir, secret: hashSecret(c.snapshot.Keeper.Secret), inbox: make(chan delivery, 64), calls: make(chan func()),
		conf: c.snapshot.Raft, applied: c.snapshot.At, last: c.log.last(), ticked: time.Now(), hurry: time.NewTimer(time.Hour),
		nodeOf: map[uint64]int32{}, heard: map[uint64]time.Time{}, outbound: map[int32]*link{}, inbound: map[int32]*inbound{},
	}
	m.hurry.Stop()
	m.ctx, m.stop = context.WithCancelCause(n.work)
	n.replica.Restore(c.state)
	m.history.epochs = c.snapshot.Epochs
	m.history.record(m.applied, n.replica.Digest())
	m.startDisk(c, log)
	m.setRoster(c.snapshot.Roster)
	*c = contents{} // the caller must not keep compacted entries or a replaced tree alive
	n.setWaiting("the voters are electing a leader")
	m.run()
	n.mu.Lock()
	n.mu.member = nil
	n.mu.Unlock()
	n.replica.Follow()
	n.setRoute(NoLeader, false)
	m.wg.Wait()

	switch err := context.Cause(m.ctx); {
	case errors.Is(err, errFetched):
		return m.installSnapshot()
	case errors.Is(err, errRolledBack):
		n.log.Error("quorum directory was rolled back; this node sets it aside and rejoins as a new member", "err", err)
		return n.dir.setAside()
	case errors.Is(err, errDiverged):
		n.mismatches.Add(1)
		n.log.Error("quorum directory has diverged; this node sets it aside and rejoins as a new member",
			"err", err, "kept", n.dir.quorum()+oldSuffix)
		return n.dir.setAside()
	default:
		return err
	}
}

// run starts Raft and is the member's event loop, until m.ctx ends. It never waits for the disk or the
// network. After each event, advance does the work that the event has made ready.
func (m *member) run() {
	// Raft reports a broken invariant by a panic, after which the member must not continue. It becomes a fatal
	// error of the node. Any other panic is passed on.
	defer func() {
		switch p := recover().(type) {
		case nil:
		case raftPanic:
			m.stop(fmt.Errorf("%w: raft: %s", errInternal, p))
		default:
			panic(p)
		}
	}()

	var err error
	m.raft, err = raft.NewRawNode(&raft.Config{
		ID: m.id, ElectionTick: electionTicks, HeartbeatTick: 1, Storage: m.entries, Applied: m.applied.Index,
		MaxSizePerMsg: 1 << 20, MaxInflightMsgs: 256, MaxInflightBytes: 16 << 20, Logger: raftLogger{m.n.log},
		AsyncStorageWrites: true, CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
	})
	if err != nil {
		m.stop(fmt.Errorf("%w: %w", errInternal, err))
		return
	}

	// The entries that the log shows to be committed are applied before other goroutines can call the member.
	m.advance()
	m.n.mu.Lock()
	m.n.mu.member = m
	m.n.mu.Unlock()
	m.wg.Go(func() { m.n.watch(m.ctx) })

	// A sole voter has no other leader to hear from, so it need not wait for the election timeout.
	if len(m.conf.Voters) == 1 {
		m.campaignSoon(0, 0)
	}

	m.ticks = newTickSchedule()
	defer m.ticks.timer.Stop()
	for ; m.ctx.Err() == nil; m.advance() {
		following := m.status.Lead != raft.None && m.status.Lead != m.id
		m.ticks.arm(following && m.reportIn > 0) // see reportSoon
		select {
		case <-m.ctx.Done():
			return
		case <-m.ticks.timer.C:
			m.runDueTicks()
		case d := <-m.inbox:
			m.runDueTicks() // first, since the message may restart the election timeout
			m.receive(d)
		case job := <-m.written:
			m.finishWrite(job)
		case <-m.n.replica.Work():
		case <-m.hurry.C:
			// The campaign is obsolete if a leader has appeared or an election has begun since it was scheduled.
			if m.status.Lead == raft.None && m.status.GetTerm() == m.hurryIn && m.status.RaftState != raft.StateCandidate {
				_ = m.raft.Campaign() // a pre-vote, which disturbs no leader
			}
		case f := <-m.calls:
			f()
		}
	}
}

// call runs f on the member's goroutine and waits for it.
func (m *member) call(f func() error) error {
	err, done := errNotMember, make(chan struct{})
	run := func() {
		defer close(done) // also if Raft panics
		m.runDueTicks()
		err = f()
	}
	select {
	case m.calls <- run:
		<-done
	case <-m.ctx.Done():
	}
	return err
}

// post is call for a function without a result.
func (m *member) post(f func()) { _ = m.call(func() error { f(); return nil }) }

func (m *member) runDueTicks() {
	for range m.ticks.takeDue(m.status.Lead == m.id) {
		m.tick()
	}
}

func (m *member) tick() {
	m.checkPause()
	m.ticked = time.Now()
	if !m.hung && m.writing && time.Since(m.writeStart) > hungAfter {
		m.hung = true
		m.n.log.Error("quorum log write does not return; this node does not count towards the majority", "dir", m.n.o.Dir)
	}
	m.reportTick()
	m.raft.Tick()
	m.observe()
	m.compareList()
	switch lead := m.status.Lead; {
	case lead == m.id:
		m.leaderTick()
	case lead != raft.None && time.Since(m.heard[lead]) > leaderTimeout:
		_ = m.raft.ForgetLeader()
	}
}

// compareList warns if the configuration does not list the voters. A member runs without
// the list, so the mistake would otherwise show only when its disk is replaced.
func (m *member) compareList() {
	listed, r := m.n.self().Voters, m.roster
	current := m.status.Lead != raft.None && m.applied.Term == m.status.GetTerm()
	if !current || listed == nil || r.Sole || slices.Equal(m.compared, r.Wanted) {
		return
	}
	if m.compared = r.Wanted; !slices.Equal(listed, r.Wanted) {
		m.n.log.Warn("the configured voter list differs from the quorum's voters; update it", "listed", idList(listed), "voters", idList(r.Wanted))
	}
}

// campaignSoon schedules a campaign after delay, and after those of the voters with a
// lower node id, except gone.
func (m *member) campaignSoon(gone uint64, delay time.Duration) {
	for _, s := range m.roster.Members {
		switch {
		case s.Dir == m.id && s.Voter:
			m.hurryIn = m.status.GetTerm()
			m.hurry.Reset(delay)
			return
		case s.Voter && s.Dir != gone:
			delay += stagger
		}
	}
}

// receive steps a peer's message, unless it needs more than Raft can do.
func (m *member) receive(d delivery) {
	msg := d.msg
	if d.report != nil {
		m.receiveReport(d.from, d.report)
		return
	}
	if msg.GetTo() != m.id { // for an earlier directory of this node
		return
	}
	if m.checkEntries(d.from, msg); !d.from.agrees() {
		return
	}
	m.heard[msg.GetFrom()] = time.Now()
	current := msg.GetTerm() >= m.status.GetTerm()
	if current && msg.GetType() == pb.MsgHeartbeat {
		m.ticks.heartbeat = time.Now()
	}
	switch kind := msg.GetType(); {
	case kind == pb.MsgHeartbeat && current && msg.GetCommit() > m.last:
		m.stop(fmt.Errorf("%w: it ends at index %d, and the leader has seen %d", errRolledBack, m.last, msg.GetCommit()))
	case kind == pb.MsgSnap && msg.GetSnapshot().GetMetadata().GetIndex() > m.status.GetCommit():
		m.startFetch(m.nodeOf[msg.GetFrom()])
	case kind == pb.MsgAppResp && msg.GetTerm() == m.status.GetTerm() && msg.GetIndex() > m.last:
	case kind == pb.MsgTimeoutNow && m.resigned:
	default:
		_ = m.raft.Step(msg) // fails for a directory that has been removed
	}
}

// advance does the work that Raft and the keeper have ready.
func (m *member) advance() {
	for m.ctx.Err() == nil {
		m.observe()
		if m.status.Lead == m.id {
			m.propose()
		}
		if !m.raft.HasReady() {
			m.startWrite()
			m.maybeSnapshot()
			return
		}
		rd := m.raft.Ready()
		if n := len(rd.Entries); n > 0 {
			m.last = rd.Entries[n-1].GetIndex()
		}
		for _, msg := range rd.Messages {
			switch msg.GetTo() {
			case raft.LocalAppendThread:
				m.queued.appends = append(m.queued.appends, msg)
			case raft.LocalApplyThread:
				m.applyAll(msg)
			default:
				m.send(msg)
			}
		}
	}
}

// observe acts on a change of term or leader, before anything is proposed or applied.
func (m *member) observe() {
	was := m.status
	m.status = m.raft.BasicStatus()
	lead := m.status.Lead
	if lead == was.Lead && m.status.GetTerm() == was.GetTerm() {
		return
	}
	m.n.replica.Follow() // invariant 2
	m.leadership = leadership{resigned: m.resigned, since: time.Now()}
	if lead == raft.None {
		m.n.setWaiting("the voters are electing a leader")
		m.n.setRoute(NoLeader, false)
		return
	}
	m.n.leaderChanges.Add(1)
	m.n.log.Info("quorum has a leader", "leader", m.nodeOf[lead], "term", m.status.GetTerm())
	m.n.setRoute(m.nodeOf[lead], false)
}

// deliver passes on the responses to a finished append or apply.
func (m *member) deliver(done *pb.Message) {
	for _, msg := range done.Responses {
		if msg.GetTo() == m.id {
			_ = m.raft.Step(msg)
		} else {
			m.send(msg)
		}
	}
}

func (m *member) applyAll(msg *pb.Message) {
	for _, e := range msg.Entries {
		if err := m.apply(e); err != nil {
			if !errors.Is(err, ErrUnsupported) {
				err = fmt.Errorf("%w: %w", errInternal, err)
			}
			m.stop(fmt.Errorf("log entry %d: %w", e.GetIndex(), err))
			return
		}
		m.applied = position{e.GetIndex(), e.GetTerm()}
		m.history.record(m.applied, m.n.replica.Digest())
		m.logged += int64(len(e.Data)) + entryMemory
	}
	m.deliver(msg)
}

// command is a decoded entry. At most one of batch, epoch and conf is set.
type command struct {
	batch  []byte
	epoch  *epoch
	conf   *pb.ConfChangeV2
	roster *roster // nil if conf only leaves a joint configuration
}

func decodeEntry(e *pb.Entry) (c command, err error) {
	normal := e.GetType() == pb.EntryNormal
	switch {
	case normal && len(e.Data) == 0:
	case normal && e.Data[0] == entryBatch:
		c.batch = e.Data[1:]
	case normal && e.Data[0] == entryEpoch:
		c.epoch = &epoch{At: position{e.GetIndex(), e.GetTerm()}}
		if id := e.Data[1:]; len(id) >= 8 {
			c.epoch.ID = binary.BigEndian.Uint64(id)
		}
	case e.GetType() == pb.EntryConfChangeV2:
		c.conf = &pb.ConfChangeV2{}
		if err = proto.Unmarshal(e.Data, c.conf); err == nil && len(c.conf.Context) > 0 {
			err = json.Unmarshal(c.conf.Context, &c.roster)
		}
		if err != nil {
			err = fmt.Errorf("%w: %w", keeper.ErrCorrupt, err)
		}
	default: // invariant 7
		err = fmt.Errorf("%w: unknown entry type; upgrade this node", ErrUnsupported)
	}
	return c, err
}

func (m *member) apply(e *pb.Entry) error {
	c, err := decodeEntry(e)
	switch {
	case err != nil:
		return err
	case c.batch != nil:
		same, err := m.n.replica.Apply(c.batch)
		if err == nil && !same {
			m.reportMismatch(e.GetIndex())
		}
		return err
	case c.epoch != nil:
		m.history.beginEpoch(*c.epoch)
		m.reportSoon()
		m.n.replica.NextEpoch()
		if m.epochProposed && e.GetTerm() == m.status.GetTerm() {
			m.n.replica.Lead()
			m.serving = true
			m.n.setRoute(m.n.o.NodeID, true)
		}
	case c.conf != nil:
		state := m.raft.ApplyConfChange(c.conf)
		m.conf, m.changing = confState{state.Voters, state.VotersOutgoing, state.Learners}, false
		m.queued.commit = true
		if c.roster != nil {
			m.setRoster(*c.roster)
		}
	}
	return nil
}

// reportMismatch does not stop the member: the leader may be the one that is wrong, and
// all followers would stop together. The reports decide that.
func (m *member) reportMismatch(index uint64) {
	m.reportSoon()
	m.n.mismatches.Add(1)
	if time.Since(m.reported) > time.Minute {
		m.reported = time.Now()
		m.n.log.Error("this member's znodes differ from the leader's", "index", index)
	}
}

func (m *member) setRoster(r roster) {
	m.roster = r
	for _, s := range r.Members {
		m.nodeOf[s.Dir] = s.NodeID
	}
	m.updateLinks()
}

// describe fills in the member's part of a Status. s.Waiting arrives with the reason that the node last
// published, such as the result of a survey. describe replaces it where the member knows a better one.
func (m *member) describe(s *Status) {
	own, _ := m.roster.entry(m.id)
	lead := m.status.Lead
	s.Voters = slices.Clone(m.roster.Wanted)
	s.DirectoryID, s.Term, s.Commit, s.Applied = m.id, m.status.GetTerm(), m.status.GetCommit(), m.applied.Index

	switch {
	case lead == m.id:
		s.Role = Leader
	case !own.Voter:
		s.Role = Learner
	case m.status.RaftState == raft.StateFollower:
		s.Role = Follower
	default:
		s.Role = Candidate
	}

	for _, e := range m.roster.Members {
		s.Members = append(s.Members, Member{NodeID: e.NodeID, DirectoryID: e.Dir, Addr: m.addressOf(e.NodeID), Voter: e.Voter})
	}

	// Members that differ exchange no Raft message (invariant 8), so that can be why no election succeeds.
	if ids := m.differing(); lead == raft.None && len(ids) > 0 {
		s.Waiting = fmt.Sprintf("no leader: this node's znodes differ from those of %s; "+
			"it needs a majority that agrees with it, or one to copy from", nodes(ids))
	}
	if lead == raft.None {
		return
	}

	// Only the leader knows whether it has begun to serve. Another member assumes so once the quorum has formed.
	surveyed := s.Waiting
	s.Leader, s.Serving, s.Waiting = m.nodeOf[lead], m.serving || lead != m.id && m.roster.Formed, ""
	switch {
	case m.hung:
		s.Serving, s.Waiting = false, "a write to this node's disk does not return"
	case m.recovering() && strings.HasPrefix(surveyed, awaitingMajority):
		// The survey's reason also names the nodes that the recovered quorum waits for; see awaitRecovery.
		s.Waiting = surveyed
	case !s.Serving && !m.roster.Formed && len(m.roster.Supersedes) > 0:
		s.Waiting = "the recovered quorum serves once a majority of the listed voters has joined it"
	case !s.Serving && !m.roster.Formed:
		s.Waiting = fmt.Sprintf("a new quorum needs every voter; waiting for %s to join", nodes(m.roster.missing()))
	case !s.Serving:
		s.Waiting = "the new leader is committing its first entry"
	case !slices.Contains(m.roster.Wanted, s.NodeID) && slices.Contains(m.n.self().Voters, s.NodeID):
		s.Waiting = fmt.Sprintf("this node is listed as a voter, but the quorum's voters are %s; it is a learner until it is added with metadata-quorum", idList(m.roster.Wanted))
	}

	if lead == m.id {
		m.describeProgress(s.Members)
	}
}
