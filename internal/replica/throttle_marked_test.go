package replica

import (
	"testing"
	"time"

	"barnabas/internal/config"
)

const leaderRate = "leader.replication.throttled.rate"

// throttledLeader has the follower 2 in sync, and 3 far behind. Its rate is 0, so no debt is ever repaid.
func throttledLeader(t *testing.T, markedRate string, perBroker map[string]string) *Partition {
	p := leading(t, &fakeController{}, config.LatestIBP, time.Hour, 1, 2)
	defaults := map[string]string{leaderRate: "0", config.ThrottleMarker(leaderRate, markedRate): "true"}
	if err := p.m.cluster.Config.Update(perBroker, defaults); err != nil {
		t.Fatal(err)
	}
	throttled, err := p.m.cluster.Config.Load().Topic(map[string]string{"leader.replication.throttled.replicas": "*"})
	if err != nil {
		t.Fatal(err)
	}
	p.m.SetTopicConfig("t", throttled)
	p.put(t, 100)
	p.fetchedBy(2, 100)
	return p
}

func TestInSyncTrafficIsFreeOnlyUnderAMarkedRate(t *testing.T) {
	for name, c := range map[string]struct {
		markedRate string
		perBroker  map[string]string
		counts     bool
	}{
		"marked":                    {markedRate: "0"},
		"changed by an operator":    {markedRate: "7", counts: true},
		"overridden for the broker": {markedRate: "0", perBroker: map[string]string{leaderRate: "0"}, counts: true},
	} {
		p := throttledLeader(t, c.markedRate, c.perBroker)
		p.SentToFollower(2, 0, 1<<20)
		if got := p.ShouldThrottle(3); got != c.counts {
			t.Errorf("%s: the moving replica is throttled = %t, want %t", name, got, c.counts)
		}
	}
}

func TestALeaderCreditsAMovingReplicaItsNewWritesAndNoMore(t *testing.T) {
	p := throttledLeader(t, "0", nil)
	tenRecords := int(p.log.AppendedBytes() / 10)
	var offset int64
	p.SentToFollower(3, offset, tenRecords) // which exceeds the rate

	for _, step := range []struct{ written, responses int }{{0, 0}, {9, 0}, {1, 1}, {35, 3}, {5, 1}} {
		p.put(t, step.written)
		responses := 0
		for ; !p.ShouldThrottle(3) && responses < 100; responses++ {
			offset += 10
			p.SentToFollower(3, offset, tenRecords)
			p.SentToFollower(3, offset, tenRecords) // a repetition is free
		}
		if responses != step.responses {
			t.Errorf("responses after %d more records = %d, want %d", step.written, responses, step.responses)
		}
	}
}

func TestAMarkedThrottleSparesAFollowerThatHoldsTheHighWatermark(t *testing.T) {
	p := throttledLeader(t, "0", nil)
	p.fetchedBy(3, 0)
	p.SentToFollower(3, 0, 1<<20)
	p.put(t, 1)
	p.fetchedBy(2, 101)

	p.fetchedBy(3, 100) // the log's end at its previous fetch
	if p.ShouldThrottle(3) {
		t.Error("the follower is throttled, although acknowledgements wait for it")
	}
}

func TestAFollowerCreditsItselfTheRiseOfTheHighWatermark(t *testing.T) {
	set := batch(t, 0, 1, "a", "b", "c", "d")
	const offsets = 1000 // compaction has removed the others
	var m followerMove
	for _, step := range []struct {
		hw     int64
		unpaid int
		exempt bool
	}{
		{9000, len(set), false}, {9002, len(set) / 2, false}, {9010, 0, true}, {9010, 0, false}, {9010, len(set), false},
	} {
		unpaid := m.unpaid(&partitionData{hw: step.hw, set: set}, offsets)
		if exempt := m.exempt(1, time.Now()); unpaid != step.unpaid || exempt != step.exempt {
			t.Errorf("unpaid = %d and exempt = %t, want %+v", unpaid, exempt, step)
		}
	}
}
