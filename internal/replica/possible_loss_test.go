package replica

import (
	"testing"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWhichElectionsMayLoseRecords(t *testing.T) {
	type state = kmsg.LeaderAndISRRequestTopicPartition
	leads := state{Leader: 1, ISR: []int32{1}}
	unclean := state{Leader: 1, ISR: []int32{1}, LeaderRecoveryState: 1}
	follows := state{Leader: 2, ISR: []int32{2}}
	outOfSync := state{Leader: -1, ISR: []int32{2}}
	inSync := state{Leader: -1, ISR: []int32{1}, LeaderRecoveryState: 1}
	unverified := state{Leader: -1, ISR: []int32{1}}
	unverified.UnknownTags.Set(wire.ExtensionTag, nil)
	eligible := state{Leader: -1, ISR: []int32{2}}
	eligible.UnknownTags.Set(wire.ExtensionTag, nil)
	wire.SetInt32s(&eligible.UnknownTags, wire.EligibleTag, 1)
	proven, provenUnclean := leads, unclean
	proven.UnknownTags.Set(wire.CompleteTag, nil)
	provenUnclean.UnknownTags.Set(wire.CompleteTag, nil)
	for name, tc := range map[string]struct {
		states     []state
		incomplete bool
	}{
		"a follower that caught up unannounced": {[]state{outOfSync, follows, leads}, false},
		"the last member of the ISR":            {[]state{inSync, leads}, false},
		"an eligible replica":                   {[]state{eligible, leads}, false},
		"an unverified member of the ISR":       {[]state{unverified, leads}, true},
		"a replica outside the ISR":             {[]state{outOfSync, leads}, true},
		"one that has a complete replica's log": {[]state{outOfSync, proven}, false},
		"the same in an unclean election":       {[]state{outOfSync, provenUnclean}, true},
		"an unclean election":                   {[]state{follows, unclean}, true},
		"the epoch after an unclean election":   {[]state{unclean, unclean}, false},
		"a restart after an unclean election":   {[]state{inSync, unclean}, false},
	} {
		var c candidacy
		var incomplete bool
		for i := range tc.states {
			c, incomplete = c.next(1, &tc.states[i])
		}
		if incomplete != tc.incomplete {
			t.Errorf("%s: incomplete = %t, want %t", name, incomplete, tc.incomplete)
		}
	}
}
