package groups

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// threePartitions has the offsets 10 to 100 in each partition of topic t.
func threePartitions() Bounds {
	b := Bounds{kadm.ListedOffsets{"t": {}}, kadm.ListedOffsets{"t": {}}}
	for p := range int32(3) {
		b.starts["t"][p] = kadm.ListedOffset{Offset: 10}
		b.ends["t"][p] = kadm.ListedOffset{Offset: 100}
	}
	return b
}

func progressAt(group string, offsets ...int64) Progress {
	progress := Progress{Group: group}
	for p, at := range offsets {
		progress.Offsets.Add(kadm.OffsetResponse{Topic: "t", Partition: int32(p), At: at})
	}
	return progress
}

func TestAResetCountsOnlyTheRecordsThatExist(t *testing.T) {
	var after kadm.Offsets
	for p := range int32(3) {
		after.AddOffset("t", p, 40, -1)
	}

	impact := ResetImpact(progressAt(`a,"b"`, 4, 70, -1), after, threePartitions())

	if impact.Skipped != 30 || impact.Repeated != 30 {
		t.Errorf("skipped, repeated = %d, %d, want 30, 30", impact.Skipped, impact.Repeated)
	}
	if got, want := impact.Rows(false), []string{"t,0,4", "t,1,70"}; !slices.Equal(got, want) {
		t.Errorf("rows = %q, want %q", got, want)
	}
	if got, want := impact.Rows(true)[0], `"a,""b""",t,0,4`; got != want {
		t.Errorf("row with the group = %s, want %s", got, want)
	}
	if got, want := impact.Scopes(), []string{"t:2"}; !slices.Equal(got, want) {
		t.Errorf("partitions without an offset = %q, want %q", got, want)
	}
}

func TestADeletionCountsBothWaysOrNeither(t *testing.T) {
	before, bounds := progressAt("g", 30), threePartitions()

	impact := DeletionImpact(before, bounds.Partitions(before, "t"), bounds)
	if impact.Skipped != 70 || impact.Repeated != 20 || !slices.Equal(impact.Scopes(), []string{"t:1,2"}) {
		t.Errorf("impact = %+v, want 70 skipped, 20 repeated, and no offset in t-1 and t-2", impact)
	}

	bounds.ends["t"][0] = kadm.ListedOffset{Offset: -1, Err: kerr.LeaderNotAvailable}
	impact = DeletionImpact(before, bounds.Partitions(before, "t"), bounds)
	if len(impact.Old) != 1 || !strings.Contains(impact.Summary(), "unknown") {
		t.Errorf("with an offline partition: %+v, %q, want the old offset and no count", impact, impact.Summary())
	}
}

func TestADeletionSaysWhereAnAddedPartitionMayStart(t *testing.T) {
	for _, c := range []struct {
		deleted []int32
		want    bool
	}{
		{[]int32{2}, true},
		{[]int32{0, 2}, true},
		{[]int32{0, 1}, true},
		{[]int32{0, 1, 2}, false},
	} {
		var set kadm.TopicsSet
		set.Add("t", c.deleted...)

		summary := DeletionImpact(progressAt("g", 30, 30, 30), set, threePartitions()).Summary()
		if got := strings.Contains(summary, "offset 0"); got != c.want {
			t.Errorf("deleting %v: the summary names offset 0 = %t, want %t: %s", c.deleted, got, c.want, summary)
		}
	}
}
