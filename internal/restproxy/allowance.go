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

	// The rest is granted to maxAllowances requests at a time, since it would not fit for every
	// connection. One sender whose quota holds its requests up leaves some to the others.
	maxAllowances       = 160
	maxSenderAllowances = 128
)

// allowances makes requests take turns at using more than freeAllowance. A holder never waits for
// memory again, so each turn ends.
type allowances struct {
	meter   *admission.Meter
	all     semaphore.Semaphore
	waiting atomic.Int64

	mu struct {
		sync.Mutex
		bySender map[string]*senderAllowances // of those who hold or await one
	}
}

type senderAllowances struct {
	held     semaphore.Semaphore
	requests int // guarded by the lock of allowances
}

func newAllowances(limits *admission.Controller) *allowances {
	a := &allowances{all: semaphore.New(maxAllowances)}
	a.mu.bySender = map[string]*senderAllowances{}
	a.meter = limits.Meter("rest_requests", "", maxAllowances, func() (used, waiting int64) {
		return int64(len(a.all)), a.waiting.Load()
	})
	return a
}

// acquire waits for a turn, and returns the function that ends it.
func (a *allowances) acquire(ctx context.Context, sender string) (release func(), err error) {
	own := a.join(sender)
	if err := a.await(ctx, own.held); err != nil {
		a.leave(sender)
		return nil, err
	}
	if err := a.await(ctx, a.all); err != nil {
		own.held.Release()
		a.leave(sender)
		return nil, err
	}

	return func() {
		a.all.Release()
		own.held.Release()
		a.leave(sender)
	}, nil
}

func (a *allowances) await(ctx context.Context, slots semaphore.Semaphore) error {
	if slots.TryTake() {
		return nil
	}

	a.meter.Reached("HTTP produce requests wait")
	a.waiting.Add(1)
	defer a.waiting.Add(-1)
	return slots.Acquire(ctx)
}

// areAwaited reports whether any request waits for a turn.
func (a *allowances) areAwaited() bool { return a.waiting.Load() > 0 }

func (a *allowances) join(sender string) *senderAllowances {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.mu.bySender[sender]
	if own == nil {
		own = &senderAllowances{held: semaphore.New(maxSenderAllowances)}
		a.mu.bySender[sender] = own
	}
	own.requests++
	return own
}

func (a *allowances) leave(sender string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	own := a.mu.bySender[sender]
	if own.requests--; own.requests == 0 {
		delete(a.mu.bySender, sender)
	}
}
