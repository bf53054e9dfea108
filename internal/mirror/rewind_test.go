package mirror

import (
	"testing"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

func TestAPartitionAtTheCutReportsWhatItSetAsideDespiteALateSibling(t *testing.T) {
	late := state.TopicNode{Failover: []state.Shortfall{{SetAside: 2}, {MissedCut: true}}}
	if p := describePartition(late, wire.TopicPartition{Topic: "t"}, nil); p.SetAside != 2 {
		t.Errorf("records set aside = %d, want 2", p.SetAside)
	}
}

func TestTheContentOfACutDependsOnACLs(t *testing.T) {
	c := &plan.SourceCut{Topics: map[string]cut.Topic{"id": {Name: "t"}}, Offsets: map[string][]cut.Offset{"t": {{Group: "g"}}}}
	hashes := map[string]bool{}
	for _, hidden := range []string{"", "t", "g"} {
		caller := command.Caller{MayDescribe: func(_ command.Resource, name string) bool { return name != hidden }}
		hashes[hashNames(visibleTo(caller, c))] = true
	}
	if len(hashes) != 3 {
		t.Errorf("three views have %d hashes", len(hashes))
	}
}
