package admission

import (
	"context"
	"sync/atomic"
	"time"
)

// stallTimeout is how long a full directory may complete no append before it counts
// as stalled.
const stallTimeout = time.Second

// Appends bounds the request memory that waits for one log directory, so that a
// stalled disk cannot take the memory of the others.
type Appends struct {
	memory    *Memory
	completed atomic.Int64
	stalledAt atomic.Int64 // the value of completed at the last timeout, plus 1
}

// Appends registers the limit of a log directory.
func (c *Controller) Appends(dir string, limit int64) *Appends {
	return &Appends{memory: c.scopedMemory("append_memory", dir, limit)}
}

// Enter charges n bytes to c, waiting while the directory makes progress. It returns
// false if the directory is stalled. Otherwise the caller must call Leave.
func (a *Appends) Enter(c *Claim, n int64) bool {
	for !a.memory.Try(c, n) {
		before := a.completed.Load()
		if a.stalledAt.Load() == before+1 {
			a.memory.Reached("the disk is stalled; rejecting its Produce requests with a retriable error")
			return false
		}
		ctx, cancel := context.WithTimeout(context.Background(), stallTimeout)
		granted := a.memory.Take(c, n, ctx.Done())
		cancel()
		if granted {
			break
		}
		c.Release()
		a.stalledAt.Store(before + 1)
	}
	return true
}

// Leave records that an append has completed.
func (a *Appends) Leave(c *Claim) {
	a.completed.Add(1)
	c.Release()
}
