package pacing

import "time"

// Double returns the backoff that follows last: twice as long, but at most limit.
func Double(last, limit time.Duration) time.Duration {
	if last > limit/2 { // compared first, because the product could overflow
		return limit
	}
	return 2 * last
}

// DoubleFrom is Double for a backoff that is zero until something fails. It returns at least
// first, unless limit is lower.
func DoubleFrom(last, first, limit time.Duration) time.Duration {
	return max(Double(last, limit), min(first, limit))
}

// maxDoublings is the number of retries from which Backoff returns its limit, however high.
const maxDoublings = 16

// Backoff returns first, doubled for each earlier retry, but at most limit.
func Backoff(first, limit time.Duration, retries int) time.Duration {
	if retries >= maxDoublings {
		return limit
	}
	backoff := min(first, limit)
	for range retries {
		backoff = Double(backoff, limit)
	}
	return backoff
}
