package restproxy

import (
	"net/http"
	"sync"

	"barnabas/internal/sys/admission"
)

const (
	// memoryBudget is shared by all requests. The largest request costs just under half of it, so
	// that it is admitted when the proxy is idle.
	memoryBudget = 100 << 20
	// requestAllowance is what each request may use outside the budget. The limit on connections
	// bounds the sum. Thus no large or slow request can keep a small one out.
	requestAllowance = 512 << 10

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
	}
}

func newBudget(limits *admission.Controller) *budget {
	b := &budget{}
	b.mu.bySender = map[string]int64{}
	b.meter = limits.Meter("rest_request_memory", "", memoryBudget, func() (used, waiting int64) {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.mu.used, 0
	})
	return b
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
		return false
	}

	b.mu.used += n
	b.mu.bySender[sender] += n
	return true
}

// claim is the memory of one request. It belongs to the request's goroutine.
type claim struct {
	budget *budget
	sender string
	cost   int64 // includes the allowance
}

func beyondAllowance(cost int64) int64 { return max(cost-requestAllowance, 0) }

// take adds n bytes. later is how many more the request is known to need. They are not reserved, so
// a declared length costs nothing. They only make a request that has just begun give way to one
// that is nearly complete, without which many large requests could all fail halfway.
func (c *claim) take(n, later int64) error {
	shared := beyondAllowance(c.cost+n) - beyondAllowance(c.cost)
	if shared > 0 && !c.budget.try(c.sender, beyondAllowance(c.cost), shared, later) {
		c.budget.meter.Reached("rejecting HTTP produce requests")
		return errNoMemory
	}
	c.cost += n
	return nil
}

func (c *claim) release() {
	shared := beyondAllowance(c.cost)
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
