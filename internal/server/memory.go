package server

import (
	"strings"
	"time"

	"barnabas/internal/api"
	"barnabas/internal/sys/admission"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Frames up to smallFrame are charged only once they are complete, so a slow
	// sender cannot hold the reserve. The connection limit bounds their memory.
	smallFrame = 16 << 10
	// Responses above smallResponse are charged while they are sent.
	smallResponse = 64 << 10

	maxDefaultBudget = 256 << 20
	minBudget        = 4 << 20
)

// budgets is the server's memory. The budgets are separate so that exhausting one
// delays only its own kind of traffic.
type budgets struct {
	requests  *admission.Memory // frames and decoded requests
	reserve   *admission.Memory // small requests and brokers, once requests is exhausted
	overflow  *admission.Memory // large requests other than Produce, once requests is exhausted
	login     *admission.Memory // large frames before authentication
	responses *admission.Memory
}

// DefaultBudget is the default of queued.max.request.bytes under a memory limit.
// Buffer pools and garbage take a multiple of what is in use.
func DefaultBudget(memoryLimit int64) int64 {
	return min(max(memoryLimit/8, minBudget), maxDefaultBudget)
}

func newBudgets(o *Options) budgets {
	share := DefaultBudget(o.MemoryLimit)
	return budgets{
		requests:  o.Admission.Memory("request_memory", o.QueuedBytes),
		reserve:   o.Admission.Memory("reserve_memory", max(share/4, minBudget)),
		overflow:  o.Admission.Memory("overflow_memory", max(share/4, minBudget)),
		login:     o.Admission.Memory("login_memory", max(share/16, minBudget)),
		responses: o.Admission.Memory("response_memory", max(share/2, minBudget)),
	}
}

// budgetForLarge returns the budget for a frame above smallFrame. That is login before authentication,
// and otherwise normally requests. When requests is exhausted, a broker on the inter-broker listener may
// use the reserve, and a request other than Produce may use overflow, so that neither waits behind
// producers.
func (c *conn) budgetForLarge(f *frame) *admission.Memory {
	b, cost := &c.s.memory, int64(f.size)*int64(1+f.api.Expansion)
	switch {
	case c.in.authenticating():
		return b.login
	case c.listener.InterBroker && b.requests.Waiting() > 0 && b.reserve.Used() < b.reserve.Limit()/2 && c.mayBeBroker():
		return b.reserve
	case !c.isBulk(f) && b.requests.Used()+cost > b.requests.Limit() && int64(f.size) <= b.overflow.Limit() &&
		(cost <= c.s.o.MemoryLimit/8 || api.FromController(f.api.Key)):
		return b.overflow // producers may hold the rest for as long as a disk stalls
	}
	return b.requests
}

// smallCost is the memory of a small frame and its decoded request.
func smallCost(f *frame) int64 { return int64(bufferSize(f.size) + f.api.Expansion*f.size) }

// trySmall charges a small frame without waiting. Producers and unauthenticated
// clients leave half of the reserve to heartbeats, metadata and replication.
func (c *conn) trySmall(f *frame) bool {
	b, n := &c.s.memory, smallCost(f)
	if b.requests.Try(&f.claim, n) {
		return true
	}
	if c.isBulk(f) {
		return b.reserve.TryLeaving(&f.claim, n, b.reserve.Limit()/2)
	}
	return b.reserve.Try(&f.claim, n)
}

func (c *conn) isBulk(f *frame) bool {
	return f.api.Key == int16(kmsg.Produce) || c.in.authenticating()
}

// admit charges the memory that a complete frame needs to be handled, waiting for it if necessary. It
// returns false if a hang-up or the shutdown interrupts the wait.
func (c *conn) admit(r *request, f *frame) bool {
	b := &c.s.memory
	from, n := f.budget, int64(f.api.Expansion)*int64(f.size)
	if f.budget == nil { // a small frame
		if from, n = b.reserve, smallCost(f); f.paid || c.trySmall(f) {
			n = 0
		} else if c.isBulk(f) {
			from = b.requests
		}
	}
	r.claim = f.claim
	if !c.take(r, from, &r.claim, n) {
		return false
	}
	// The size of a response is unknown until it is built, so this takes one byte.
	// That holds requests back while the response budget is exhausted.
	return f.paid || !listsState[f.api.Key] || c.take(r, b.responses, &r.responseClaim, 1)
}

// take adds n bytes to claim, and counts a wait for them as the request's RequestQueue phase. It returns
// false if the wait is interrupted.
func (c *conn) take(r *request, from *admission.Memory, claim *admission.Claim, n int64) bool {
	if n == 0 || from.Try(claim, n) {
		return true
	}
	defer r.mark(RequestQueue)
	return from.Take(claim, n, c.interrupted)
}

// listsState marks the APIs whose response grows with the cluster's state rather
// than with the request.
var listsState = func() (lists [apiKeys]bool) {
	for _, a := range api.All() {
		lists[a.Key] = strings.HasPrefix(a.Name, "Describe") || strings.HasPrefix(a.Name, "List")
	}
	lists[kmsg.Metadata], lists[kmsg.OffsetFetch], lists[kmsg.ConsumerGroupDescribe] = true, true, true
	lists[kmsg.StreamsGroupDescribe] = true
	lists[kmsg.ListOffsets] = false
	return lists
}()

// fitsProcess reports whether a frame and its decoded request are estimated to fit in half of the
// process's memory limit. The controller's requests are exempt: the broker cannot work without them, and
// large ones are decoded only for an authorized sender.
func (s *Server) fitsProcess(a *api.API, size int) bool {
	return int64(size)*int64(1+a.Expansion) <= s.o.MemoryLimit/2 || api.FromController(a.Key)
}

// sendLarge charges and sends a response that exceeds smallResponse without its inserts. If the write
// stalls while other requests wait for response memory, the client is disconnected.
func (c *conn) sendLarge(r *request) error {
	budget := c.s.memory.responses
	budget.Charge(&r.responseClaim, int64(cap(r.W.B)))
	if c.out.parked { // the write does not block
		return c.out.send(r.W.B, r.Inserts)
	}
	sent := make(chan struct{})
	defer close(sent)
	c.s.conns.Go(func() {
		tick := time.NewTicker(c.s.o.Stall / stallChecks)
		defer tick.Stop()
		for last := int64(-1); ; {
			select {
			case <-sent:
				return
			case <-tick.C:
			}
			now := c.writes.Load()
			if now == last && budget.Waiting() > 0 {
				budget.Reached("closing a connection that does not read its response")
				c.hangUp()
				return
			}
			last = now
		}
	})
	return c.out.send(r.W.B, r.Inserts)
}
