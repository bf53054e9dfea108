package stats

import (
	"math"
	"testing"
	"time"
)

func TestRatesDoNotDependOnHowOftenTheyAreRead(t *testing.T) {
	for _, step := range []int64{1, 15, 60} {
		start := time.Now()
		r := NewRate(start)
		for second := step; second <= 3660; second += step { // 100 per second for an hour, then a quiet minute
			r.Update(100*min(second, 3600), start.Add(time.Duration(second)*time.Second))
		}
		if math.Abs(r.OneMinute-100/math.E) > 0.01 || math.Abs(r.FiveMinutes-100*math.Exp(-0.2)) > 0.01 || r.Mean != 360000.0/3660 {
			t.Errorf("read every %d s: %+v", step, r)
		}
		r.Update(50, start.Add(3670*time.Second))
		if r.OneMinute != 5 || r.Mean != 5 {
			t.Errorf("rates after a reset = %+v, want 5 for the minute and the mean", r)
		}
	}
}
