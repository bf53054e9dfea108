package groups

import (
	"testing"
)

func TestTheBacklogAddsPartitionsWithoutACommit(t *testing.T) {
	r := Report{
		Rows:        []Row{{Topic: "t", Current: new(int64(6)), Lag: new(int64(4))}, {Topic: "t", Partition: 1}},
		Uncommitted: []Row{{Topic: "t", Partition: 1, Lag: new(int64(10))}, {Topic: "t", Partition: 2, Lag: new(int64(20))}},
	}
	expect := func(lag, backlog int64) {
		t.Helper()
		if r.Totals().All != lag || Backlog(r.Partitions()) != backlog {
			t.Errorf("lag %d and backlog %d, want %d and %d", r.Totals().All, Backlog(r.Partitions()), lag, backlog)
		}
	}
	expect(4, 34)
	r.Uncommitted[1].Lag = nil
	expect(4, Unknown)
	r.Rows[0].Lag = nil
	expect(Unknown, Unknown)
}
