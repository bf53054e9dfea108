package coordinator

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/wakeup"
)

// phase is the lifecycle state of a shard.
type phase int8

const (
	idle    phase = iota // not led here
	loading              // led, and being loaded
	serving
	failed // led, but loading or an append failed; loaded again soon
)

// errorCode is the error for requests in a phase that serves none.
func (p phase) errorCode() wire.Code {
	switch p {
	case loading:
		return wire.CoordinatorLoadInProgress
	case failed:
		return wire.CoordinatorNotAvailable
	default:
		return wire.NotCoordinator
	}
}

type eventKind int8

const (
	request   eventKind = iota
	heartbeat           // a request that may overtake those that wait for the disk
	forgotten
	elected
	resigned
	loaded
	appended
	committed
	tick
	ended
)

type event[M Machine] struct {
	kind   eventKind
	caller Caller
	decide func(M, time.Time, *Effects)
	log    Log
	run    uint64 // of elected and loaded: the load that the event belongs to
	result loadResult[M]
	seq    uint64 // of committed
	code   wire.Code
	append *backgroundAppend // of appended

	keepAlive func(M, time.Time, *Effects) bool // of a request; see Runtime.DoOrKeepAlive
}

// shard is one partition of the internal topic.
type shard[M Machine] struct {
	r          *Runtime[M]
	partition  int32
	heartbeats wakeup.Signal // one has been queued

	mu struct {
		sync.Mutex // guards what follows
		queue      []event[M]
		running    bool // a goroutine is draining the queue
		phase      phase
		run        uint64 // counts the loads; an older one's result is discarded
		epoch      int32  // of the last election
		closed     bool
		appending  bool // a background append has not returned
	}

	// The remaining fields belong to the goroutine that drains the queue.
	run      uint64 // of the machine; 0 for none
	machine  M
	log      Log
	position int64
	timers   timers
	parked   map[Caller]struct{} // held by the machine, awaiting a reply
	effects  Effects
	batch    *record.Builder
	replies  []Reply        // wait for the records in batch
	pending  []pendingBatch // appended, not committed; in order
	seq      uint64         // of the last pending batch
	wake     *time.Timer
	armed    time.Time     // when wake fires; zero: it does not
	reload   time.Time     // when to load again; zero: never
	pause    time.Duration // the last reload backoff; zero once an append succeeds
	spare    []event[M]
	next     []event[M] // the rest of the current round

	replaying  bool              // the machine has seen only some records of the current event
	appending  *backgroundAppend // nil if none is in flight
	spareBatch *record.Builder   // holds its records
}

// pendingBatch is an appended batch and the replies that wait for its commit.
type pendingBatch struct {
	seq      uint64
	end      int64 // the offset after it
	replies  []Reply
	deadline time.Time // of the callers among replies; zero if there are none
}

func newShard[M Machine](r *Runtime[M], partition int32) *shard[M] {
	s := &shard[M]{r: r, partition: partition, heartbeats: wakeup.NewSignal(), parked: make(map[Caller]struct{})}
	s.batch = record.NewBuilder(s.batchOptions(nil))
	return s
}

func (s *shard[M]) phase() phase {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.phase
}

// enqueue adds an event. It returns false after close.
func (s *shard[M]) enqueue(e event[M]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.enqueueLocked(e)
}

func (s *shard[M]) enqueueLocked(e event[M]) bool {
	if s.mu.closed {
		return false
	}
	s.mu.queue = append(s.mu.queue, e)
	if e.kind == heartbeat || e.keepAlive != nil {
		s.heartbeats.Wake()
	}
	if !s.mu.running {
		s.mu.running = true
		s.r.running.Go(s.work)
	}
	return true
}

// do handles a request. If the shard is idle, it does so on the caller's goroutine,
// which saves a handoff.
func (s *shard[M]) do(e event[M]) {
	s.mu.Lock()
	p := s.mu.phase
	ok := p == serving && !s.mu.closed
	here := ok && !s.mu.running && !s.mu.appending
	if here {
		s.mu.running = true
		s.r.running.Add(1)
	} else if ok {
		s.enqueueLocked(e)
	}
	s.mu.Unlock()
	switch {
	case here:
		s.workHere(&e)
	case ok:
	case p == serving:
		e.caller.Fail(wire.NotCoordinator)
	default:
		e.caller.Fail(p.errorCode())
	}
}

func (s *shard[M]) elected(log Log) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Another broker may have led in an epoch that this one never heard of, and sent transaction
	// markers in it. The old machine's markers would then be rejected for good, and their
	// transactions would hang. A load sends them again, in the new epoch (invariant 8).
	mayBeFenced := s.r.o.FencedByEpoch && log.Epoch() > s.mu.epoch+1
	s.mu.epoch = log.Epoch()
	if s.mu.phase != idle && !mayBeFenced {
		return
	}

	s.mu.phase = loading
	s.mu.run++
	s.enqueueLocked(event[M]{kind: elected, log: log, run: s.mu.run})
}

func (s *shard[M]) resigned() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.phase == idle {
		return
	}
	s.mu.phase = idle
	s.mu.run++
	s.enqueueLocked(event[M]{kind: resigned})
}

func (s *shard[M]) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.phase = idle
	s.mu.run++
	s.enqueueLocked(event[M]{kind: ended})
	s.mu.closed = true
}

// work handles events until there are none.
func (s *shard[M]) work() {
	for s.round() {
	}
}

// workHere handles one event on the caller's goroutine, and leaves later ones to a
// worker: the caller may serve many connections, and they may block. A panic must
// crash the process, as it does on the shard's own goroutine: a caller that recovered
// would leave the queue without a worker forever.
func (s *shard[M]) workHere(e *event[M]) {
	defer s.r.running.Done()
	defer func() {
		if p := recover(); p != nil {
			stack := debug.Stack()
			go panic(fmt.Sprintf("%v\n%s", p, stack))
			select {}
		}
	}()
	s.handle(e)
	s.startAppend()
	s.arm()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.running = len(s.mu.queue) > 0; s.mu.running {
		s.r.running.Go(s.work)
	}
}

// round handles the queued events. If there are none, it gives up the worker role and
// returns false.
func (s *shard[M]) round() bool {
	s.mu.Lock()
	if len(s.mu.queue) == 0 {
		s.mu.running = false
		s.mu.Unlock()
		return false
	}
	queue := s.mu.queue
	s.mu.queue = s.spare
	s.mu.Unlock()
	for s.next = queue; len(s.next) > 0; {
		e := &s.next[0]
		s.next = s.next[1:]
		s.handle(e)
	}
	clear(queue)
	s.spare = queue[:0]
	s.startAppend()
	s.arm()
	return true
}

// handle processes one event. Only the goroutine with the worker role (s.mu.running) calls it.
func (s *shard[M]) handle(e *event[M]) {
	now := s.r.now()
	switch e.kind {
	case request, heartbeat:
		// The machine may have been dropped, or leadership lost, while the request was queued.
		if !s.current() {
			e.caller.Fail(wire.NotCoordinator)
			return
		}

		// The machine may reply in a later event. Until then the caller stays parked, so
		// that the shard can fail it if the machine is dropped (invariant 5).
		s.parked[e.caller] = struct{}{}
		e.decide(s.machine, now.stamp, &s.effects)
		s.absorb(now)

	case forgotten:
		delete(s.parked, e.caller)

	case elected:
		// The result of an append in flight belongs to the old machine and the old log,
		// so the shard handles it before it replaces them.
		s.finishAppend()
		s.drop(wire.NotCoordinator)
		s.log, s.pause = e.log, 0
		s.load(e.run)

	case resigned:
		s.finishAppend()
		s.drop(wire.NotCoordinator)

	case loaded:
		s.install(e, now)

	case appended:
		// An earlier event may have finished this append already. Waiting for a later
		// append in its place would block the shard (invariant 7).
		if e.append == s.appending {
			s.finishAppend()
		}

	case committed:
		s.settle(e.seq, e.code)

	case tick:
		s.armed = time.Time{}
		s.expire(now)

	case ended:
		s.finishAppend()
		s.drop(wire.NotCoordinator)

		// A closed shard accepts no more events, so it would never learn that a pending
		// batch is committed, and the batch's callers would wait forever.
		for _, f := range s.pending {
			s.fail(f.replies, wire.NotCoordinator)
		}
		s.pending = nil
		if s.wake != nil {
			s.wake.Stop()
		}
	}
}

// current reports whether there is a machine and, as far as this broker knows, its
// period of leadership continues.
func (s *shard[M]) current() bool {
	if s.run == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run == s.mu.run
}

// hasCaller reports whether r is a response and not a command.
func hasCaller(r Reply) bool { return r.To != nil }

// expire handles the timers and commit deadlines that are due.
func (s *shard[M]) expire(now moment) {
	for i := range s.pending {
		if f := &s.pending[i]; !f.deadline.IsZero() && !f.deadline.After(now.local) {
			s.fail(f.replies, wire.RequestTimedOut)
			f.replies = slices.DeleteFunc(f.replies, hasCaller) // commands still wait
			f.deadline = time.Time{}
		}
	}
	if !s.reload.IsZero() && !s.reload.After(now.local) {
		s.reload = time.Time{}
		s.loadAgain()
	}
	for s.current() {
		t, ok := s.timers.next(now.local)
		if !ok {
			return
		}
		s.machine.Expired(t, now.stamp, &s.effects)
		s.absorb(now)
	}
}

// absorb applies an event's effects.
func (s *shard[M]) absorb(now moment) {
	e := &s.effects
	defer e.Reset()

	for _, line := range e.Lines {
		s.r.events.Info(line.Message, line.Args...)
	}
	for _, t := range e.Timers {
		if t.At.IsZero() {
			s.timers.stop(t.Timer)
		} else {
			s.timers.set(t.Timer, now.toLocal(t.At))
		}
	}

	// The records come before the replies. Unless a reply is immediate, it joins the newest batch that is not
	// committed, because its decision may have seen any record up to there (invariant 2).
	s.replay(now.stamp.UnixMilli())
	for _, reply := range e.Replies {
		if _, ok := s.parked[reply.To]; !ok && (reply.To != nil || s.run == 0) {
			continue // forgotten, or failed with the append
		}
		delete(s.parked, reply.To)

		switch {
		case reply.Now, s.batch.Count() == 0 && s.appending == nil && len(s.pending) == 0:
			s.send(reply)
		case s.batch.Count() > 0:
			s.replies = append(s.replies, reply)
		case s.appending != nil:
			s.appending.replies = append(s.appending.replies, reply)
		default:
			last := &s.pending[len(s.pending)-1]
			if hasCaller(reply) && last.deadline.IsZero() {
				last.deadline = now.local.Add(s.r.o.CommitTimeout())
			}
			last.replies = append(last.replies, reply)
		}
	}
}
