package lag

import (
	"testing"
	"time"
)

func TestADelayedRecordLagsOnceItIsDue(t *testing.T) {
	const delay = time.Hour
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }

	for name, c := range map[string]struct {
		estimate  time.Duration
		timestamp int64
		want      time.Duration
	}{
		"not due":                        {30 * time.Minute, ago(30 * time.Minute), 0},
		"not due, with a high estimate":  {80 * time.Minute, ago(55 * time.Minute), 0},
		"due":                            {70 * time.Minute, ago(70 * time.Minute), 10 * time.Minute},
		"due, soon after a restart":      {5 * time.Minute, ago(3 * time.Hour), 5*time.Minute + sampleInterval},
		"backdated, and has just come":   {0, ago(24 * time.Hour), sampleInterval},
		"in the future, within its wait": {2 * delay, ago(-24 * time.Hour), 0},
		"in the future, and stuck":       {3 * delay, ago(-24 * time.Hour), delay},
		"no timestamp, and stuck":        {3 * delay, -1, delay},
	} {
		if got := overdue(c.estimate, delay, c.timestamp, now); got != c.want {
			t.Errorf("%s: lag = %v, want %v", name, got, c.want)
		}
	}
}
