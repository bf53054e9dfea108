package quota

import (
	"math"
	"time"

	"barnabas/internal/sys/tokenbucket"
)

// maxDelay is the longest delay that throttle_time_ms can express.
const maxDelay = math.MaxInt32 * time.Millisecond

// throttleTime returns the time until b's debt is repaid, rounded up to milliseconds.
func throttleTime(b *tokenbucket.Bucket) time.Duration {
	debt := b.Debt()
	if debt == 0 {
		return 0
	}
	return time.Duration(min(math.Ceil(1000*debt/b.Rate), math.MaxInt32)) * time.Millisecond
}

// sample is the usage during one reporting period.
type sample struct {
	amount    float64
	requests  int
	throttled time.Duration
}

// history holds the current and the previous reporting period.
type history struct {
	start             time.Time // of current
	current, previous sample
}

func (h *history) advance(now time.Time, period time.Duration) {
	switch age := now.Sub(h.start); {
	case age >= 2*period:
		*h = history{start: now}
	case age >= period:
		*h = history{start: h.start.Add(period), previous: h.current}
	}
}

// averages returns the amount per second and the delay per request.
func (h *history) averages(now time.Time, period time.Duration) (rate float64, delay time.Duration) {
	h.advance(now, period)
	c, p := h.current, h.previous
	return (c.amount + p.amount) / (period + max(0, now.Sub(h.start))).Seconds(), (c.throttled + p.throttled) / time.Duration(max(1, c.requests+p.requests))
}
