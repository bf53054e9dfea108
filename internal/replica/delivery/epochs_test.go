package delivery

import "testing"

func TestALeaderWithAnEarlierLocalStartHasNotDiverged(t *testing.T) {
	stored := Epochs{{6, 15}}
	for _, end := range []int64{15, 5} { // the second has lost its tail
		if got := stored.Divergence(Epochs{{1, 0}, {7, end}}); got != end {
			t.Errorf("a log that ends at %d diverges at %d", end, got)
		}
	}
}
