package mirror

import (
	"slices"
	"testing"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
)

func TestAPartialRewindReportsEachPartition(t *testing.T) {
	point := &recoveryPoint{Topics: map[string]pointTopic{"t": {Partitions: []pointPartition{{End: 5}, {End: 5}}}}}
	topic := state.TopicNode{Failover: []state.Shortfall{{SetAside: 2}, {SetAside: 3}}}
	late := reachCut(topic, point, []int32{1})
	if late.Cut != 0 || !slices.Equal(late.Failover, []state.Shortfall{{SetAside: 2}, {MissedCut: true}}) {
		t.Errorf("with a late partition: %+v", late)
	}
	if p := describePartition(late, wire.TopicPartition{Topic: "t"}, nil); p.SetAside != 2 {
		t.Errorf("its sibling: %+v", p)
	}
	all := reports{{Topic: "t"}: copiedTo(5), {Topic: "t", Partition: 1}: copiedTo(8)}
	abandoned := abandonCut(topic, "t", point, all)
	want := []state.Shortfall{{SetAside: 2, MissedCut: true}, {MissedCut: true}}
	if !slices.Equal(abandoned.Failover, want) || abandoned.Copied[1] != 5 {
		t.Errorf("after giving up: %+v", abandoned)
	}
}

func TestTheContentOfACutDependsOnACLs(t *testing.T) {
	c := &sourceCut{Topics: map[string]cut.Topic{"id": {Name: "t"}}, Offsets: map[string][]cut.Offset{"t": {{Group: "g"}}}}
	hashes := map[string]bool{}
	for _, hidden := range []string{"", "t", "g"} {
		caller := command.Caller{MayDescribe: func(_ command.Resource, name string) bool { return name != hidden }}
		hashes[hashNames(visibleTo(caller, c))] = true
	}
	if len(hashes) != 3 {
		t.Errorf("three views have %d hashes", len(hashes))
	}
}
