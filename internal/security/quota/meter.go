package quota

import (
	"sync"
	"time"

	"barnabas/internal/sys/tokenbucket"
)

// Window holds quota.window.num and quota.window.size.seconds, or their
// counterparts for the controller.
type Window struct {
	Samples int
	Size    time.Duration
}

// Meter measures the usage of one quota. It is safe for concurrent use.
type Meter struct {
	maxDelay time.Duration
	memory   time.Duration // the idle time after which debt expires; 0 if it does not
	mu       struct {
		sync.Mutex
		tokenbucket.Bucket
		history
		lastAmount  float64   // of the last request that used anything
		lastUsed    time.Time // when that was
		waitedUntil time.Time // see Waited
	}
}

// NewMeter returns a meter with a full bucket and Kafka's bounds for the kind.
func NewMeter(kind Kind, rate float64, w Window) *Meter {
	m := &Meter{maxDelay: maxDelay}
	samples := max(1, w.Samples-1) // Kafka's newest sample is incomplete
	switch kind {
	case Produce, Fetch:
		m.memory = time.Duration(min(float64(w.Samples)*float64(w.Size), float64(maxDelay)))
	case Mutation:
		samples = w.Samples
	case Request, Connection:
		m.maxDelay = min(w.Size, maxDelay)
	}
	m.mu.Rate, m.mu.Burst = rate, time.Duration(min(float64(samples)*float64(w.Size), float64(maxDelay)))
	return m
}

// Record counts usage and returns the resulting delay.
func (m *Meter) Record(amount float64, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.Refill(now)
	m.expireDebtLocked(now)
	return m.recordLocked(amount, now)
}

// Waited reports that a client is back after a throttle that ended at the given time. It was not idle
// until then. Otherwise, steady clients whose requests are far apart would have their debt expire.
func (m *Meter) Waited(until time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if until.After(m.mu.waitedUntil) {
		m.mu.waitedUntil = until
	}
}

// expireDebtLocked applies invariant 4.
func (m *Meter) expireDebtLocked(now time.Time) {
	s := &m.mu
	unused := now.Sub(s.lastUsed)
	if m.memory == 0 || unused < m.memory || now.Sub(s.waitedUntil) < m.memory {
		return
	}
	ofLastRequest := s.Capacity() + s.lastAmount - s.Rate*unused.Seconds()
	s.Used = min(s.Used, max(ofLastRequest, 0))
}

// Admit is Record, unless the quota is already exceeded or zero: then it counts
// nothing and returns false.
func (m *Meter) Admit(amount float64, now time.Time) (delay time.Duration, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.Rate == 0 {
		return m.maxDelay, false
	}
	m.mu.Refill(now)
	if ok = throttleTime(&m.mu.Bucket) == 0; !ok {
		amount = 0
	}
	return m.recordLocked(amount, now), ok
}

func (m *Meter) recordLocked(amount float64, now time.Time) time.Duration {
	s := &m.mu
	s.Used += amount
	if amount > 0 {
		s.lastAmount = amount
		s.lastUsed = now
	}

	delay := throttleTime(&s.Bucket)
	if delay > m.maxDelay {
		// A capped delay does not repay the debt, which must not grow forever.
		delay, s.Used = m.maxDelay, min(s.Used, 2*s.Capacity())
	}

	s.advance(now, s.Burst)
	s.current.amount += amount
	s.current.requests++
	s.current.throttled += delay
	return delay
}

// Peek returns the current delay, and how much one request should use at most:
// the unused burst, or one second of the quota if that is more.
func (m *Meter) Peek(now time.Time) (delay time.Duration, allowance float64) {
	s := &m.mu
	s.Lock()
	defer s.Unlock()
	s.Refill(now)
	m.expireDebtLocked(now)
	return min(throttleTime(&s.Bucket), m.maxDelay), max(s.Capacity()-s.Used, s.Rate)
}

// SetRate changes the quota. The usage so far is kept, but lowering a quota
// creates no new debt: that usage was permitted.
func (m *Meter) SetRate(rate float64, now time.Time) {
	s := &m.mu
	s.Lock()
	defer s.Unlock()
	s.Refill(now)
	if rate < s.Rate {
		s.Used *= rate / s.Rate
	}
	s.Rate = rate
}

// idle reports whether the meter is indistinguishable from a new one.
func (m *Meter) idle(now time.Time) bool {
	s := &m.mu
	s.Lock()
	defer s.Unlock()
	s.Refill(now)
	s.advance(now, s.Burst)
	return s.Used == 0 && s.current.requests+s.previous.requests == 0
}
