package admission

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"
)

// Memory is a budget of bytes. One claim at a time may overdraw it, so that
// partly filled claims cannot deadlock and an oversized one is still served.
type Memory struct {
	*Meter
	free    atomic.Int64 // negative while overdrawn
	waiting atomic.Int64 // the length of mu.queue
	mu      struct {
		sync.Mutex
		queue     list.List // of *waiter
		overdraft bool      // a claim has the right to overdraw
	}
}

type waiter struct {
	claim   *Claim
	n       int64
	granted chan struct{}
}

// Claim is the bytes that one holder has taken, all from the same [Memory]. The
// zero value is empty. It may be moved, but is not safe for concurrent use.
type Claim struct {
	from      *Memory
	n         int64
	overdraft bool
}

// Memory registers a budget of limit bytes.
func (c *Controller) Memory(resource string, limit int64) *Memory {
	return c.scopedMemory(resource, "", limit)
}

func (c *Controller) scopedMemory(resource, scope string, limit int64) *Memory {
	m := &Memory{}
	m.free.Store(limit)
	m.Meter = c.Meter(resource, scope, limit, func() (int64, int64) { return m.Used(), m.Waiting() })
	return m
}

// Limit returns the size of the budget.
func (m *Memory) Limit() int64 { return m.limit }

// Used returns the sum of all claims.
func (m *Memory) Used() int64 { return m.limit - m.free.Load() }

// Waiting returns the number of blocked calls of Take.
func (m *Memory) Waiting() int64 { return m.waiting.Load() }

// Try adds n bytes to c if they are free.
func (m *Memory) Try(c *Claim, n int64) bool { return m.TryLeaving(c, n, 0) }

// TryLeaving adds n bytes to c if keep bytes stay free.
func (m *Memory) TryLeaving(c *Claim, n, keep int64) bool {
	for {
		free := m.free.Load()
		if free-n < keep && !c.overdraft {
			return false
		}
		if m.free.CompareAndSwap(free, free-n) {
			c.from, c.n = m, c.n+n
			return true
		}
	}
}

// Charge adds n bytes that are already allocated to c, even beyond the limit.
func (m *Memory) Charge(c *Claim, n int64) {
	m.free.Add(-n)
	c.from, c.n = m, c.n+n
}

// Take adds n bytes to c, waiting for them if necessary. It returns false if
// cancel is closed first. The caller releases c in either case.
func (m *Memory) Take(c *Claim, n int64, cancel <-chan struct{}) bool {
	return m.TakeUnless(c, n, cancel, nil, 0)
}

// TakeUnless is Take that calls giveUp at a positive interval while it waits. If that returns
// true, it stops waiting, and reports whether the bytes were added nonetheless.
func (m *Memory) TakeUnless(c *Claim, n int64, cancel <-chan struct{}, giveUp func() bool, every time.Duration) bool {
	if n <= 0 || m.Try(c, n) {
		return true
	}
	w := &waiter{claim: c, n: n, granted: make(chan struct{})}
	m.mu.Lock()
	entry := m.mu.queue.PushBack(w)
	m.waiting.Add(1) // before the retry in grantLocked, so that no release is missed
	m.grantLocked()
	m.mu.Unlock()
	if w.isGranted() {
		return true
	}
	m.Reached("requests wait for memory")
	for tick := time.Tick(every); ; { // nil if every is 0
		select {
		case <-w.granted:
			return true
		case <-cancel:
			m.withdraw(entry)
			return false
		case <-tick:
			if giveUp() {
				m.withdraw(entry)
				return w.isGranted()
			}
		}
	}
}

// withdraw removes a waiter from the queue, unless it has been served.
func (m *Memory) withdraw(entry *list.Element) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !entry.Value.(*waiter).isGranted() {
		m.mu.queue.Remove(entry)
		m.waiting.Add(-1)
		m.grantLocked()
	}
}

func (w *waiter) isGranted() bool {
	select {
	case <-w.granted:
		return true
	default:
		return false
	}
}

// grantLocked serves waiters from the front of the queue.
func (m *Memory) grantLocked() {
	for entry := m.mu.queue.Front(); entry != nil; entry = m.mu.queue.Front() {
		w := entry.Value.(*waiter)
		if !m.Try(w.claim, w.n) {
			if m.mu.overdraft {
				return
			}
			m.mu.overdraft, w.claim.overdraft = true, true
			m.Charge(w.claim, w.n)
		}
		m.mu.queue.Remove(entry)
		m.waiting.Add(-1)
		close(w.granted)
	}
}

// Release returns the claim's bytes and leaves it empty.
func (c *Claim) Release() {
	m, overdraft := c.from, c.overdraft
	if m == nil {
		return
	}
	m.free.Add(c.n)
	*c = Claim{}
	if !overdraft && m.waiting.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if overdraft {
		m.mu.overdraft = false
	}
	m.grantLocked()
}

// EndOverdraft passes the right to overdraw to the next waiter, although c keeps its
// bytes. It is for a claim that another limit now bounds. c may be nil.
func (c *Claim) EndOverdraft() {
	if c == nil || !c.overdraft {
		return
	}
	m := c.from
	m.mu.Lock()
	defer m.mu.Unlock()
	c.overdraft, m.mu.overdraft = false, false
	m.grantLocked()
}
