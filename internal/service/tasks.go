package service

import (
	"context"
	"sync"
	"sync/atomic"
)

// Tasks owns the goroutines that handlers and services start.
type Tasks struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu struct {
		sync.Mutex // keeps Go from adding to running once Close waits for it
		closed     bool
	}
}

// NewTasks returns Tasks without any goroutine. Close must be called.
func NewTasks() *Tasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &Tasks{ctx: ctx, cancel: cancel}
}

// Go runs f on a new goroutine, which Close waits for. Close cancels ctx. After Close,
// Go returns false and does not run f.
func (t *Tasks) Go(f func(ctx context.Context)) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return false
	}
	t.running.Go(func() { f(t.ctx) })
	return true
}

// Context returns the context that Close cancels. Whatever waits on a connection's
// goroutine must watch it, because shutdown waits for that goroutine.
func (t *Tasks) Context() context.Context { return t.ctx }

// Close cancels the goroutines and waits for them. It may be called more than once.
func (t *Tasks) Close() {
	t.mu.Lock()
	t.mu.closed = true
	t.mu.Unlock()
	t.cancel()
	t.running.Wait()
}

// InParallel calls f for 0 to n-1, a bounded number at a time.
func InParallel(n int, f func(i int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, 16) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				f(i)
			}
		})
	}
	workers.Wait()
}
