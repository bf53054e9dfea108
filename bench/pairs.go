package bench

import (
	"fmt"
	"math"
	"slices"
)

const (
	// minPairs is five because four pairs can agree by chance, while the machine's speed stands still.
	minPairs = 5
	maxPairs = 10
	// tolerance is how closely a median must be known.
	tolerance = 0.1
)

// series is what one figure was in each round.
type series []float64

func (s series) median() float64 {
	if len(s) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

func (s series) String() string {
	if len(s) == 0 {
		return "none"
	}
	return fmt.Sprintf("%.3f (%.3f-%.3f)", s.median(), slices.Min(s), slices.Max(s))
}

// studentT has the 95th percentile of Student's distribution, for 1, 2, 3 and more degrees of freedom.
var studentT = []float64{6.314, 2.920, 2.353, 2.132, 2.015, 1.943, 1.895, 1.860, 1.833}

// interval returns the 90% confidence interval of the median of two or more ratios. It takes their logarithms as
// normally distributed, since a disturbance multiplies a ratio, and their mean is then that of the median.
func (s series) interval() (low, high float64) {
	n := float64(len(s))
	var mean, variance float64
	for _, ratio := range s {
		mean += math.Log(ratio) / n
	}
	for _, ratio := range s {
		variance += math.Pow(math.Log(ratio)-mean, 2) / (n - 1)
	}

	degrees := min(len(s)-1, len(studentT)) // fewer only widen the interval
	margin := studentT[degrees-1] * math.Sqrt(variance/n)
	return math.Exp(mean - margin), math.Exp(mean + margin)
}

// established reports whether the median of some ratios is known within the tolerance.
func (s series) established() bool {
	if len(s) < minPairs {
		return false
	}
	low, high := s.interval()
	return low >= (1-tolerance)*s.median() && high <= (1+tolerance)*s.median()
}

// runPair runs each system's turn once, and returns the results in the order of the turns. Every other pair runs
// in reverse, so that a drift of the machine's speed favors no system. A nil turn is skipped.
func runPair[T any](pair int, turns []func() T) []T {
	order := slices.All(turns)
	if pair%2 == 1 {
		order = slices.Backward(turns)
	}

	results := make([]T, len(turns))
	for i, turn := range order {
		if turn != nil {
			results[i] = turn()
		}
	}
	return results
}
