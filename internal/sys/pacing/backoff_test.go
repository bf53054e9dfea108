package pacing

import (
	"math"
	"testing"
	"time"
)

func TestBackoffsDoubleUpToTheirLimit(t *testing.T) {
	const first, limit = 10, 81
	var last time.Duration
	for retries, want := range []time.Duration{10, 20, 40, 80, 81, 81} {
		if got := Backoff(first, limit, retries); got != want {
			t.Errorf("Backoff after %d retries = %v, want %v", retries, got, want)
		}
		if got := DoubleFrom(last, first, limit); got != want {
			t.Errorf("DoubleFrom(%v) = %v, want %v", last, got, want)
		}
		last = want
	}
}

func TestTheLimitHoldsForExtremeArguments(t *testing.T) {
	for name, c := range map[string]struct{ got, want time.Duration }{
		"Double would overflow":       {Double(math.MaxInt64-1, math.MaxInt64), math.MaxInt64},
		"DoubleFrom starts too high":  {DoubleFrom(0, time.Hour, time.Second), time.Second},
		"Backoff starts too high":     {Backoff(time.Hour, time.Second, 0), time.Second},
		"Backoff is turned off":       {Backoff(time.Second, 0, 3), 0},
		"Backoff after a long outage": {Backoff(time.Millisecond, time.Hour, math.MaxInt), time.Hour},
	} {
		if c.got != c.want {
			t.Errorf("%s: delay = %v, want %v", name, c.got, c.want)
		}
	}
}
