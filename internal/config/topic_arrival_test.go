package config

import (
	"math"
	"testing"
)

func TestASegmentIsKeptForItsArrival(t *testing.T) {
	const hour, week, written = arrivalMarginMs, 168 * arrivalMarginMs, int64(1_800_000_000_000)
	for name, c := range map[string]struct {
		retention, largest, age int64
		want                    bool
	}{
		"a backfill, within the retention":  {week, 1, week, true},
		"a backfill, after it":              {week, 1, week + 1, false},
		"just over an hour past":            {week, written - week - hour - 1, week, true},
		"an hour past, within the hour":     {week, written - week - hour, hour, true},
		"an hour past, after the hour":      {week, written - week - hour, hour + 1, false},
		"a short retention bounds the hour": {1000, written - 2000, 1001, false},
		"a file time slightly ahead":        {1000, 1, -hour, true},
		"a file time far ahead":             {week, 1, -hour - 1, false},
		"the longest retention":             {math.MaxInt64, 1, hour, true},
		"a retention that was just lifted":  {-1, 1, 1, true},
	} {
		topic := &Topic{Delete: true, ByArrival: true, RetentionMs: c.retention}
		if got := topic.KeepsForArrival(c.largest, written, written+c.age); got != c.want {
			t.Errorf("%s: kept = %t, want %t", name, got, c.want)
		}
	}
}

func TestRetentionGoesByArrivalOnlyOnTheEmbeddedZooKeeperUnlessItIsSet(t *testing.T) {
	for _, c := range []struct {
		properties map[string]string
		want       bool
	}{
		{nil, true},
		{map[string]string{byArrivalKey: "false"}, false},
		{map[string]string{"zookeeper.connect": "localhost:2181"}, false},
		{map[string]string{"zookeeper.connect": "localhost:2181", byArrivalKey: "true"}, true},
	} {
		b, err := NewBroker(c.properties)
		if err != nil {
			t.Fatal(err)
		}
		topic, err := b.Topic(map[string]string{"retention.ms": "1000"})
		if err != nil || topic.KeepsForArrival(1, 1e12, 1e12) != c.want {
			t.Errorf("%v: a new backfill is kept = %t (%v), want %t", c.properties, !c.want, err, c.want)
		}
	}
}
