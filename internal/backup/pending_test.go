package backup

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"barnabas/internal/cut"
)

func offsetOf(name string, offset int64) groupOffset {
	return groupOffset{group: group{name, consumerGroup}, Offset: offset}
}

// pendingAt returns a cut from minute 2 with the offsets [5, 20) of topic t.
func pendingAt() *pendingCut {
	return &pendingCut{
		time: minute(2), reached: map[partitionID]span{},
		topics:  map[string]cut.Topic{"t": {Name: "t", Partitions: []cut.Partition{{Start: 5, Stable: 20, End: 20}}}},
		offsets: map[string][]groupOffset{"t": {offsetOf("idle", 1), offsetOf("busy", 12)}},
	}
}

func TestGroupThatRetentionHasOvertakenNeedsNoRecords(t *testing.T) {
	if got := pendingAt().goals("t")[0].Consumed; got != 12 {
		t.Errorf("the lowest offset to be read is %d", got)
	}
}

func TestPendingCutAdvances(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*topic, *partition)
		want   string
	}{
		{"reached", func(*topic, *partition) {}, "true <nil>"},
		{"out of time", func(_ *topic, p *partition) { *p = copied(5, 15, minute(1)) }, "false <nil>"},
		{"failed after some progress", func(_ *topic, p *partition) {
			*p = copied(5, 15, minute(1))
			p.Problem = "timeout"
		}, "false <nil>"},
		{"failed without progress", func(_ *topic, p *partition) {
			*p = copied(5, 10, minute(1))
			p.Problem = "no leader"
		}, "t-0 cannot be copied"},
		{"being replaced", func(_ *topic, p *partition) { p.Copy.Stale = true }, "false <nil>"},
		{"deleted", func(t *topic, p *partition) {
			*p = copied(5, 10, minute(1))
			t.DeletedAt = minute(2)
		}, "true <nil>"},
	} {
		t.Run(c.name, func(t *testing.T) {
			next := legacySnapshot(2)
			c.change(next.Topics["t"], &next.Topics["t"].Partitions[0])
			expectText(t, fmt.Sprint(pendingAt().advance(legacySnapshot(1), next, true)), c.want)
		})
	}
}

func TestCutThatTookSeveralRoundsEndsWhereItWasTaken(t *testing.T) {
	pending, next := pendingAt(), legacySnapshot(4)
	_, err := pending.advance(legacySnapshot(1), legacySnapshot(2), true)
	must(t, err)
	next.Topics["t"].Partitions = append(next.Topics["t"].Partitions, copied(0, 7, minute(4)))
	next.Topics["new"] = &topic{Name: "new", Partitions: []partition{copied(0, 7, minute(4))}}
	if complete, err := pending.advance(legacySnapshot(3), next, true); !complete || err != nil {
		t.Fatalf("pending cut is complete = %t, %v; want true", complete, err)
	}
	pending.record(next)

	view := next.atCut(nil)
	want := copied(5, 20, minute(2))
	want.Copy.Bytes = 40
	if got := view.Topics["t"].Partitions; len(view.Topics) != 1 || !reflect.DeepEqual(got, []partition{want}) {
		t.Errorf("topics = %d, partitions of t = %+v; want 1 topic with only %+v", len(view.Topics), got, want)
	}
	if end := next.Topics["t"].Partitions[0].Copy.End; end != 40 || !view.Time.Equal(minute(2)) {
		t.Errorf("the snapshot ends at %d, and its cut is from %v", end, view.Time)
	}

	next.Topics["t"].Partitions[0].Copy.Stale = true
	expectText(t, fmt.Sprint(pending.advance(legacySnapshot(3), next, true)), "missing or corrupt")
}

func TestExtensionBeyondAPendingCutKeepsIt(t *testing.T) {
	before := copied(5, 20, minute(2))
	for _, c := range []struct {
		name   string
		change func(*partition)
		end    int64
	}{
		{"extended", func(*partition) {}, 30},
		{"purged", func(p *partition) { p.Copy.Start = 20 }, 30},
		{"purged beyond the copy", func(p *partition) { p.Copy.Start = 25 }, 20},
		{"truncated", func(p *partition) { p.Losses = []time.Time{minute(2)} }, 20},
		{"diverged", func(p *partition) { p.Copy.Stale = true }, 20},
	} {
		after := copied(5, 30, minute(3))
		c.change(&after)
		if got := keepingCut(before, after).Copy; got.Start != 5 || got.End != c.end || got.Stale {
			t.Errorf("%s: copy = %+v, want offsets 5 to %d, not stale", c.name, got, c.end)
		}
	}
}

func TestOffsetsOutsideACutSkipNothing(t *testing.T) {
	previous := &topic{Offsets: []groupOffset{offsetOf("ahead", 10), offsetOf("reset", 10), offsetOf("deleted", 10)}}
	current := &topic{
		Partitions: []partition{copied(3, 30, minute(3))},
		Offsets:    []groupOffset{offsetOf("ahead", 25), offsetOf("reset", 4), offsetOf("new", 25)},
	}
	want := []groupOffset{offsetOf("ahead", 10), offsetOf("reset", 4), offsetOf("new", 3)}
	if got := current.safeOffsets(previous); !reflect.DeepEqual(got, want) {
		t.Errorf("safe offsets = %v, want %v", got, want)
	}
}

func TestARestoredPartitionThatWasEmptyGoesBeyondAPendingCut(t *testing.T) {
	for _, end := range []int64{0, 10} {
		after := copied(0, end, minute(3))
		after.Copy.Began = minute(3) // as newUpload has it
		if got := keepingCut(copied(0, 0, minute(2)), after); got.Copy.End != end || !got.isWholeAt(minute(3)) {
			t.Errorf("state = %+v, want a whole one that ends at %d", got, end)
		}
	}
}
