package core

import (
	"log/slog"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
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

// Machine is the state machine of the active controller. Create it with New, and call Stop
// before dropping it. It is not safe for concurrent use.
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
	// deletionDataVersion is the version of /admin/delete_topics when its data was last read.
	deletionDataVersion int32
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
	// writesISRs is true for the brokers whose latest registration shows an inter-broker protocol
	// below 2.7. An entry outlasts the registration, since it matters most when the broker has died.
	writesISRs map[int32]bool
	// lastKafka is znode.KafkaBrokers, as of the last readKafkaBrokers.
	lastKafka kafkaBrokers
	// noIDs is why the last producer id allocation failed, if it did.
	noIDs string
	// bouncing is set while restarted brokers are briefly absent from brokers.
	bouncing bool
	// majorityTimerSet is set while pollMajorities is due.
	majorityTimerSet bool

	uncleanElections int64 // in all terms

	now     time.Time           // of the latest Step
	out     []Effect            // what that Step returns
	batch   batch               // requests to brokers, until flush
	queue   []Event             // not handled yet
	handler coroutine           // zero between terms
	lastTag Tag                 // of the latest Reads or Writes; unique across terms
	calls   map[uint64]struct{} // accepted and awaiting a reply
}

// New returns a Machine without a term.
func New(cfg Config) *Machine {
	m := &Machine{cfg: cfg}
	m.reset()
	return m
}

func (m *Machine) reset() {
	m.active = false
	m.epoch = 0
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
	m.hasReassignNode = false
	m.bouncing = false
	m.noIDs = ""
	m.majorityTimerSet = false
	m.batch = batch{}
	m.list = topicList{}
	m.queue = nil
	m.eligibility = znode.Eligibility{}
	m.writesISRs = map[int32]bool{}
	m.lastKafka = kafkaBrokers{}
	m.calls = map[uint64]struct{}{}
}

// Active reports whether the machine is in a term.
func (m *Machine) Active() bool { return m.active }

// Idle reports whether every event has been handled to completion.
func (m *Machine) Idle() bool { return !m.handler.waiting }

// Step handles one event at a time now and appends the effects to out.
func (m *Machine) Step(now time.Time, ev Event, out []Effect) []Effect {
	m.now = now
	m.out = out
	switch e := ev.(type) {
	case ReadsDone:
		m.resume(e.Tag, ev)
	case WritesDone:
		m.resume(e.Tag, ev)
	case HealthChanged:
		// Not queued, so that an election in progress already avoids the suspects.
		m.healthChanged(e.View)
	case Call:
		m.calls[e.ID] = struct{}{}
		m.queue = append(m.queue, ev)
	default:
		m.queue = append(m.queue, ev)
	}
	if !m.handler.waiting && m.nextHandler() != nil {
		m.advance()
	}
	return m.takeEffects()
}

// Stop ends the term without writing to ZooKeeper, after session expiry or at
// shutdown. It unwinds a handler that waits.
func (m *Machine) Stop(now time.Time, reason string, out []Effect) []Effect {
	m.now = now
	m.out = out
	m.unwind()
	m.endTerm(reason)
	return m.takeEffects()
}

func (m *Machine) takeEffects() []Effect {
	out := m.out
	m.out = nil
	return out
}

// handleAll is the body of the coroutine. It lasts for the term, so that an event does not cost a
// new goroutine and stack.
func (m *Machine) handleAll() {
	for {
		switch handler := m.nextHandler(); {
		case handler != nil:
			handler(m)
		case m.active:
			m.suspend()
		default:
			return
		}
	}
}

// nextHandler returns what is to run next, or nil. Work that earlier events have left goes
// first, so that a long queue cannot delay it.
func (m *Machine) nextHandler() func(*Machine) {
	switch {
	case len(m.marked) > 0:
		return (*Machine).announceMarked
	case m.demotionDue():
		return (*Machine).demoteSuspects
	case len(m.isrMoved) > 0:
		return (*Machine).checkChangedISRs
	case len(m.queue) > 0:
		return (*Machine).handleQueued
	}
	return nil
}

func (m *Machine) handleQueued() {
	next := m.queue[0]
	m.queue[0] = nil // or the array would keep it, with its request and response
	m.queue = m.queue[1:]
	m.handle(next)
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
		m.refreshTopics()
	case pollMajorities:
		m.electAmongMajorities()
	case Tick:
		m.rebalance()
	case Call:
		m.call(e)
	case TopicConfigChanged:
		m.topicConfigChanged(e.Topic)
	}
}

func (m *Machine) setUnclean(enable bool) {
	was := m.cfg.UncleanElection
	m.cfg.UncleanElection = enable
	if m.active && enable && !was {
		m.electLeaderless(m.leaderlessPartitions())
	}
}

// call handles a Call. A handler that takes the id replies by itself, because it has work left
// after the reply, or may queue the call again.
func (m *Machine) call(c Call) {
	switch r := c.Request.(type) {
	case CreateTopics:
		m.reply(c.ID, m.createTopics(r.Topics))
	case CreatePartitions:
		m.createPartitions(c.ID, r)
	case DeleteTopics:
		m.deleteTopics(c.ID, r.Topics, r.IDs)
	case Barrier:
		m.refreshTopics() // the caller's next request may name a new topic
		m.reply(c.ID, r)
	case ElectLeaders:
		m.reply(c.ID, m.electLeaders(r))
	case Reassign:
		m.reassignCall(c.ID, r.Partitions)
	case ListReassignments:
		m.reply(c.ID, m.listReassignments(r.Partitions))
	case ControlledShutdown:
		m.reply(c.ID, m.controlledShutdown(r))
	case AlterPartition:
		m.alterPartition(c.ID, r.Request)
	case AllocateProducerIDs:
		m.reply(c.ID, m.allocateProducerIDs(r))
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

func (m *Machine) warn(text string, attrs ...any) {
	m.emit(Log{Level: slog.LevelWarn, Text: text, Attrs: attrs})
}

func (m *Machine) info(text string, attrs ...any) {
	m.emit(Log{Level: slog.LevelInfo, Text: text, Attrs: attrs})
}

// endTerm fails the pending calls and discards the term's state. Handlers call resign instead.
func (m *Machine) endTerm(reason string) {
	if !m.active && len(m.calls) == 0 {
		return
	}
	was := m.active
	for _, id := range sortedKeys(m.calls) {
		m.reply(id, nil)
	}
	// The next term rereads ZooKeeper, but nothing would repeat a change of this setting.
	for _, ev := range m.queue {
		if e, ok := ev.(UncleanElection); ok {
			m.cfg.UncleanElection = e.Enable
		}
	}
	m.reset()
	if was {
		m.emit(Resign{reason})
	}
}
