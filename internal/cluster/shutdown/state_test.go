package shutdown

import (
	"fmt"
	"strings"
	"testing"
)

func TestBrokerStopsUnlessTheClusterNeedsIt(t *testing.T) {
	type ids = []int32
	const stops, minISR, quorum = "<nil>", "min.insync.replicas is 2", "1 of 3 voters"
	for _, c := range []struct {
		name   string
		change func(*state, *Partition)
		want   string
	}{
		{"healthy", func(*state, *Partition) {}, stops},
		{"a follower lags", func(_ *state, p *Partition) { p.ISR = ids{1, 2} }, minISR},
		{"it is the last in sync", func(_ *state, p *Partition) { p.ISR = ids{2} }, minISR},
		{"it lags itself", func(_ *state, p *Partition) { p.ISR = ids{1} }, stops},
		{"the ISR is stale", func(s *state, _ *Partition) { s.registered = ids{1, 2} }, minISR},
		{"too few replicas", func(_ *state, p *Partition) { p.MinISR = 3 }, stops},
		{"a voter is down", func(s *state, _ *Partition) { s.responding = ids{1, 2} }, quorum},
		{"two voters", func(s *state, _ *Partition) { s.voters = ids{1, 2} }, stops},
		{"it is no voter", func(s *state, _ *Partition) { s.voters = ids{0, 7, 8} }, stops},
		{"another asked first", func(s *state, _ *Partition) { s.stopping = ids{1, 2} }, minISR},
		{"a voter asked first", func(s *state, _ *Partition) { s.stopping, s.partitions = ids{1, 2}, nil }, quorum},
		{"another asked later", func(s *state, _ *Partition) { s.stopping = ids{2, 1} }, stops},
		{"all are stopping", func(s *state, _ *Partition) { s.stopping, s.registered = ids{1, 2}, ids{1, 2} }, stops},
	} {
		all := ids{0, 1, 2}
		s := state{self: 2, stopping: ids{2}, registered: all, voters: all, responding: all,
			partitions: []Partition{{Replicas: all, ISR: all, MinISR: 2}}}
		c.change(&s, &s.partitions[0])
		if got := fmt.Sprint(s.obstacle()); !strings.Contains(got, c.want) {
			t.Errorf("%s: obstacle = %s, want %s", c.name, got, c.want)
		}
	}
}
