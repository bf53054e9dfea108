package stats

import (
	"math"
	"time"
)

// Rate derives rates per second from successive readings of a counter. The
// moving averages are weighted exponentially, like those of Kafka's meters, but
// need no timer: events count as spread evenly between two readings. A Rate
// belongs to one goroutine.
type Rate struct {
	Mean, OneMinute, FiveMinutes, FifteenMinutes float64

	started, updated time.Time
	count            int64
}

// NewRate returns the Rate of a counter that was zero at started.
func NewRate(started time.Time) *Rate { return &Rate{started: started, updated: started} }

// Update takes a reading. A count below the previous one starts a new counter.
func (r *Rate) Update(count int64, now time.Time) {
	if count < r.count {
		*r = *NewRate(r.updated)
	}
	elapsed, age := now.Sub(r.updated).Seconds(), now.Sub(r.started).Seconds()
	if elapsed <= 0 {
		return
	}
	current := float64(count-r.count) / elapsed
	// The divisor gives no weight to the time before the counter existed.
	weight := func(window float64) float64 { return math.Expm1(-elapsed/window) / math.Expm1(-age/window) }
	r.OneMinute += weight(60) * (current - r.OneMinute)
	r.FiveMinutes += weight(300) * (current - r.FiveMinutes)
	r.FifteenMinutes += weight(900) * (current - r.FifteenMinutes)
	r.Mean, r.count, r.updated = float64(count)/age, count, now
}
