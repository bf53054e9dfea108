// Package tokenbucket implements the token bucket behind client quotas, replication
// throttles and the pacing of disk I/O.
//
// The bucket can go into debt, because its users learn the size of a request or
// response only after they have allowed it. It has no clock and no lock: time is an
// argument, and the owner serializes calls and decides how to wait.
package tokenbucket

import "time"

// Bucket is a token bucket that can go into debt. With Used at zero it is full.
type Bucket struct {
	Rate  float64       // tokens per second; not negative
	Burst time.Duration // capacity, as time at that rate
	Used  float64       // tokens missing from a full bucket; add to it to take tokens

	at time.Time // of the last refill
}

// Refill adds the tokens earned until now. Concurrent callers may pass times that
// are slightly out of order.
func (b *Bucket) Refill(now time.Time) {
	if elapsed := now.Sub(b.at); elapsed > 0 {
		b.Used, b.at = max(0, b.Used-b.Rate*elapsed.Seconds()), now
	}
}

// Capacity returns the number of tokens in a full bucket.
func (b *Bucket) Capacity() float64 { return b.Rate * b.Burst.Seconds() }

// Debt returns the number of tokens taken beyond the capacity.
func (b *Bucket) Debt() float64 { return max(0, b.Used-b.Capacity()) }

// LimitDebt forgives the debt beyond limit tokens.
func (b *Bucket) LimitDebt(limit float64) { b.Used = min(b.Used, b.Capacity()+limit) }

// Delay returns the time until the debt is repaid, at most limit.
func (b *Bucket) Delay(limit time.Duration) time.Duration {
	debt := b.Debt()
	if debt == 0 {
		return 0
	}
	if nanos := debt * float64(time.Second) / b.Rate; nanos < float64(limit) {
		return time.Duration(nanos)
	}
	return limit
}
