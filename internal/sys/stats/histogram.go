// Package stats has the latency histogram that the broker's components record
// into and package metrics reads. Recording takes no lock and does not allocate.
// Counters need no type of their own: they are atomic.Int64 fields.
package stats

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// decade lists the upper bounds of the buckets between 1 µs and 10 µs. Each is
// at most 20% above the previous one, which bounds the error of a quantile.
var decade = [...]time.Duration{1000, 1200, 1400, 1600, 1800, 2000, 2250, 2500, 3000, 3500, 4000, 4500, 5000, 6000, 7000, 8000, 9000}

// Buckets is the number of buckets: one for zero, nine decades from 1 µs to
// 900 s, and one for anything longer.
const Buckets = 1 + 9*len(decade) + 1

// bounds are the inclusive upper bounds of the buckets. firstBucket maps the bit
// length of a duration to the first bucket that may contain it.
var bounds, firstBucket = func() (bounds [Buckets]time.Duration, first [64]uint8) {
	copy(bounds[1:], decade[:])
	for i := 1 + len(decade); i < Buckets-1; i++ {
		bounds[i] = 10 * bounds[i-len(decade)]
	}
	bounds[Buckets-1] = math.MaxInt64
	for length := 1; length < len(first); length++ {
		for first[length] = first[length-1]; bounds[first[length]] < 1<<(length-1); {
			first[length]++
		}
	}
	return bounds, first
}()

// Histogram counts durations. The zero value is empty. It is safe for
// concurrent use.
type Histogram struct {
	sum    atomic.Int64 // in sumUnit
	max    atomic.Int64
	invMin atomic.Int64 // MaxInt64 minus the minimum, so that zero means none
	counts [Buckets]atomic.Int64
}

// sumUnit is the resolution of a histogram's sum. In nanoseconds, the waits of
// 10,000 idle consumers would overflow it within eleven days.
const sumUnit = time.Microsecond

// Observe records a duration. A negative one counts as zero.
func (h *Histogram) Observe(d time.Duration) {
	d = max(d, 0)
	i := firstBucket[bits.Len64(uint64(d))]
	for bounds[i] < d {
		i++
	}
	raise(&h.max, int64(d))
	raise(&h.invMin, math.MaxInt64-int64(d))
	h.sum.Add(int64((uint64(d) + uint64(sumUnit/2)) / uint64(sumUnit)))
	h.counts[i].Add(1)
}

func raise(v *atomic.Int64, to int64) {
	for old := v.Load(); to > old && !v.CompareAndSwap(old, to); old = v.Load() {
	}
}

// Snapshot is a copy of a Histogram.
type Snapshot struct {
	Count    int64
	Seconds  float64 // sum of all durations
	Min, Max time.Duration
	counts   [Buckets]int64
}

// Snapshot returns everything recorded so far. Concurrent observations may be
// included in part.
func (h *Histogram) Snapshot() Snapshot {
	var s Snapshot
	for i := range h.counts {
		s.counts[i] = h.counts[i].Load()
		s.Count += s.counts[i]
	}
	if s.Count > 0 {
		s.Seconds = float64(h.sum.Load()) / float64(time.Second/sumUnit)
		s.Min, s.Max = time.Duration(math.MaxInt64-h.invMin.Load()), time.Duration(h.max.Load())
	}
	return s
}

// Merge adds the observations of another snapshot.
func (s *Snapshot) Merge(other *Snapshot) {
	if other.Count == 0 {
		return
	}
	if s.Count == 0 || other.Min < s.Min {
		s.Min = other.Min
	}
	s.Max = max(s.Max, other.Max)
	s.Count += other.Count
	s.Seconds += other.Seconds
	for i, n := range other.counts {
		s.counts[i] += n
	}
}

// PadWithZeros adds observations of zero until there are count in all. It lets
// a hot path skip recording a duration that is nearly always zero.
func (s *Snapshot) PadWithZeros(count int64) {
	if count > s.Count {
		s.counts[0] += count - s.Count
		s.Count, s.Min = count, 0
	}
}

// CountUpTo returns the number of observations of at most d. It is exact for 1,
// 2.5 and 5 times a power of ten, from 1 µs to 500 s.
func (s *Snapshot) CountUpTo(d time.Duration) (n int64) {
	for i := 0; i < Buckets && bounds[i] <= d; i++ {
		n += s.counts[i]
	}
	return n
}

// Mean returns the arithmetic mean, or zero without observations.
func (s *Snapshot) Mean() time.Duration {
	return time.Duration(s.Seconds / float64(max(s.Count, 1)) * float64(time.Second))
}

// StdDev estimates the sample standard deviation from the buckets.
func (s *Snapshot) StdDev() time.Duration {
	if s.Count < 2 {
		return 0
	}
	squares, mean := 0.0, s.Mean()
	for i, n := range s.counts {
		deviation := float64(s.interpolate(i, 0.5) - mean)
		squares += float64(n) * deviation * deviation
	}
	return time.Duration(math.Sqrt(squares / float64(s.Count-1)))
}

// interpolate returns the duration at a fraction of a bucket's range.
func (s *Snapshot) interpolate(bucket int, fraction float64) time.Duration {
	if bucket == 0 {
		return 0
	}
	low, high := max(bounds[bucket-1], s.Min), min(bounds[bucket], s.Max)
	return low + time.Duration(fraction*float64(high-low))
}

// decayPerSecond is the factor of the reservoir behind Kafka's percentiles: an
// observation has 1% of its weight left after five minutes.
const decayPerSecond = 0.015

// Recent estimates the quantiles of a histogram's recent observations from its
// successive snapshots. As in Kafka, they keep their values while nothing is
// observed. The zero value is ready for use by one goroutine.
type Recent struct {
	last    Snapshot
	updated time.Time
	weights [Buckets]float64
	total   float64
}

// Update adds the observations made since the previous snapshot.
func (r *Recent) Update(s *Snapshot, now time.Time) {
	if s.Count == r.last.Count {
		return
	}
	decay := math.Exp(-decayPerSecond * now.Sub(r.updated).Seconds())
	r.total = 0
	for i := range r.weights {
		r.weights[i] = r.weights[i]*decay + float64(max(0, s.counts[i]-r.last.counts[i]))
		r.total += r.weights[i]
	}
	r.last, r.updated = *s, now
}

// Quantile returns the q-quantile for 0 < q < 1, or zero without observations.
func (r *Recent) Quantile(q float64) time.Duration {
	rank := q * r.total
	for i, weight := range &r.weights {
		if weight > 0 && rank <= weight {
			return r.last.interpolate(i, rank/weight)
		}
		rank -= weight
	}
	return r.last.Max
}
