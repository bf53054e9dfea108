package backup

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

//race:off spends its time deriving keys
func TestAPreviewCountsWhatTheRestoreBrings(t *testing.T) {
	// A deletion's snapshot interrupts the cut of minute 3, which is complete at minute 5.
	interrupting := pointingSnapshot(3, 1, 1)
	interrupting.Topics["t"].Partitions[0] = copied(0, 10, minute(1))
	interrupting.Topics["t"].MissedDeletion = deletionWait{At: minute(2)}
	s := newStore(t)
	s.add("b", cutSnapshot(1), interrupting, pointingSnapshot(5, 5, 3), pointingSnapshot(6, 5, 3))

	for name, c := range map[string]struct {
		request           RestoreRequest
		offsets, warnings int
	}{
		"a topic at the deletion":          {RestoreRequest{Topic: "t", Selection: atMinute(3)}, 30, 0},
		"the same with --latest":           {RestoreRequest{Topic: "t", Selection: atMinute(3), Latest: true}, 10, 1},
		"the newest state of a topic":      {RestoreRequest{Topic: "t", As: "other"}, 60, 0},
		"the cluster at the deletion":      {RestoreRequest{Selection: atMinute(3)}, 30, 0},
		"the cluster at its last cut":      {RestoreRequest{}, 30, 0},
		"the cluster's very newest record": {RestoreRequest{Latest: true}, 60, 0},
	} {
		p, err := s.Preview(t.Context(), c.request, "new")
		must(t, err)
		if len(p.Topics) != 1 || p.Topics[0].Offsets != int64(c.offsets) || len(p.Warnings) != c.warnings {
			t.Errorf("preview of %s = %+v, want %d offsets and %d warnings", name, p, c.offsets, c.warnings)
		}
		expectText(t, s.outcome(c.request), fmt.Sprintf("up to %d ", c.offsets))
	}
}

func TestAWarningSaysSinceWhenRecordsCanBeMissing(t *testing.T) {
	deleted := func(name string, partitions ...partition) ListedTopic {
		return (&topic{Name: name, Partitions: partitions, MissedDeletion: deletionWait{At: minute(9)}}).listed(name)
	}
	stale := copied(0, 10, minute(5))
	stale.Copy.Stale = true
	idle := deleted("a", copied(0, 10, minute(5)), copied(0, 10, minute(4)), copied(0, 10, minute(9)))

	const start = "the copies of these partitions may end early (they were not up to date when a deletion was requested)"
	for name, c := range map[string]struct {
		other partition
		want  string
	}{
		"is newer":         {copied(0, 10, minute(6)), ", but only records written after 2026-01-01T00:04:00.000Z can be missing"},
		"is older":         {copied(0, 10, minute(3)), ", but only records written after 2026-01-01T00:03:00.000Z can be missing"},
		"was never whole":  {copied(0, 10, time.Time{}), ""},
		"may be incorrect": {stale, ""},
	} {
		got := EarlyEndWarnings([]ListedTopic{idle, deleted("b", c.other)})
		if want := []string{start + c.want + ": a-0, a-1, b-0"}; !slices.Equal(got, want) {
			t.Errorf("warnings if another copy %s = %q, want %q", name, got, want)
		}
	}
}
