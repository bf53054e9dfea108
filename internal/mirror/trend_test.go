package mirror

import (
	"testing"
	"time"
)

func TestOnlyALagThatKeepsGrowingIsReported(t *testing.T) {
	for name, c := range map[string]struct {
		lagChange, expiring int64 // each second
		age                 time.Duration
		seconds             int
		paused, want        bool
	}{
		"slower than the producers": {lagChange: 5, age: time.Minute, seconds: 70, want: true},
		"overtaken by retention":    {expiring: 5, age: time.Hour, seconds: 70, want: true},
		"a short burst":             {lagChange: 5, age: time.Minute, seconds: 50},
		"a first copy":              {lagChange: -5, age: 24 * time.Hour, seconds: 300},
		"current under rising load": {lagChange: 5, age: time.Second, seconds: 300},
		"paused":                    {lagChange: 5, age: time.Minute, seconds: 300, paused: true},
	} {
		p := progress{sourceEnd: 10_000}
		now := time.Unix(1e9, 0)
		for range c.seconds {
			now = now.Add(time.Second)
			p.sourceEnd += c.lagChange
			p.expired += c.expiring
			p.complete = now.Add(-c.age)
			p.noteTrend(0, now, !c.paused)
		}

		if p.trend.growing != c.want {
			t.Errorf("%s: falling behind = %t, want %t", name, p.trend.growing, c.want)
		}
	}
}
