package backup

import (
	"slices"
	"testing"

	"barnabas/internal/cut"
)

func TestOnlyEqualOffsetsShareTheirList(t *testing.T) {
	ofConsumers := cut.TopicOffsets{{{Group: "a", Offset: 1}, {Group: "a", Partition: 1, Offset: 2}}, {{Group: "b", Offset: 3}}}
	others := []groupOffset{{group: group{"queue", shareGroup}, Offset: 4}}
	want := []groupOffset{
		{group: group{"a", consumerGroup}, Offset: 1},
		{group: group{"a", consumerGroup}, Partition: 1, Offset: 2},
		{group: group{"b", consumerGroup}, Offset: 3},
		others[0],
	}
	older := slices.Clone(want)
	older[2].Offset--
	for _, previous := range [][]groupOffset{nil, want[:3], slices.Concat(want, others), older} {
		if got := joinOffsets(ofConsumers, others, previous); !slices.Equal(got, want) {
			t.Errorf("joined offsets after %v = %v, want %v", previous, got, want)
		}
	}
	if got := joinOffsets(ofConsumers, others, want); &got[0] != &want[0] {
		t.Error("an unchanged list was copied")
	}
}
