package health

import (
	"sync"
	"sync/atomic"
)

// Thresholds of a log directory whose writes complete, but slowly, in ticks.
const (
	slowWriteTicks = 3 // a write that sees this many has taken over a third of the timeout
	// warningTicks lets the peers test their disks between the warning and the fault.
	warningTicks = checkTicks + 2
)

// crawl tracks a run of slow writes in one log directory. Any fast write ends it, so a
// disk that is merely busy has none.
type crawl struct {
	running atomic.Bool // spares a fast write the lock
	mu      sync.Mutex  // guards the run
	run     slowRun
}

// slowRun counts slow writes that followed each other. One stall delays many at once.
type slowRun struct {
	writes              int
	began, warned, last int64 // ticks
	checked             int64 // the tick at which the last slow check ended
}

// wrote records a write that began and ended at the given ticks. A fast write ends the run. A slow one
// starts a new run if there is none or it has lapsed. Otherwise it counts only if it began after the
// last counted one ended, so that the writes delayed by one stall count once.
func (c *crawl) wrote(began, ended int64) {
	slow := ended-began >= slowWriteTicks
	if !slow && !c.running.Load() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running.Store(slow)
	r := &c.run
	switch {
	case !slow:
		*r = slowRun{}
	case r.writes == 0 || r.lapsed(began):
		*r = slowRun{writes: 1, began: began, last: ended}
	case began >= r.last:
		if r.writes, r.last = r.writes+1, ended; r.writes == 2 {
			r.warned = ended
		}
	}
}

// checked records a check of the directory between two ticks. A slow one prolongs a fault, which
// would otherwise lapse while the demoted broker has no records to write.
func (c *crawl) checked(began, ended int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, fault := c.run.state(began); fault && ended-began >= slowWriteTicks {
		c.run.checked = ended
	}
}

// state reports whether the run is worth a warning, and whether it is a fault.
func (c *crawl) state(now int64) (slow, fault bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.run.state(now)
}

func (r slowRun) lapsed(now int64) bool { return now-max(r.last, r.checked) >= errorHoldTicks }

func (r slowRun) state(now int64) (slow, fault bool) {
	slow = r.writes >= 2 && !r.lapsed(now)
	return slow, slow && r.last-r.began >= stalledTicks && r.last-r.warned >= warningTicks
}
