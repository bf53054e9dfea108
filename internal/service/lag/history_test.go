package lag

import (
	"math/rand/v2"
	"testing"
	"time"

	"barnabas/test/support/testseed"
)

func TestEstimatesFollowALedgerOfArrivals(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, c := range []struct {
		name      string
		records   func() int
		tolerance float64 // of the true age
	}{
		{"steady", func() int { return 5 }, 0.01},
		{"uneven", func() int { return random.IntN(10) }, 0.25},
		{"rare bursts", func() int { return 200 * (random.IntN(100) / 99) }, 0.5},
	} {
		var h history
		var arrivals []time.Duration
		h.observe(0, 0)
		for now := sampleInterval; now < 24*time.Hour; now += sampleInterval {
			for range c.records() {
				arrivals = append(arrivals, now)
			}
			h.observe(int64(len(arrivals)), now)
			if len(arrivals) == 0 {
				continue
			}

			offset := random.IntN(len(arrivals))
			got, want := h.age(int64(offset), now), now-arrivals[offset]
			if allowed := 2*sampleInterval + time.Duration(c.tolerance*float64(want)); (got - want).Abs() > allowed {
				t.Fatalf("%s: at %v, age of offset %d = %v, want %v ± %v", c.name, now, offset, got, want, allowed)
			}
		}
		if len(h) > maxSpans {
			t.Errorf("%s: spans = %d, want at most %d", c.name, len(h), maxSpans)
		}
	}
}

func TestEarlierRecordsCountFromTheStartAndTruncatedOnesAreForgotten(t *testing.T) {
	var h history
	h.observe(100, 1*time.Minute)
	h.observe(200, 2*time.Minute)
	h.observe(300, 3*time.Minute)
	if !h.observe(150, 4*time.Minute) {
		t.Error("a shorter log is not reported as truncated")
	}
	h.observe(250, 5*time.Minute)

	for offset, minutes := range map[int64]time.Duration{0: 9, 99: 9, 100: 8, 149: 8, 150: 5, 249: 5, 250: 0} {
		if got, want := h.age(offset, 10*time.Minute), minutes*time.Minute; got != want {
			t.Errorf("age of offset %d = %v, want %v", offset, got, want)
		}
	}
}
