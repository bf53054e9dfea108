package core

import (
	"strings"
	"testing"

	"barnabas/internal/zk/znode"
)

func TestOneOfTwentyLeadershipsReturnsOnceIfNoImbalanceIsTolerated(t *testing.T) {
	w := cluster(t, []string{"1,2,3,4", "rebalance"})
	command(t, &w, "elect")
	command(t, &w, "create t"+strings.Repeat(" 4,2", 20))

	// Each election raises the leader epoch, so that also counts one that was undone.
	state := func() znode.PartitionState {
		s, _ := znode.DecodePartitionState([]byte(w.tree[znode.StatePath("t", 0)].data))
		return s
	}
	expectAfterChecks := func(when string, leader, elections int32) {
		t.Helper()
		before := state().LeaderEpoch
		for range 5 {
			command(t, &w, "tick 300s")
		}
		if s := state(); s.Leader != leader || s.LeaderEpoch-before != elections {
			t.Errorf("%s: leader = %d after %d elections, want %d after %d", when, s.Leader, s.LeaderEpoch-before, leader, elections)
		}
	}

	w.report("eio:4")
	w.report("")
	command(t, &w, "isr t-0 2,4")
	expectAfterChecks("with a tolerance of 10%", 2, 0)

	w.m.cfg.ImbalancePercentage = 0
	expectAfterChecks("without a tolerance", 4, 1)

	w.report("1>4 3>4")
	command(t, &w, "isr t-0 2,4")
	expectAfterChecks("while the preferred replica is in sync but suspect", 2, 0)

	w.report("")
	expectAfterChecks("after the suspicion", 4, 1)
}
