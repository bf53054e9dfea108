package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/protocol/problem"
)

var errCheckTimeout = errors.New("it timed out")

// source runs one check at a time, however many callers there are.
type source struct {
	name  string
	check problem.Source
	// lasts, if set, returns for how long a result may stand in for those of later samples.
	lasts func() time.Duration

	mu struct {
		sync.Mutex
		next    *run      // has not begun, so callers may still join it
		started time.Time // of the current run; zero if the source has no goroutine
		last    *run      // the latest that has ended, if lasts is set
		expires time.Time // when samples stop using it
	}
}

// run is one call of a check. Its callers share the result, and must not change it.
type run struct {
	deadline time.Time     // the latest of its callers; guarded by source.mu until the run begins
	done     chan struct{} // closed once problems and err are set
	problems []problem.Problem
	err      error
}

// callAll returns a run of each source, which is that of join or of sample. It waits for them until soon after ctx ends.
func callAll(ctx context.Context, sources []*source, begin func(*source, time.Time) *run) []*run {
	deadline, bounded := ctx.Deadline()
	if !bounded {
		deadline = time.Now().Add(longestCheck)
	}
	runs := make([]*run, len(sources))
	for i, s := range sources {
		runs[i] = begin(s, deadline)
	}

	if !await(ctx, runs) {
		late, cancel := context.WithTimeout(context.Background(), lateResult)
		defer cancel()
		await(late, runs)
	}
	return runs
}

// await reports whether all runs have ended before ctx.
func await(ctx context.Context, runs []*run) bool {
	for _, r := range runs {
		select {
		case <-r.done:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// result does not wait.
func (r *run) result() ([]problem.Problem, error) {
	select {
	case <-r.done:
		return r.problems, r.err
	default:
		return nil, errCheckTimeout
	}
}

// sample is join for the periodic callers, which accept a recent result of a costly check.
func (s *source) sample(deadline time.Time) *run {
	s.mu.Lock()
	last, expires := s.mu.last, s.mu.expires
	s.mu.Unlock()
	if time.Now().Before(expires) {
		return last
	}
	return s.join(deadline)
}

// join returns a run that begins after the call does, so that it shows the effect of a remedy that the
// caller has just applied.
func (s *source) join(deadline time.Time) *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.next == nil {
		s.mu.next = &run{done: make(chan struct{})}
	}
	if deadline.After(s.mu.next.deadline) {
		s.mu.next.deadline = deadline
	}
	if s.mu.started.IsZero() {
		s.mu.started = time.Now()
		go s.work()
	}
	return s.mu.next
}

func (s *source) work() {
	for r := s.takeNext(); r != nil; r = s.takeNext() {
		r.execute(s.check)
		if s.lasts != nil && r.err == nil {
			expires := time.Now().Add(s.lasts())
			s.mu.Lock()
			s.mu.last, s.mu.expires = r, expires
			s.mu.Unlock()
		}
	}
}

// takeNext returns nil, and marks the source as idle, if no run is pending.
func (s *source) takeNext() *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.mu.next
	s.mu.next = nil
	s.mu.started = time.Now()
	if r == nil {
		s.mu.started = time.Time{}
	}
	return r
}

// hangs reports whether the current run has taken longer than any caller waits.
func (s *source) hangs() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.mu.started.IsZero() && time.Since(s.mu.started) > longestCheck+lateResult
}

func (r *run) execute(check problem.Source) {
	defer close(r.done)
	defer func() {
		// As in a request's handler, a bug must not let any client stop the broker.
		if cause := recover(); cause != nil {
			r.err = fmt.Errorf("panic: %v", cause)
		}
	}()
	ctx, cancel := context.WithDeadline(context.Background(), r.deadline)
	defer cancel()
	r.problems, r.err = check(ctx)
}
