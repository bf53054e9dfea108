// Package wakeup wakes background goroutines: with a [Signal] when there is work, and at shared
// instants for periodic checks.
//
// Waking an idle Go process takes several threads and context switches, which costs far more than a
// check that finds nothing to do. Checks that are due at the same instant pay for that once.
package wakeup

import "time"

// Until returns the time until the next multiple of period on the wall clock. It is positive and at
// most period, however the clock is set.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return period - now.Sub(now.Truncate(period))
}

// Toward is Until for a wait that may fall short of period by no more than slack. Repeated waits
// approach the multiples of period, and then stay on them.
func Toward(period, slack time.Duration) time.Duration {
	return max(Until(period), period-slack)
}
