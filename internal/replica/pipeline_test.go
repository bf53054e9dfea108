package replica

import (
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
)

// A pipelined request can repeat an offset while the next records are in flight.
func TestOnlyAPlainFetchOfTheSameOffsetTriggersVerification(t *testing.T) {
	m := hosted(t, nil)
	apply(t, m, 7, 1, wire.NewUUID(), state(0, 1, 3, 1, 2))
	p := m.Partition(wire.TopicPartition{Topic: "t"})
	for _, pipelined := range []bool{true, false} {
		for range 2 {
			p.Fetched(&FollowerFetch{Replica: 2, BrokerEpoch: -1, LeaderEpoch: 3, Pipelined: pipelined}, 100)
		}
		if suspected := p.repair.suspect.Load() > 0; suspected == pipelined {
			t.Errorf("pipelined: %v, suspected: %v", pipelined, suspected)
		}
	}
}

// The estimate is a minimum, so one sample that is too low would end pipelining for good.
func TestClockDriftDoesNotShortenTheRoundTrip(t *testing.T) {
	const roundTrip, held = 2 * time.Millisecond, 10 * time.Second // behind other requests, at a low rate
	var p pipeline
	sent := time.Now()
	p.responded(sent, sent.Add(roundTrip), 0, responseSummary{})
	p.responded(sent, sent.Add(roundTrip+held), held+held/2500, responseSummary{}) // the leader's clock gains 400 ppm
	if p.link.roundTrip != roundTrip || p.link.depth(32) != 5 {
		t.Errorf("round trip %v, depth %d", p.link.roundTrip, p.link.depth(32))
	}
}
