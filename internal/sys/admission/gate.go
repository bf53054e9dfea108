package admission

import "sync/atomic"

// Gate bounds the number of concurrent calls. A nil Gate admits all.
type Gate struct {
	meter   *Meter
	callers atomic.Int64 // admitted or waiting
	handoff chan struct{}
}

// Gate registers a limit on concurrent calls.
func (c *Controller) Gate(resource, scope string, limit int) *Gate {
	g := &Gate{handoff: make(chan struct{}, limit)}
	g.meter = c.Meter(resource, scope, int64(limit), func() (used, waiting int64) {
		callers := g.callers.Load()
		used = min(callers, int64(limit))
		return used, callers - used
	})
	return g
}

// Enter waits for a slot. Unlike a blocked system call, it holds no thread. The
// caller must not enter the gate again before it calls Leave.
func (g *Gate) Enter() {
	if g != nil && g.callers.Add(1) > g.meter.limit {
		g.meter.Reached("calls wait for a slot")
		<-g.handoff
	}
}

// EnterIfSpare takes a slot for a call that nobody waits for, and reports whether it did. Half of the
// slots must be free, so that the next callers of Enter find one too.
func (g *Gate) EnterIfSpare() bool {
	if g == nil {
		return true
	}

	for {
		callers := g.callers.Load()
		if callers >= g.meter.limit/2 {
			return false
		}
		if g.callers.CompareAndSwap(callers, callers+1) {
			return true
		}
	}
}

// Leave releases a slot, to the first waiter if there is one.
func (g *Gate) Leave() {
	if g != nil && g.callers.Add(-1) >= g.meter.limit {
		g.handoff <- struct{}{}
	}
}
