package logburst

import (
	"testing"
	"time"
)

func TestLimiterCountsEachKeyPerInterval(t *testing.T) {
	l := Limiter[string]{Burst: 2}
	for i, step := range []struct {
		key        string
		at         time.Duration
		ok         bool
		suppressed int
	}{
		{"a", 0, true, 0},
		{"a", 0, true, 0},
		{"a", 0, false, 0},
		{"b", 1, true, 0},
		{"a", Interval - 1, false, 0},
		{"a", Interval, true, 2},
		{"a", Interval, true, 0},
		{"a", Interval, false, 0},
	} {
		if suppressed, ok := l.Allow(step.key, time.Unix(0, 0).Add(step.at)); ok != step.ok || suppressed != step.suppressed {
			t.Errorf("step %d: got %t with %d suppressed, want %+v", i, ok, suppressed, step)
		}
	}
}

func TestLimiterMemoryIsBounded(t *testing.T) {
	var l Limiter[int]
	for key := range 3 * maxKeys {
		_, first := l.Allow(key, time.Time{})
		_, second := l.Allow(key, time.Time{})
		if !first || second || len(l.mu.keys) > maxKeys {
			t.Fatalf("key %d: allowed %t, then %t, with %d keys held", key, first, second, len(l.mu.keys))
		}
	}
}
