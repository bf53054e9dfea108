package mover

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// logMovesPerBroker bounds a broker's copies between its directories.
	logMovesPerBroker = 2
	mostMoves         = 1000
	// metadataLag is how long metadata may take to show what the controller did.
	metadataLag = 5 * time.Second
)

// RebuildTag is an empty tagged field of an AlterReplicaLogDirs request. It lets the broker
// replace an offline replica with a new copy of the leader's log.
const RebuildTag = wire.ExtensionTag + 44

// Mover takes a cluster to a goal, one Step at a time.
type Mover struct {
	backend   Backend
	throttles throttles
	loaded    bool

	goal    balance.Goal
	plan    balance.Plan // what has not started
	flights map[flightKey]*flight
	// foreign has the partitions that others were reassigning, until metadata shows the result.
	foreign map[wire.TopicPartition]*flight
	elect   []wire.TopicPartition
	meter   meter
	planned time.Time // of the last plan, or the last step that had some of it left
	// busyUntil is when Busy stops putting off the next snapshot. It is zero if that is due.
	busyUntil time.Time

	keep      []int32 // Intent.Keep
	finished  int     // moves of all runs
	deletions deletions
}

// flightKey names a reassignment, with broker -1, or one broker's log move.
type flightKey struct {
	wire.TopicPartition
	broker int32
}

// flight is a move that has started.
type flight struct {
	balance.Move
	log  *balance.LogMove // set instead of Move, except in a rebuild
	seen time.Time        // when it was last known to be in progress
	lag  int64            // bytes left
	lagTrend

	size   int64         // of the new logs
	copied int64         // the sum of their growth, which retention does not lower
	old    []balance.Log // that are deleted once it has finished
}

// New returns a Mover that has no goal.
func New(b Backend) *Mover {
	return &Mover{backend: b, throttles: throttles{backend: b}, flights: map[flightKey]*flight{}, foreign: map[wire.TopicPartition]*flight{}}
}

// Pause returns how long to wait after a snapshot and step that took this long, so that
// a large cluster is polled less often.
func Pause(took time.Duration) time.Duration {
	return min(max(4*took, 250*time.Millisecond), 5*time.Second)
}

// Step advances toward an intent, given a new snapshot. After an error it can be called
// again. A goal that shrinks lets the moves in flight finish; Intent.Cancel and Intent.Keep stop them.
// It adds the deletions that it knows of to the snapshot.
func (m *Mover) Step(ctx context.Context, now time.Time, c *balance.Cluster, in Intent) (Progress, error) {
	m.busyUntil = time.Time{}
	goal := balance.Goal{}.Merge(in.Goal)
	if in.Cancel {
		goal = balance.Goal{}
	}
	changed := !reflect.DeepEqual(goal, m.goal) || !slices.Equal(in.Keep, m.keep)
	if len(m.flights) == 0 && (changed || in.Cancel) {
		m.loaded = false // a command may have driven moves meanwhile
	}
	if err := m.adopt(ctx, now, c); err != nil {
		return Progress{}, fmt.Errorf("reading throttles: %w", err)
	}
	if changed {
		m.goal = goal
		m.keep = in.Keep
		m.plan = balance.Plan{}
	}

	var p Progress
	m.track(now, c)
	m.deletions.apply(now, c)
	if err := m.cancel(ctx, c, in.Cancel); err != nil {
		return p, fmt.Errorf("canceling moves: %w", err)
	}
	if !m.plan.Empty() {
		m.planned = now
	}
	if err := m.start(ctx, now, c, in.Throttle, &p); err != nil {
		return p, err
	}

	// A flight may never end, and must not hold back what has become possible or necessary.
	if changed || len(m.flights) == 0 || now.Sub(m.planned) >= stallTime {
		m.planned = now
		m.replan(c, &p)
	}

	p.Idle = len(m.flights) == 0 && m.plan.Empty()
	m.explain(now, c, &p)
	p.Done = p.Idle && len(p.Waiting) == 0
	if err := m.electLeaders(ctx, c, in.ElectAll && m.balanced(c, p)); err != nil {
		return Progress{}, fmt.Errorf("electing leaders: %w", err)
	}

	m.measure(now, &p)
	if p.Idle {
		if err := m.throttles.setRate(ctx, 0); err != nil {
			return Progress{}, fmt.Errorf("removing throttles: %w", err)
		}
		m.meter = meter{}
	}

	// The moves of a new plan start at the next step (invariant 1), so that must not wait.
	if len(m.flights) > 0 && len(p.Planned) == 0 && m.movesOnlySmall(c, in.Throttle) {
		m.busyUntil = now.Add(longestBusy)
	}
	return p, nil
}

// adopt takes over what a predecessor started.
func (m *Mover) adopt(ctx context.Context, now time.Time, c *balance.Cluster) error {
	if m.loaded {
		return nil
	}
	named, err := m.throttles.load(ctx, c)
	if err != nil {
		return err
	}
	m.loaded = true
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if named[p.TopicPartition] && p.Reassigning() {
			m.launch(now, p, flight{Topic: p.Topic, Partition: p.Partition, To: p.Replicas,
				From: slices.Concat(balance.Without(p.Replicas, p.Adding), p.Removing), Bytes: p.Size * int64(len(p.Adding))})
		}
		for _, l := range p.Logs {
			if from := p.Log(l.Broker, false); l.Future && from != nil && m.throttles.rate != 0 {
				m.launch(now, p, flight{log: &balance.LogMove{Topic: p.Topic, Partition: p.Partition, Broker: l.Broker, From: from.Dir, To: l.Dir, Bytes: p.Size}})
			}
		}
	}
	return nil
}

// rebuilds reports whether the flight replaces an offline replica on its own broker. Its Move
// then adds that broker, so that it is paced and throttled like any copy from a leader.
func (f *flight) rebuilds() bool { return f.log != nil && f.log.Reason == balance.ForFailure }

func (f *flight) key() flightKey {
	if f.log != nil {
		return flightKey{f.log.TopicPartition(), f.log.Broker}
	}
	return flightKey{f.TopicPartition(), -1}
}

func (m *Mover) launch(now time.Time, p *balance.Partition, f flight) {
	f.TopicID = p.TopicID
	f.observeLogs(p)
	if f.log != nil {
		f.Bytes = f.log.Bytes
	}
	f.seen, f.improved, f.lag = now, now, f.Bytes
	m.flights[f.key()] = &f
}

// ordered returns the flights in a stable order.
func (m *Mover) ordered() []*flight {
	return slices.SortedFunc(maps.Values(m.flights), func(a, b *flight) int {
		if order := balance.ComparePartitions(a.key().TopicPartition, b.key().TopicPartition); order != 0 {
			return order
		}
		return int(a.key().broker) - int(b.key().broker)
	})
}

// observe updates a flight from a snapshot.
func (f *flight) observe(now time.Time, p *balance.Partition) (active, finished bool) {
	remaining := func(broker int32, future bool) int64 {
		if l := p.Log(broker, future); l != nil {
			return max(0, p.Size-l.Size)
		}
		return p.Size
	}
	if f.rebuilds() {
		begun, synced := p.Log(f.log.Broker, false) != nil, slices.Contains(p.ISR, f.log.Broker)
		active, finished, f.lag = begun && !synced, begun && synced, remaining(f.log.Broker, false)
	} else if f.log != nil {
		current, future := p.Log(f.log.Broker, false), p.Log(f.log.Broker, true)
		active, finished = future != nil, future == nil && current != nil && current.Dir == f.log.To
		f.lag = remaining(f.log.Broker, true)
	} else if same := slices.Equal(p.Replicas, f.To); same {
		// The union of old and new replicas equals a target that only adds.
		synced := len(balance.Without(balance.Without(f.To, f.From), p.ISR)) == 0
		active, finished, f.lag = p.Reassigning(), !p.Reassigning() && synced, 0
		for _, id := range p.Adding {
			f.lag += remaining(id, false)
		}
	}

	f.observeLogs(p)
	if active {
		f.seen = now
	}
	f.noteLag(now, f.lag)
	return active, finished
}

// observeLogs notes what the flight has copied, and which logs it leaves behind.
func (f *flight) observeLogs(p *balance.Partition) {
	var size int64
	var old []balance.Log
	for _, l := range p.Logs {
		before, after := slices.Contains(f.From, l.Broker), slices.Contains(f.To, l.Broker)
		if f.log != nil && l.Broker == f.log.Broker {
			before, after = l.Dir == f.log.From, l.Dir == f.log.To
		}
		switch {
		case after && !before:
			size += l.Size
		case before && !after:
			old = append(old, l)
		}
	}

	// A snapshot lacks the logs of a broker that does not respond, and the old logs of a finished move.
	if size > 0 {
		f.copied += max(0, size-f.size)
		f.size = size
	}
	if len(old) > 0 {
		f.old = old
	}
}

// track retires the flights that have finished or vanished.
func (m *Mover) track(now time.Time, c *balance.Cluster) {
	for _, f := range m.ordered() {
		p := c.Partition(f.key().TopicPartition)
		if p == nil || !f.IsFor(p.TopicID) {
			delete(m.flights, f.key())
			continue
		}
		switch active, finished := f.observe(now, p); {
		case finished:
			m.finished++
			m.meter.moves++
			m.meter.planned += f.Bytes
			m.meter.copied += f.copied
			m.deletions.add(now, f.old)
			m.elect = append(m.elect, p.TopicPartition)
			delete(m.flights, f.key())
		case !active && now.Sub(f.seen) > metadataLag:
			delete(m.flights, f.key())
		}
	}

	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Reassigning() && m.flights[flightKey{p.TopicPartition, -1}] == nil {
			m.foreign[p.TopicPartition] = &flight{To: p.Replicas, seen: now}
		}
	}
	maps.DeleteFunc(m.foreign, func(tp wire.TopicPartition, f *flight) bool {
		p := c.Partition(tp)
		return p == nil || !p.Reassigning() && (slices.Equal(p.Replicas, f.To) || now.Sub(f.seen) > metadataLag)
	})
}

// cancel stops all flights, or else those of a canceled removal, those that raise a replication factor
// which was lowered again, and those that wait for a dead broker or a failed directory that the goal gives up.
func (m *Mover) cancel(ctx context.Context, c *balance.Cluster, all bool) error {
	var moves []balance.Move
	for _, f := range m.ordered() {
		p := c.Partition(f.key().TopicPartition)
		doomed := func(id int32) bool {
			if !c.Alive(id) {
				return slices.Contains(m.goal.Remove, id)
			}
			failed := slices.ContainsFunc(c.Broker(id).Dirs, func(d balance.Dir) bool { return d.Offline })
			return failed && m.goal.Rebuilds(id) && slices.Contains(p.Offline, id)
		}
		undone := len(f.To) > len(f.From) && m.goal.Factor(p) == len(f.From)
		unwanted := all || undone || drains(f.Move, m.keep...) || slices.ContainsFunc(f.To, doomed)

		switch {
		case f.rebuilds():
			if all { // there is no log to return to, so it goes on as an ordinary follower
				delete(m.flights, f.key())
			}
		case f.log != nil:
			if all && c.Alive(f.log.Broker) {
				if err := m.moveLog(ctx, f.log.Broker, p.TopicPartition, f.log.From); err != nil {
					return err
				}
				delete(m.flights, f.key())
			}
		case !unwanted || !p.Reassigning() || !slices.Equal(p.Replicas, f.To):
		case p.Leader >= 0 && len(balance.Without(p.ISR, p.Adding)) > 0:
			moves = append(moves, balance.Move{Topic: p.Topic, Partition: p.Partition})
		}
	}
	if len(moves) == 0 {
		return nil
	}
	rejected, err := m.backend.Reassign(ctx, moves)
	for _, move := range moves {
		if key := (flightKey{move.TopicPartition(), -1}); err == nil && rejected[key.TopicPartition] == nil {
			f := m.flights[key]
			m.foreign[key.TopicPartition] = &flight{To: f.From, seen: f.seen}
			delete(m.flights, key)
		}
	}
	return err
}

// whyNotYet returns why a move cannot start now, or "".
func whyNotYet(c *balance.Cluster, p *balance.Partition, move balance.Move) string {
	if p.Leader < 0 || !c.Alive(p.Leader) {
		return "it has no leader"
	}
	for _, id := range move.To {
		if !c.Alive(id) {
			return fmt.Sprintf("broker %d is down", id)
		}
		if p.On(id) && !slices.Contains(p.ISR, id) {
			return fmt.Sprintf("its replica on broker %d is not in sync", id)
		}
	}
	return ""
}

// admit takes from the plan the moves that can start now, and drops the stale ones.
func (m *Mover) admit(now time.Time, c *balance.Cluster, defaults rates, room listRoom, progress *Progress) (moves []balance.Move) {
	pace := newPace(c, defaults)
	for _, f := range m.flights {
		pace.add(f.Move) // empty for a log move
	}

	m.plan.Moves = slices.DeleteFunc(m.plan.Moves, func(move balance.Move) bool {
		if len(m.flights) >= mostMoves {
			return false
		}
		tp := move.TopicPartition()
		p, adding := c.Partition(tp), balance.Without(move.To, move.From)
		if p == nil || p.Reassigning() || !slices.Equal(p.Replicas, move.From) || m.foreign[tp] != nil || m.flights[flightKey{tp, -1}] != nil ||
			slices.ContainsFunc(adding, func(id int32) bool { return c.Broker(id) == nil || c.Broker(id).Cordoned }) {
			return true
		}
		if !move.IsFor(p.TopicID) || drains(move, m.keep...) {
			return true
		}

		if why := whyNotYet(c, p, move); why != "" {
			progress.wait("%s cannot move yet: %s", tp, why)
			return false
		}
		if !pace.allows(p, adding) || !room.take(move, progress) {
			return false
		}
		pace.add(move)
		moves = append(moves, move)
		m.launch(now, p, flight{Move: move})
		return true
	})
	return moves
}

// admitLogs is admit for log moves.
func (m *Mover) admitLogs(now time.Time, c *balance.Cluster, room listRoom, progress *Progress) (moves []balance.LogMove) {
	busy := map[int32]int{}
	for key := range m.flights {
		busy[key.broker]++
	}

	m.plan.LogMoves = slices.DeleteFunc(m.plan.LogMoves, func(move balance.LogMove) bool {
		p := c.Partition(move.TopicPartition())
		f, most := flight{log: &move}, logMovesPerBroker
		switch {
		case p == nil:
			return true
		case f.rebuilds():
			if !slices.Contains(p.Offline, move.Broker) || m.flights[f.key()] != nil {
				return true
			}
			others := balance.Without(p.Replicas, []int32{move.Broker})
			f.Move = balance.Move{Topic: p.Topic, Partition: p.Partition, From: others, To: p.Replicas}
			most = movesPerBroker
		case p.Log(move.Broker, false) == nil || p.Log(move.Broker, false).Dir != move.From:
			return true
		}

		if busy[move.Broker] >= most || !room.take(f.Move, progress) {
			return false
		}
		busy[move.Broker]++
		moves = append(moves, move)
		m.launch(now, p, f)
		return true
	})
	return moves
}

// running returns the moves of the flights, in order.
func (m *Mover) running() (moves []balance.Move) {
	for _, f := range m.ordered() {
		moves = append(moves, f.Move)
	}
	return moves
}

// start begins as many moves as pacing allows, and updates the throttles.
func (m *Mover) start(ctx context.Context, now time.Time, c *balance.Cluster, rate int64, p *Progress) error {
	var room listRoom
	if len(m.plan.Moves)+len(m.plan.LogMoves) > 0 {
		var err error
		if room, err = m.throttles.room(ctx, m.running()); err != nil {
			return fmt.Errorf("reading the throttled replicas: %w", err)
		}
	}

	var moves []balance.Move
	if len(m.plan.Moves) > 0 {
		defaults, err := m.throttles.defaultRates(ctx, rate)
		if err != nil {
			return fmt.Errorf("reading throttles: %w", err)
		}
		moves = m.admit(now, c, defaults, room, p)
	}
	logMoves := m.admitLogs(now, c, room, p)

	// The throttles are set before any move starts, or it would copy at full speed meanwhile (invariant 4).
	if len(m.flights) > 0 {
		if err := m.throttles.setRate(ctx, rate); err != nil {
			return fmt.Errorf("setting the throttle: %w", err)
		}
	}
	if err := m.throttles.setLists(ctx, c, m.running()); err != nil {
		return fmt.Errorf("setting the throttled replicas: %w", err)
	}

	for _, move := range logMoves {
		if err := m.moveLog(ctx, move.Broker, move.TopicPartition(), move.To); err != nil {
			p.wait("broker %d did not move %s to %s: %v", move.Broker, move.TopicPartition(), move.To, err)
		}
	}

	if len(moves) == 0 {
		return nil
	}
	m.chooseDirs(ctx, moves)

	rejected, err := m.backend.Reassign(ctx, moves)
	if err != nil {
		return fmt.Errorf("starting moves: %w", err)
	}
	for _, move := range moves {
		if err := rejected[move.TopicPartition()]; err != nil { // its flight expires, which delays the retry
			p.wait("the controller rejected the move of %s: %v", move.TopicPartition(), err)
		}
	}
	return nil
}

// chooseDirs tells the brokers where to create the new replicas of moves, with one request for each directory.
func (m *Mover) chooseDirs(ctx context.Context, moves []balance.Move) {
	var dirs []directory
	partitions := map[directory][]wire.TopicPartition{}
	for _, move := range moves {
		for _, broker := range slices.Sorted(maps.Keys(move.Dirs)) {
			dir := directory{broker, move.Dirs[broker]}
			if partitions[dir] == nil {
				dirs = append(dirs, dir)
			}
			partitions[dir] = append(partitions[dir], move.TopicPartition())
		}
	}

	// The broker rejects this but remembers the directory. If not, it chooses one. It also
	// gives up an earlier replica of the partition in a failed directory.
	for _, dir := range dirs {
		_, _ = m.backend.Request(ctx, dir.broker, logDirsRequest(dir.path, partitions[dir]...))
	}
}

// logDirsRequest asks for partitions, which are ordered, to be in a directory.
func logDirsRequest(dir string, partitions ...wire.TopicPartition) *kmsg.AlterReplicaLogDirsRequest {
	var topics []kmsg.AlterReplicaLogDirsRequestDirTopic
	for i, tp := range partitions {
		if i == 0 || partitions[i-1].Topic != tp.Topic {
			topics = append(topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: tp.Topic})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}

	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	request.UnknownTags.Set(RebuildTag, nil)
	request.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: topics}}
	return request
}

func (m *Mover) moveLog(ctx context.Context, broker int32, tp wire.TopicPartition, dir string) error {
	response, err := m.backend.Request(ctx, broker, logDirsRequest(dir, tp))
	if err != nil {
		return err
	}
	for _, t := range response.(*kmsg.AlterReplicaLogDirsResponse).Topics {
		for _, p := range t.Partitions {
			return wire.Code(p.ErrorCode).Err()
		}
	}
	return nil
}

// replan replaces the plan. Balancing without a broker that may return would move
// replicas twice, so only required moves are planned while one is missing.
func (m *Mover) replan(c *balance.Cluster, p *Progress) {
	goal := m.goal
	if missing := c.Missing(goal.Remove); goal.Balance && len(missing) > 0 {
		goal.Balance = false
		p.wait("brokers %v are down; start or decommission them", missing)
	}
	if m.plan = (balance.Plan{}); !goal.IsZero() {
		m.plan = balance.NewPlan(c, goal)
		p.Planned = reasons(&m.plan)
	}
}

// electLeaders runs preferred elections for the partitions that moved, or for all.
func (m *Mover) electLeaders(ctx context.Context, c *balance.Cluster, all bool) error {
	var parts []wire.TopicPartition
	consider := func(p *balance.Partition) {
		if p != nil && !p.Reassigning() && p.Leader >= 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0]) && c.Alive(p.Replicas[0]) {
			parts = append(parts, p.TopicPartition)
		}
	}
	if all {
		for i := range c.Partitions {
			consider(&c.Partitions[i])
		}
	} else {
		for _, tp := range slices.Compact(m.elect) {
			consider(c.Partition(tp))
		}
	}
	for batch := range slices.Chunk(parts, mostMoves) {
		if err := m.backend.ElectPreferred(ctx, batch); err != nil {
			return err
		}
	}
	m.elect = nil
	return nil
}

// Discard drops the moves that have not started, so that the next Step starts none.
func (m *Mover) Discard() { m.plan = balance.Plan{} }

// Finished returns how many moves have finished since New.
func (m *Mover) Finished() int { return m.finished }
