package coordinator

import (
	"slices"
	"time"

	"barnabas/internal/protocol/record"
)

// backgroundAppend is a batch being written by a goroutine of its own, so that a
// stalled disk does not delay events that write nothing, such as heartbeats.
type backgroundAppend struct {
	replies []Reply // wait for the batch; owned by the shard's worker
	done    chan struct{}
	end     int64 // valid once done is closed, like err
	err     error
}

// startAppend begins to append the batch, unless an earlier append is in flight.
func (s *shard[M]) startAppend() {
	if s.appending != nil || s.batch.Count() == 0 {
		return
	}

	set, err := s.batch.Build()
	if err != nil || !s.current() {
		s.flush() // fails without I/O
		return
	}

	// The append takes the batch and the replies that wait for it. set aliases the builder's buffer, so later
	// records go to the spare builder. The two swap again only after finishAppend has seen this append return.
	a, log := &backgroundAppend{replies: s.replies, done: make(chan struct{})}, s.log
	if s.spareBatch == nil {
		s.spareBatch = record.NewBuilder(s.batchOptions(nil))
	}
	s.appending, s.replies, s.batch, s.spareBatch = a, nil, s.spareBatch, s.batch // set aliases the builder
	s.batch.Reset(s.batchOptions(nil))

	// While this flag is set, callers of Do queue their requests instead of handling them on their own goroutines,
	// where they might have to wait for this append.
	s.mu.Lock()
	s.mu.appending = true
	s.mu.Unlock()

	// Until announce, the goroutine touches no state of the shard: it has its own copy of log, and writes only a.end
	// and a.err, which the worker reads after a.done is closed. If the shard is idle then, it becomes the worker.
	s.r.running.Go(func() {
		a.end, a.err = log.Append(set, 0)
		if s.announce(a) {
			s.work()
		}
	})
}

// announce queues the end of an append. It reports whether the caller has become
// the shard's worker.
func (s *shard[M]) announce(a *backgroundAppend) (worker bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.appending = false
	close(a.done)
	if s.mu.closed { // the last event finishes it
		return false
	}

	// The event is queued and the worker role is claimed in one critical section. A worker gives up its role only
	// under the same lock, with an empty queue, so exactly one goroutine handles the event.
	s.mu.queue = append(s.mu.queue, event[M]{kind: appended, append: a})
	worker, s.mu.running = !s.mu.running, true
	return worker
}

// finishAppend waits for the append in flight, if any, and handles its result.
// It must precede any other append and any change of the machine or the log.
func (s *shard[M]) finishAppend() {
	a := s.appending
	if a == nil {
		return
	}

	// This returns only after a.done is closed, which makes it safe to read a.end and a.err. Once s.appending is
	// cleared, the append's own event does nothing if it is still queued, so the result is handled only once.
	s.serveHeartbeats(a.done)
	if s.appending = nil; a.err == nil {
		s.pause = 0
	}
	s.afterAppend(a.end, a.replies, a.err)
}

// heartbeatDelay is how long an append may keep heartbeats waiting in arrival order.
const heartbeatDelay = 100 * time.Millisecond

// serveHeartbeats waits for an append on behalf of the current event. If the disk
// stalls, it handles the queued heartbeats meanwhile.
func (s *shard[M]) serveHeartbeats(done <-chan struct{}) {
	if s.replaying {
		<-done
		return
	}

	select {
	case <-done:
		return
	case <-time.After(heartbeatDelay):
	}

	// The current event's effects may not have been applied yet. They are set aside, because each heartbeat
	// applies and resets s.effects.
	interrupted := s.effects
	s.effects = Effects{}
	defer func() { s.effects = interrupted }()
	for {
		s.handleHeartbeats()
		select {
		case <-done:
			return
		case <-s.heartbeats:
		}
	}
}

// handleHeartbeats handles the queued heartbeats, and leaves the other events in order.
func (s *shard[M]) handleHeartbeats() {
	s.next = slices.DeleteFunc(s.next, s.overtake)

	// The queue is taken out, because nothing may be called under s.mu. No second worker can start meanwhile, since
	// this goroutine keeps the role. What remains goes back in front of the events that have arrived since.
	s.mu.Lock()
	queue := s.mu.queue
	s.mu.queue = nil
	s.mu.Unlock()
	queue = slices.DeleteFunc(queue, s.overtake)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.queue = append(queue, s.mu.queue...)
}

// overtake handles an event if it needs no append, and reports whether it did.
func (s *shard[M]) overtake(e event[M]) bool {
	if e.kind == heartbeat {
		s.handle(&e)
		return true
	}

	if e.keepAlive == nil || !s.current() {
		return false
	}
	now := s.r.now()
	if !e.keepAlive(s.machine, now.stamp, &s.effects) {
		return false
	}

	s.parked[e.caller] = struct{}{}
	s.absorb(now)
	return true
}
