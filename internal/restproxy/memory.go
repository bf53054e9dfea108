package restproxy

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/admission"
)

const (
	// memoryBudget is shared by all requests. The largest request costs just under half of it, so
	// that it is admitted when the proxy is idle.
	memoryBudget = 100 << 20

	// bodyCost is the memory per byte of a body: its compact text, its decoded values and its batches.
	bodyCost   = 3
	recordCost = 128
	headerCost = 64
)

var errNoMemory = fail(http.StatusServiceUnavailable, "The proxy has no memory for this request now. Nothing was stored; send it again.")

// budget divides memoryBudget among senders. Nobody waits for it, because the holders may be waiting
// for a slow network or a quota.
type budget struct {
	meter *admission.Meter
	mu    struct {
		sync.Mutex
		used     int64
		bySender map[string]int64 // has no zeros
		denied   time.Time        // when a request last did not fit
	}
}

func newBudget(limits *admission.Controller) *budget {
	b := &budget{}
	b.mu.bySender = map[string]int64{}
	b.meter = limits.Meter("rest_request_memory", "", memoryBudget, func() (used, waiting int64) { return b.inUse(), 0 })
	return b
}

func (b *budget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used
}

// wasShort reports whether a request has been denied its memory within the last period.
func (b *budget) wasShort(period time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Since(b.mu.denied) < period
}

// try gives a sender n bytes, if it could have later ones too and still leave as much free as it
// holds. Its only request need leave nothing free, since none costs over half of the budget. One sender
// thus always leaves room for another's largest request. held is what the request has already.
func (b *budget) try(sender string, held, n, later int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	keepFree := b.mu.bySender[sender] + n + later
	if isOnlyRequest := b.mu.bySender[sender] == held; isOnlyRequest && keepFree <= memoryBudget/2 {
		keepFree = 0
	}
	if memoryBudget-b.mu.used-n-later < keepFree {
		b.mu.denied = time.Now()
		return false
	}

	b.mu.used += n
	b.mu.bySender[sender] += n
	return true
}

// claim is the memory of one request. It belongs to the request's goroutine.
type claim struct {
	budget        *budget
	allowances    *allowances
	wanted        context.Context // its end ends the wait for an allowance
	sender, topic string

	cost    int64  // includes the allowance
	endTurn func() // releases the allowance

	// Any goroutine may read these.
	hasAllowance atomic.Bool
	ofBudget     atomic.Int64 // the cost beyond the allowance
}

func beyondAllowance(cost int64) int64 { return max(cost-requestAllowance, 0) }

// take adds n bytes. later is how many more the request is known to need. They are not reserved, so
// a declared length costs nothing. They only make a request that has just begun give way to one
// that is nearly complete, without which many large requests could all fail halfway.
func (c *claim) take(n, later int64) (err error) {
	if c.cost+n > freeAllowance && !c.hasAllowance.Load() {
		if c.endTurn, err = c.allowances.acquire(c.wanted, stream{c.sender, c.topic}); err != nil {
			return errAbandoned
		}
		c.hasAllowance.Store(true)
	}

	shared := beyondAllowance(c.cost+n) - beyondAllowance(c.cost)
	if shared > 0 && !c.budget.try(c.sender, c.ofBudget.Load(), shared, later) {
		c.budget.meter.Reached("rejecting HTTP produce requests")
		return errNoMemory
	}
	c.cost += n
	c.ofBudget.Add(shared)
	return nil
}

// admit adds n bytes, which are all that the request is known to need.
func (c *claim) admit(n int64) error { return c.take(n, 0) }

// release frees all memory of the request. It may be called again.
func (c *claim) release() {
	c.reset()
	if c.hasAllowance.Swap(false) {
		c.endTurn()
	}
}

// reset forgets the cost so far. The request keeps its allowance, and so need not wait again.
func (c *claim) reset() {
	shared := c.ofBudget.Swap(0)
	c.cost = 0
	if shared == 0 {
		return
	}

	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.used -= shared
	if b.mu.bySender[c.sender] -= shared; b.mu.bySender[c.sender] == 0 {
		delete(b.mu.bySender, c.sender)
	}
}
