package backup

import (
	"testing"
	"time"
)

func TestANewControllerJudgesTheLastCutByItsStoredTime(t *testing.T) {
	s := &Service{maxLag: roundsPerLag * time.Minute, o: Options{Now: func() time.Time { return minute(5) }}}
	for at, want := range map[time.Time]bool{{}: false, minute(3): false, minute(4): true, minute(6): false} {
		controller := &term{Service: s, last: &snapshot{Point: &point{Time: at}}}
		if got := controller.hasRecentPoint(); got != want {
			t.Errorf("at %v, a cut from %v is recent = %t, want %t", minute(5), at, got, want)
		}
	}
}
