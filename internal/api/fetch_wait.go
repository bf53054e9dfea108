package api

import "time"

// fetchWait is the state of a fetch that waits for records (Kafka's DelayedFetch). The
// goroutine that clears fetchSet.mu.parked resumes it.
type fetchWait struct {
	parked    bool // has been parked once: timers and others may hold it
	queued    bool // has been parked behind another request of its session
	timer     *time.Timer
	resume    func(*Request)
	expired   bool // guarded by set.mu: max_wait is over
	cancelled bool // guarded by session.mu while queued, then by set.mu: the client is gone
}

func (w *fetchWait) stop() {
	if w.timer != nil {
		w.timer.Stop()
	}
}

// park suspends the request until a partition changes or max_wait expires. The caller
// must not touch f afterwards.
func (f *fetching) park() {
	if !f.wait.parked {
		f.wait.parked = true
		f.wait.resume = f.wakened
		if !f.wait.queued {
			f.q.Cancel = f.cancel
			f.q.ReleaseFrame()
		}
		f.wait.timer = time.AfterFunc(f.waitLimit(), f.expire)
		if !f.set.persistent {
			f.set.subscribe()
			f.read() // changes from before the subscription are not signaled
		}
	}

	for {
		if f.enough() {
			f.respond()
			return
		}

		if f.incremental {
			for i := range f.results { // the next read must return these again
				f.set.mark(f.results[i].of)
			}
		}
		found := f.bytes
		f.dropResults()
		if f.set.park(f, found) {
			return
		}

		f.read()
		if f.over() {
			f.respond()
			return
		}
	}
}

// park registers f as waiting, unless a partition has changed since its last read or
// its wait is over.
func (s *fetchSet) park(f *fetching, found int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.changes != s.mu.seen || f.wait.expired || f.wait.cancelled || f.drainedLocked() {
		return false
	}
	s.mu.parked, s.mu.bytes = f, found
	return true
}

func (f *fetching) over() bool {
	f.set.mu.Lock()
	defer f.set.mu.Unlock()
	return f.wait.expired || f.wait.cancelled || f.drainedLocked()
}

// wakened reads again, on the connection's writing goroutine.
func (f *fetching) wakened(*Request) {
	f.read()
	if f.over() || f.enough() {
		f.respond()
		return
	}
	f.park()
}

// expire ends the wait with the records found so far.
func (f *fetching) expire() { f.end(&f.wait.expired) }

// cancel ends the wait because the client is gone.
func (f *fetching) cancel() { f.end(&f.wait.cancelled) }

// cancelQueued is cancel for a request that may still wait for its turn.
func (f *fetching) cancelQueued(s *fetchSession) {
	s.mu.Lock()
	begun := f.set != nil
	if !begun {
		f.wait.cancelled = true
	}
	s.mu.Unlock()
	if begun {
		f.cancel()
	}
}

func (f *fetching) end(why *bool) {
	s := f.set
	s.mu.Lock()
	*why = true
	mine := s.mu.parked == f
	if mine {
		s.mu.parked = nil
	}
	s.mu.Unlock()
	if mine {
		f.q.Later(f.wait.resume)
	}
}
