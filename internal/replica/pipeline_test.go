package replica

import (
	"testing"

	"barnabas/internal/protocol/wire"
)

// A pipelined request reports its offset on arrival and again at its turn.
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
