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

// Leave releases a slot, to the first waiter if there is one.
func (g *Gate) Leave() {
	if g != nil && g.callers.Add(-1) >= g.meter.limit {
		g.handoff <- struct{}{}
	}
}
