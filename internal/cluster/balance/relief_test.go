package balance

import (
	"slices"
	"strings"
	"testing"
)

func TestACordonedDirectoryIsEmptiedOrTheRebalanceFails(t *testing.T) {
	for name, test := range map[string]struct {
		brokers   int
		disks     []int64 // of each broker; the first of broker 0 has 41 GiB
		wantMoves int
		wantError string
	}{
		"the other disk ends above the limit": {1, []int64{100 * gib, 50 * gib}, 41, ""},
		"the other disk is too small":         {1, []int64{100 * gib, 30 * gib}, 28, "still has 13 logs"},
		"a broker's only directory":           {2, []int64{100 * gib}, 41, ""},
		"the cluster's only directory":        {1, []int64{100 * gib}, 0, "has no other directory"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(test.brokers, 0)
			c.add("t", gib, slices.Repeat([][]int32{{0}}, 41)...)
			measure := func() {
				c.measure(func(int) []int64 { return test.disks })
				c.Brokers[0].Dirs[0].Cordoned = true
				c.Brokers[0].Cordoned = len(test.disks) == 1
			}
			measure()
			checkSettled(t, c, Goal{Balance: true})

			goal := Goal{Balance: true, EmptyCordoned: true}
			plan := NewPlan(c, goal)
			if got := len(plan.Moves) + len(plan.LogMoves); got != test.wantMoves {
				t.Errorf("moves = %d, want %d", got, test.wantMoves)
			}

			c.apply(plan)
			measure()
			_, err := Verify(c, goal)
			if err == nil && test.wantError == "" {
				return
			}
			if err == nil || test.wantError == "" || !strings.Contains(err.Error(), test.wantError) {
				t.Errorf("error = %v, want %q", err, test.wantError)
			}
		})
	}
}
