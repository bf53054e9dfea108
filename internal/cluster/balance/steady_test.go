package balance

import (
	"fmt"
	"slices"
	"testing"
)

func TestCountsAreEvenedOutWithTheSmallestPartitions(t *testing.T) {
	c := newCluster(2, 0)
	c.add("a", 5<<20, []int32{0})
	c.add("b", 5<<20, []int32{0}, []int32{0})
	c.add("c", 0, []int32{0})
	c.Partitions[2].Size = 0

	if plan := NewPlan(c, Goal{Balance: true}); plan.Copies != 2 || plan.Bytes != 0 {
		t.Errorf("moves = %+v, want those of the two empty partitions", plan.Moves)
	}
}

func TestSpaceThatAwaitsDeletionIsNeitherRelievedNorFilled(t *testing.T) {
	c := newCluster(2, 0)
	c.add("t", gib, []int32{0}, []int32{1}, []int32{1}, []int32{1})
	c.measure(func(int) []int64 { return []int64{100 * gib} })
	c.Brokers[0].Dirs[0].Usable -= 83 * gib
	c.Brokers[0].Dirs[0].Deleting = 83 * gib
	checkSettled(t, c, Goal{Balance: true})
}

func TestANewDiskGetsItsShareOfLogsWithAShortRetention(t *testing.T) {
	c := newCluster(1, 0)
	c.add("t", gib, slices.Repeat([][]int32{{0}}, 8)...)
	for i := range c.Partitions {
		c.Partitions[i].Transient = gib
	}
	c.measure(func(int) []int64 { return []int64{100 * gib, 100 * gib} })

	if got := len(NewPlan(c, Goal{Balance: true}).LogMoves); got != 4 {
		t.Errorf("log moves = %d, want 4", got)
	}
}

func TestAFailoverSpreadsAfterGrowingFromThreeToSix(t *testing.T) {
	for _, topics := range []int{1, 4, 12} {
		c := newCluster(6, 0)
		for i := range topics {
			c.add(fmt.Sprintf("t%02d", i), 1, slices.Repeat([][]int32{{0, 1, 2}, {1, 2, 0}, {2, 0, 1}}, 24/topics)...)
		}
		plan := NewPlan(c, Goal{Balance: true})
		if plan.Copies != 108 {
			t.Errorf("%d topics: copies = %d, want 108", topics, plan.Copies)
		}
		c.apply(plan)

		counts := map[failover]int{}
		for _, p := range c.Partitions {
			counts[failover{p.Replicas[0], p.Replicas[1]}]++
		}
		for f, n := range counts {
			if n > 6 {
				t.Errorf("%d topics: broker %d takes over %d of the 12 partitions of broker %d, want at most 6", topics, f.to, n, f.from)
			}
		}
	}
}
