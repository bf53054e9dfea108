package backup

import (
	"slices"
	"strings"
	"testing"

	"barnabas/internal/zk/znode"
)

func TestAGroupBeforeAGapResumesAfterItAndIsNamed(t *testing.T) {
	s := legacySnapshot(3)
	s.Point = &point{Seq: 2}
	s.Topics["t"].Partitions[0].Copy = logCopy{Start: 25, End: 30, Runs: []run{{"a", 0, 10}, {"b", 20, 30}}}
	s.Topics["t"].Offsets = []groupOffset{offsetOf("before", 5), offsetOf("after", 22)}
	c := selectContents(s, znode.Restore{TopicID: "t", As: "t", Removed: true})

	for name, want := range map[string]int64{"before": 20, "after": 22} {
		if got := c.offsets()[group{name, consumerGroup}][0].Offset; got != want {
			t.Errorf("offset of group %q = %d, want %d", name, got, want)
		}
	}
	if named := c.inexactGroups(nil); len(named) != 1 || named["before"] == "" {
		t.Errorf("inexact groups = %v, want only the one before the gap", named)
	}
}

func TestANewGroupRepeatsTheRecordsThatItHasPurged(t *testing.T) {
	previous := &topic{Partitions: []partition{{Copy: logCopy{Began: minute(1), Start: 3, End: 25}}}}
	current := &topic{Partitions: []partition{copied(25, 30, minute(3))}, Offsets: []groupOffset{offsetOf("new", 25)}}

	want := []groupOffset{offsetOf("new", 3)}
	if got := current.safeOffsets(previous); !slices.Equal(got, want) {
		t.Errorf("offsets outside a cut = %v, want %v", got, want)
	}
}

func TestARestoreNamesTheGroupsThatResumeBeforeTheirLastCommit(t *testing.T) {
	s := legacySnapshot(3)
	s.Point = &point{Seq: 2}
	s.Topics["t"].Partitions[0].Copy = logCopy{End: 30, Runs: []run{{"a", 0, 30}}}
	s.Topics["t"].Offsets = []groupOffset{offsetOf("busy", 5), offsetOf("idle", 5), offsetOf("reset", 5)}
	s.Topics["t"].NewerOffsets = []groupOffset{offsetOf("busy", 9), offsetOf("idle", 5), offsetOf("reset", 2), offsetOf("new", 30)}

	warnings := selectContents(s, znode.Restore{TopicID: "t", As: "t"}).consistencyWarnings(false)
	if len(warnings) != 1 || !strings.HasSuffix(warnings[0], "whole topic: busy, new") {
		t.Errorf("warnings = %q, want one that names busy and new", warnings)
	}

	for _, plan := range []znode.Restore{{TopicID: "t", As: "other"}, {}} {
		if named := selectContents(s, plan).rewoundGroups(); len(named) > 0 {
			t.Errorf("rewound groups of %+v = %v, want none", plan, named)
		}
	}
}
