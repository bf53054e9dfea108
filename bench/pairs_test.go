package bench

import (
	"math"
	"slices"
	"testing"
)

func TestARatioIsEstablishedOnceItsMedianIsKnownWithinATenth(t *testing.T) {
	for name, c := range map[string]struct {
		ratios series
		want   bool
	}{
		"no pair":                     {nil, false},
		"four pairs that agree":       {series{1.47, 1.47, 1.47, 1.47}, false},
		"five pairs that agree":       {series{1.40, 1.45, 1.47, 1.50, 1.53}, true},
		"five pairs that scatter":     {series{0.91, 0.98, 1.03, 1.20, 1.40}, false},
		"one outlier among five":      {series{1, 1, 1, 1, 1.5}, false},
		"five pairs within a seventh": {series{0.87, 0.93, 1, 1.07, 1.14}, false},
		"ten such pairs":              {series{0.87, 0.93, 1, 1.07, 1.14, 0.87, 0.93, 1, 1.07, 1.14}, true},
		"a slice without progress":    {series{1, 1, 1, 1, 0}, false},
	} {
		if got := c.ratios.established(); got != c.want {
			t.Errorf("%s: established = %v, want %v", name, got, c.want)
		}
	}
}

func TestIntervalIsStudentsOnTheLogarithms(t *testing.T) {
	// The logarithms have a mean of 0 and a standard error of 0.1/√2.
	low, high := series{math.Exp(-0.2), math.Exp(-0.1), 1, math.Exp(0.1), math.Exp(0.2)}.interval()
	if math.Abs(low-0.8601) > 1e-4 || math.Abs(high-1.1627) > 1e-4 {
		t.Errorf("interval = %.4f to %.4f, want 0.8601 to 1.1627", low, high)
	}
}

func TestEveryOtherPairRunsInReverse(t *testing.T) {
	calls := 0
	count := func() int {
		calls++
		return calls
	}
	for pair, want := range [][]int{{1, 0, 2}, {4, 0, 3}, {5, 0, 6}} {
		if got := runPair(pair, []func() int{count, nil, count}); !slices.Equal(got, want) {
			t.Errorf("calls of pair %d = %v, want %v", pair, got, want)
		}
	}
}
