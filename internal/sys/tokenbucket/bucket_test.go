package tokenbucket

import (
	"testing"
	"time"
)

func TestBucket(t *testing.T) {
	b, start := Bucket{Rate: 100, Burst: 2 * time.Second}, time.Unix(1000, 0)
	for _, step := range []struct {
		name string
		at   time.Duration
		take float64
		want time.Duration
	}{
		{"the burst is free", 0, 200, 0},
		{"debt", 0, 300, 3 * time.Second},
		{"partly repaid", time.Second, 0, 2 * time.Second},
		{"an earlier time changes nothing", 0, 0, 2 * time.Second},
		{"idle time fills only the capacity", time.Hour, 250, time.Second / 2},
		{"the delay is limited", time.Hour, 1e300, time.Minute},
	} {
		b.Refill(start.Add(step.at))
		b.Used += step.take
		if got := b.Delay(time.Minute); got != step.want {
			t.Errorf("%s: delay %v, want %v", step.name, got, step.want)
		}
	}
	if b.LimitDebt(50); b.Debt() != 50 {
		t.Errorf("debt %v after limiting it to 50", b.Debt())
	}
	if b.Rate = 0; b.Delay(time.Minute) != time.Minute {
		t.Errorf("delay %v at a rate of zero", b.Delay(time.Minute))
	}
}
