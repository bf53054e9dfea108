package mover

import (
	"testing"

	"barnabas/internal/cluster/balance"
)

// The disk stays 81% full, as that of a Kafka broker does for a minute.
func TestADiskIsRelievedOnceIfItsBrokerReportsNoDeletions(t *testing.T) {
	m := newModel(t, 9)
	m.cluster.Brokers[0].Dirs = []balance.Dir{{Path: "/d", Total: 50_000, Usable: 9_500}}
	for i := range m.cluster.Partitions {
		p := &m.cluster.Partitions[i]
		p.Replicas = []int32{p.Partition % 3}
		p.Logs = []balance.Log{{Broker: p.Replicas[0], Dir: "/d", Size: p.Size}}
	}

	mover := New(m)
	for range 5 {
		m.finishMoves()
		m.steps(mover, Intent{Goal: balance.Goal{Balance: true}, Throttle: 100}, 3)
	}
	if got := mover.Finished(); got != 1 {
		t.Errorf("finished moves = %d, want 1", got)
	}
}
