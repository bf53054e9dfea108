package core

import (
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

func TestAnElectionAwaitsANewReplicaOnlyOnceItMayHaveFetched(t *testing.T) {
	const foreignTerm = "a term of an earlier release"
	for name, tc := range map[string]struct {
		before, after []string // the power loss of brokers 1 and 2
		leader        int32
	}{
		"it never ran":                        {leader: 2},
		"controllers have changed":            {before: []string{"failover", "failover", "failover"}, leader: 2},
		"it ran only without a leader":        {after: []string{"up 3", "down 3"}, leader: 2},
		"it is back and has not responded":    {after: []string{"up 3", "hold 3", "failover"}, leader: 2},
		"it was told of a leader":             {before: []string{"up 3", "down 3"}, leader: -1},
		"an earlier release may have told it": {before: []string{foreignTerm, "failover"}, leader: -1},
	} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, []string{"1,2,4", "quorum"})
			run := func(lines ...string) {
				for _, line := range lines {
					if line == foreignTerm {
						w.epoch++
						continue
					}
					t.Logf("%s\n%s", line, command(t, &w, line))
				}
			}
			run("elect", "create t 1,2,3")
			if s := w.state(t); !slices.Equal(s.ISR, []int32{1, 2}) || len(s.Eligible) > 0 {
				t.Fatalf("first state %+v", s)
			}
			run(tc.before...)
			run("down 2", "down 1")
			w.logs = map[int32]wire.LogEnd{1: {Offset: 5, Lost: true}, 2: {Offset: 10}, 3: {Epoch: -1}}
			s := w.state(t)
			s.LeaderEpoch++
			s.Unverified = []int32{1, 2}
			w.set(znode.StatePath("t", 0), string(s.Encode()))
			run(tc.after...)
			run("up 1", "up 2")
			if s := w.state(t); s.Leader != tc.leader || len(w.problems) > 0 {
				t.Errorf("state %+v, want leader %d; problems: %v", s, tc.leader, w.problems)
			}
		})
	}
}
