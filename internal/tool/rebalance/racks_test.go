package rebalance

import (
	"slices"
	"testing"

	"barnabas/internal/cluster/balance"
)

func TestWarningsAboutRacks(t *testing.T) {
	c := &balance.Cluster{}
	for i, rack := range []string{"a", "a", "b", "c"} {
		c.Brokers = append(c.Brokers, balance.Broker{ID: int32(i), Rack: rack})
	}
	expect := func(got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("rack warnings = %q, want %q", got, want)
		}
	}
	move := func(from, to []int32) []string {
		return planWarnings(c, &balance.Plan{Moves: []balance.Move{{Topic: "t", From: from, To: to}}})
	}
	spread, gathered := []int32{0, 2, 3}, []int32{0, 1, 2}
	expect(move(spread, gathered),
		"this plan makes 1 partition depend more on one rack, such as t-0, with 2 of 3 replicas in rack a")
	expect(move(gathered, spread))
	expect(move(spread, []int32{0, 1, 2, 3}))
}
