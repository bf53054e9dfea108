package survey

import (
	"slices"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/problem"
)

func TestATopicThatNeedsAllItsReplicasHasNoSpare(t *testing.T) {
	for _, c := range []struct {
		replicas, minISR int
		want             bool
	}{{1, 1, false}, {2, 1, false}, {2, 2, true}, {3, 2, false}, {3, 3, true}, {3, 4, true}, {4, 3, false}, {4, 4, true}} {
		partitions := []balance.Partition{{Replicas: []int32{1, 2, 3, 4}[:c.replicas]}}
		partitions[0].Topic = "t"
		problems := MinISRProblems(partitions, map[string]int{"t": c.minISR})
		if got := slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Code == noSpareReplica.Code }); got != c.want {
			t.Errorf("warning for %d replicas and min.insync.replicas=%d = %t, want %t", c.replicas, c.minISR, got, c.want)
		}
	}
}
