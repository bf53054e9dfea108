package groups

import (
	"errors"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestAResetStaysWithinTheLog(t *testing.T) {
	at := func(offset int64) kadm.ListedOffsets { return kadm.ListedOffsets{"t": {0: {Offset: offset}}} }
	bounds := Bounds{starts: at(10), ends: at(100)}
	committed := kadm.OffsetResponses{"t": {0: {Offset: kadm.Offset{At: 50}}}}
	for to, want := range map[Target]int64{
		{Kind: ToCurrent}:        50,
		{Kind: ToEarliest}:       10,
		{Kind: ToLatest}:         100,
		{Kind: ToTime}:           100,
		{ToOffset, 3}:            10,
		{ShiftBy, -5}:            45,
		{ShiftBy, math.MinInt64}: 10,
		{ShiftBy, math.MaxInt64}: 100,
	} {
		if got, err := to.apply("t", 0, bounds, committed, at(-1)); err != nil || got.Offset != want {
			t.Errorf("reset to %+v = %+v, %v; want offset %d", to, got, err, want)
		}
	}
	for atTime, want := range map[int64]int64{20: 20, 70: 50, -1: 50} {
		got, err := Target{Kind: RewindToTime}.apply("t", 0, bounds, committed, at(atTime))
		if err != nil || got.Offset != want {
			t.Errorf("a rewind to %d: %+v, %v; want %d", atTime, got, err, want)
		}
	}
	if _, err := (Target{ShiftBy, 1}).apply("t", 0, bounds, nil, nil); !errors.Is(err, ErrNoCommit) {
		t.Errorf("a shift without a commit: %v", err)
	}
	if _, err := bounds.Clamp("t", 1, 0); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("a partition that does not exist: %v", err)
	}
}
