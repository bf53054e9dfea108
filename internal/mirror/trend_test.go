package mirror

import (
	"testing"
	"time"
)

func TestOnlyALagThatKeepsGrowingIsReported(t *testing.T) {
	const copyRate = 10 // records a second
	for name, c := range map[string]struct {
		lagChange, expiring int64 // each second
		age                 time.Duration
		seconds             int64
		turn                int64 // seconds between the reads that have records; 0 means one
		paused, want        bool
	}{
		"slower than the producers": {lagChange: 5, age: time.Minute, seconds: 70, want: true},
		"overtaken by retention":    {expiring: 5, age: time.Hour, seconds: 70, want: true},
		"a short burst":             {lagChange: 5, age: time.Minute, seconds: 50},
		"a first copy":              {lagChange: -5, age: 24 * time.Hour, seconds: 300},
		"current under rising load": {lagChange: 5, age: time.Second, seconds: 300},
		"gaining in rare turns":     {lagChange: -5, age: time.Hour, seconds: 390, turn: 200},
		"losing in rare turns":      {lagChange: 5, age: time.Hour, seconds: 410, turn: 200, want: true},
		"paused":                    {lagChange: 5, age: time.Minute, seconds: 300, paused: true},
	} {
		p := progress{sourceEnd: 10_000}
		now := time.Unix(1e9, 0)
		for second := range c.seconds {
			now = now.Add(time.Second)
			p.sourceEnd += copyRate + c.lagChange
			p.expired += c.expiring
			p.complete = now.Add(-c.age)
			lastTurn := second - second%max(c.turn, 1)
			p.noteTrend(copyRate*lastTurn, now, !c.paused)
		}

		if p.trend.growing != c.want {
			t.Errorf("%s: falling behind = %t, want %t", name, p.trend.growing, c.want)
		}
	}
}
