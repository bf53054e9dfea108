package mirror

import (
	"maps"
	"slices"
	"testing"
)

func TestOnlyWholeSegmentsCountAsHeld(t *testing.T) {
	sizes := map[int64]int64{0: 1, 10: 2, 20: 4}
	segments := func(yield func(base, size int64) bool) {
		for _, base := range slices.Sorted(maps.Keys(sizes)) {
			if !yield(base, sizes[base]) {
				return
			}
		}
	}
	for offset, want := range map[int64]int64{9: 0, 10: 1, 19: 1, 25: 3} {
		if got := bytesBelow(segments, offset); got != want {
			t.Errorf("below %d: got %d, want %d", offset, got, want)
		}
	}
}
