package wakeup

import "testing"

func TestWakesLeaveOneToken(t *testing.T) {
	s := NewSignal()
	for round := range 2 {
		s.Wake()
		s.Wake()
		if len(s) != 1 {
			t.Fatalf("tokens in round %d = %d, want 1", round, len(s))
		}
		<-s
	}
}
