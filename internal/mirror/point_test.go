package mirror

import (
	"cmp"
	"testing"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/wire"
)

func TestALatePointNamesThePartitionAndItsOwnProblem(t *testing.T) {
	tp := wire.TopicPartition{Topic: "t", Partition: 2}
	f := findings{reports: plan.Reports{tp: {PartitionStatus: PartitionStatus{Problem: "disk full"}}}}
	if got := f.obstacleIn(tp, plan.ErrNotReached).Error(); got != "t-2: disk full" {
		t.Errorf(`obstacle = %q, want "t-2: disk full"`, got)
	}
}

func TestOnlyAnOpenTransactionLimitsHowFarTheSourceHasCompacted(t *testing.T) {
	for name, c := range map[string]struct {
		later Chunk
		want  int64
	}{
		"still open":          {Chunk{End: 25, Unstable: 10}, 15},
		"ended":               {Chunk{End: 25}, 20},
		"a new leader's view": {Chunk{End: 19, Unstable: 4}, 20},
	} {
		p := progress{sourceCleaned: 20}
		p.limitCleaned(c.later)
		if p.sourceCleaned != c.want {
			t.Errorf("%s: cleaned offset of the source = %d, want %d", name, p.sourceCleaned, c.want)
		}
	}
}

func TestTheLastContactIsTheLatestThatAnyBrokerKnows(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		controller   time.Time
		leader, want time.Duration
	}{
		"an outage":             {now.Add(-time.Hour), time.Hour, time.Hour},
		"a leader still copies": {now.Add(-time.Hour), time.Second, time.Second},
		"a new controller":      {time.Time{}, time.Hour, time.Hour},
		"a new leader":          {now.Add(-time.Hour), 0, time.Hour},
		"all have restarted":    {time.Time{}, 0, 0},
	} {
		if got := now.Sub(cmp.Or(lastContact(c.controller, plan.Reports{{Topic: "t"}: {Silence: c.leader}}, now), now)); got != c.want {
			t.Errorf("%s: %v ago, want %v", name, got, c.want)
		}
	}
}
