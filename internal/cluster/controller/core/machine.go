package core

import (
	"log/slog"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// Config configures a Machine.
type Config struct {
	BrokerID            int32
	IBP                 config.IBP
	InterBrokerListener string
	DeleteTopicEnable   bool
	UncleanElection     bool
	AutoRebalance       bool
	ImbalancePercentage int
	ImbalanceInterval   time.Duration
	MajorityWait        *time.Duration   // majority.leader.election.wait.ms, or nil
	Quorum              bool             // the cluster runs on the embedded quorum
	NewTopicID          func() wire.UUID // deterministic in tests
}

// firstRebalance is the delay from the election to the first leader imbalance check
// (KafkaController.onControllerFailover).
const firstRebalance = 5 * time.Second

// Machine is the state machine of the active controller. Create it with New.
type Machine struct {
	cfg    Config
	active bool
	epoch  int32

	brokers     map[int32]*broker
	topics      map[string]*topic
	byID        map[wire.UUID]*topic
	unreadable  map[string]bool // invalid topic znodes, ignored until they change
	leaderless  map[*partition]struct{}
	onBroker    map[int32]map[*partition]struct{}
	queued      map[string]*topic // for deletion
	reassigning map[*partition]struct{}
	// hasReassignNode is whether /admin/reassign_partitions existed at the last read.
	hasReassignNode bool
	// isrMoved are partitions that are being reassigned and whose ISR has changed since
	// the last check.
	isrMoved map[*partition]struct{}
	// marked are partitions with a newly unverified replica that has not been announced to
	// the brokers.
	marked map[*partition]struct{}
	list   topicList
	// unexamined are partitions whose state changed while there were suspects.
	unexamined map[*partition]struct{}
	health     suspicion
	// eligibility is znode.EligibilityPath, as of the election or this term's write.
	eligibility znode.Eligibility
	// noIDs is why the last producer id allocation failed, if it did.
	noIDs string
	// bouncing is set while restarted brokers are briefly absent from brokers.
	bouncing bool
	// majorityTimerSet is set while pollMajorities is due.
	majorityTimerSet bool

	uncleanElections int64 // in all terms

	now     time.Time
	out     []Effect
	batch   batch
	queue   []Event
	waiting map[Tag]func(Event)
	lastTag Tag
	calls   map[uint64]struct{} // accepted and awaiting a reply
}

// New returns a Machine without a term.
func New(cfg Config) *Machine {
	m := &Machine{cfg: cfg}
	m.reset()
	return m
}

func (m *Machine) reset() {
	m.active, m.epoch = false, 0
	m.brokers = map[int32]*broker{}
	m.topics = map[string]*topic{}
	m.byID = map[wire.UUID]*topic{}
	m.unreadable = map[string]bool{}
	m.leaderless = map[*partition]struct{}{}
	m.onBroker = map[int32]map[*partition]struct{}{}
	m.queued = map[string]*topic{}
	m.reassigning = map[*partition]struct{}{}
	m.isrMoved = map[*partition]struct{}{}
	m.marked = map[*partition]struct{}{}
	m.unexamined = map[*partition]struct{}{}
	m.hasReassignNode, m.bouncing, m.noIDs = false, false, ""
	m.majorityTimerSet = false
	m.batch, m.list = batch{}, topicList{}
	m.queue, m.eligibility = nil, znode.Eligibility{}
	m.waiting = map[Tag]func(Event){}
	m.calls = map[uint64]struct{}{}
}

// Active reports whether the machine is in a term.
func (m *Machine) Active() bool { return m.active }

// Idle reports whether every event has been handled to completion.
func (m *Machine) Idle() bool { return len(m.waiting) == 0 && len(m.queue) == 0 }

// Step handles one event at a time now and appends the effects to out.
func (m *Machine) Step(now time.Time, ev Event, out []Effect) []Effect {
	m.now, m.out = now, out
	switch e := ev.(type) {
	case ReadsDone:
		m.resume(e.Tag, e)
	case WritesDone:
		m.resume(e.Tag, e)
	case HealthChanged:
		m.healthChanged(e.View)
	case Call:
		m.calls[e.ID] = struct{}{}
		m.queue = append(m.queue, ev)
	default:
		m.queue = append(m.queue, ev)
	}
	for len(m.waiting) == 0 && (len(m.marked)+len(m.isrMoved)+len(m.queue) > 0 || m.demotionDue()) {
		if len(m.marked) > 0 {
			m.announceMarked()
			continue
		}
		if m.demotionDue() {
			m.demoteSuspects()
			continue
		}
		if len(m.isrMoved) > 0 {
			moved := inOrder(m.isrMoved)
			clear(m.isrMoved)
			m.checkReassigned(moved, func() {})
			continue
		}
		next := m.queue[0]
		m.queue[0] = nil // or the array would keep it, with its request and response
		m.queue = m.queue[1:]
		m.handle(next)
	}
	out, m.out = m.out, nil
	return out
}

// Stop ends the term without writing to ZooKeeper, after session expiry or at
// shutdown.
func (m *Machine) Stop(now time.Time, reason string, out []Effect) []Effect {
	m.now, m.out = now, out
	m.resign(reason)
	out, m.out = m.out, nil
	return out
}

func (m *Machine) resume(tag Tag, ev Event) {
	then := m.waiting[tag]
	if then == nil {
		return // of a term that has ended
	}
	delete(m.waiting, tag)
	then(ev)
}

func (m *Machine) handle(ev Event) {
	if e, ok := ev.(Elected); ok {
		m.failover(e.Epoch)
		return
	}
	if e, ok := ev.(UncleanElection); ok {
		m.setUnclean(e.Enable)
		return
	}
	if !m.active {
		if c, ok := ev.(Call); ok {
			m.reply(c.ID, nil)
		}
		return
	}
	switch e := ev.(type) {
	case Changed:
		m.changed(e.Path)
	case BrokerResponse:
		m.handleResponse(e)
	case Identified:
		m.identified(e)
	case pollTopics:
		m.list.timerSet = false
		m.withCurrentTopics(func() {})
	case pollMajorities:
		m.electAmongMajorities()
	case Tick:
		m.rebalance()
	case Call:
		m.call(e)
	case TopicConfigChanged:
		if t := m.topics[e.Topic]; t != nil {
			mine := func(p *partition) bool { return p.topic == t }
			t.minISRKnown = false
			m.announceEligible(t.ordered(), func() { m.electLeaderless(filter(m.leaderlessPartitions(), mine), func() {}) })
		}
	}
}

func (m *Machine) setUnclean(enable bool) {
	was := m.cfg.UncleanElection
	m.cfg.UncleanElection = enable
	if m.active && enable && !was {
		m.electLeaderless(m.leaderlessPartitions(), func() {})
	}
}

func (m *Machine) call(c Call) {
	switch r := c.Request.(type) {
	case CreateTopics:
		m.createTopics(c.ID, r.Topics)
	case CreatePartitions:
		m.createPartitions(c.ID, r)
	case DeleteTopics:
		m.deleteTopics(c.ID, r.Topics)
	case ElectLeaders:
		m.electLeaders(c.ID, r)
	case Reassign:
		m.reassignCall(c.ID, r.Partitions)
	case ListReassignments:
		m.reply(c.ID, m.listReassignments(r.Partitions))
	case ControlledShutdown:
		m.controlledShutdown(c.ID, r)
	case AlterPartition:
		m.alterPartition(c.ID, r.Request)
	case AllocateProducerIDs:
		m.allocateProducerIDs(c.ID, r)
	case QueuedForDeletion:
		m.reply(c.ID, sortedKeys(m.queued))
	case Why:
		m.reply(c.ID, m.why(r.Topic))
	default:
		m.reply(c.ID, nil)
	}
}

func (m *Machine) emit(e Effect) { m.out = append(m.out, e) }

func (m *Machine) reply(call uint64, result any) {
	delete(m.calls, call)
	m.emit(Reply{call, result})
}

func (m *Machine) warn(text string, attrs ...any) { m.emit(Log{slog.LevelWarn, text, attrs}) }
func (m *Machine) info(text string, attrs ...any) { m.emit(Log{slog.LevelInfo, text, attrs}) }

// read calls then when the reads complete, or at once if there are none.
func (m *Machine) read(ops []Read, then func([]ReadResult)) {
	if len(ops) == 0 {
		then(nil)
		return
	}
	m.lastTag++
	m.waiting[m.lastTag] = func(ev Event) { then(ev.(ReadsDone).Results) }
	m.emit(Reads{m.lastTag, ops})
}

// write calls then when the writes complete, or at once if there are none. If the
// epoch check fails, the term ends and then is not called.
func (m *Machine) write(units []Unit, then func([]UnitResult)) {
	if len(units) == 0 {
		then(nil)
		return
	}
	m.lastTag++
	m.waiting[m.lastTag] = func(ev Event) {
		done := ev.(WritesDone)
		if done.Moved {
			m.resign("the controller has moved: /controller_epoch changed")
			return
		}
		then(done.Results)
	}
	m.emit(Writes{m.lastTag, units})
}

// resign discards all state. Callers must not touch the machine afterwards.
func (m *Machine) resign(reason string) {
	if !m.active && len(m.calls) == 0 {
		return
	}
	was := m.active
	for _, id := range sortedKeys(m.calls) {
		m.reply(id, nil)
	}
	m.reset()
	if was {
		m.emit(Resign{reason})
	}
}

// done reports whether a deleted znode is gone.
func done(r UnitResult) bool { return r.Err == jute.OK || r.Err == jute.ErrNoNode }
