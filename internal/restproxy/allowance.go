package restproxy

import (
	"context"
	"sync"
	"sync/atomic"

	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/semaphore"
)

const (
	// requestAllowance is what each request may use outside the budget. Thus no large or slow
	// request can make a small one fail.
	requestAllowance = 512 << 10
	// freeAllowance is the part of it that is granted at once. The limit on connections bounds the sum.
	freeAllowance = 64 << 10

	// The rest is granted to so many requests at a time, since it would not fit for every connection.
	sharedAllowances = 128
	// Requests that a quota or a frozen leader holds up can take all of those. These are kept for
	// other streams, each of which gets at most one.
	reservedAllowances = 32
)

// stream is one sender's requests to one topic. What holds up one of them tends to hold up all.
type stream struct{ sender, topic string }

// allowances makes requests take turns at using more than freeAllowance. A holder never waits for
// memory again, so each turn ends.
type allowances struct {
	meter            *admission.Meter
	shared, reserved semaphore.Semaphore
	waiting          atomic.Int64

	mu struct {
		sync.Mutex
		byStream map[stream]*reservation // of those who hold or await an allowance
	}
}

// reservation is a stream's right to one of the reserved allowances.
type reservation struct {
	right    semaphore.Semaphore
	requests int // guarded by the lock of allowances
}

func newAllowances(limits *admission.Controller) *allowances {
	a := &allowances{shared: semaphore.New(sharedAllowances), reserved: semaphore.New(reservedAllowances)}
	a.mu.byStream = map[stream]*reservation{}
	a.meter = limits.Meter("rest_requests", "", sharedAllowances+reservedAllowances, func() (used, waiting int64) {
		return int64(len(a.shared) + len(a.reserved)), a.waiting.Load()
	})
	return a
}

// acquire waits for a turn, and returns the function that ends it.
func (a *allowances) acquire(ctx context.Context, s stream) (release func(), err error) {
	if a.shared.TryTake() {
		return a.shared.Release, nil
	}

	a.meter.Reached("HTTP produce requests wait")
	a.waiting.Add(1)
	defer a.waiting.Add(-1)

	own := a.join(s)
	select {
	case own.right <- struct{}{}:
		return a.acquireEither(ctx, func() {
			own.right.Release()
			a.leave(s)
		})
	case a.shared <- struct{}{}:
		a.leave(s)
		return a.shared.Release, nil
	case <-ctx.Done():
		a.leave(s)
		return nil, ctx.Err()
	}
}

// acquireEither waits for an allowance of either kind. The stream's right is returned as soon as it is not needed.
func (a *allowances) acquireEither(ctx context.Context, returnRight func()) (release func(), err error) {
	select {
	case a.reserved <- struct{}{}:
		return func() {
			a.reserved.Release()
			returnRight()
		}, nil
	case a.shared <- struct{}{}:
		returnRight()
		return a.shared.Release, nil
	case <-ctx.Done():
		returnRight()
		return nil, ctx.Err()
	}
}

// areAwaited reports whether any request waits for a turn.
func (a *allowances) areAwaited() bool { return a.waiting.Load() > 0 }

// areScarce reports whether three quarters of the reserved allowances are in use.
func (a *allowances) areScarce() bool { return len(a.reserved) >= reservedAllowances*3/4 }

// areExhausted reports whether a request of a further stream would have to wait too.
func (a *allowances) areExhausted() bool {
	return len(a.reserved) == reservedAllowances && a.areAwaited()
}

func (a *allowances) join(s stream) *reservation {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.mu.byStream[s]
	if own == nil {
		own = &reservation{right: semaphore.New(1)}
		a.mu.byStream[s] = own
	}
	own.requests++
	return own
}

func (a *allowances) leave(s stream) {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.mu.byStream[s]
	if own.requests--; own.requests == 0 {
		delete(a.mu.byStream, s)
	}
}
