package gather

import (
	"testing"
	"testing/synctest"
	"time"
)

// commitFor makes commits of 5 ms and 500 KiB, with a gap after each.
func commitFor(m *Meter, length, gap time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); <-time.After(gap) {
		began := m.Begin()
		<-time.After(5 * time.Millisecond)
		m.Copied(500 << 10)
		m.End(began)
	}
}

func TestOnlyCommitsThatRunBackToBackGetAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Meter
		commitFor(&m, 10*time.Second, time.Millisecond)
		if plan := m.Plan(); plan != (Plan{}) {
			t.Fatalf("plan with gaps between the commits = %+v, want none", plan)
		}

		for began := time.Now(); m.Plan() == (Plan{}); commitFor(&m, windowLength/2, 0) {
			if time.Since(began) > 3*time.Second {
				t.Fatal("commits have run back to back for 3 s, and there is no plan")
			}
		}
		if got, want := m.Plan().Wait, 11*time.Millisecond; got != want {
			t.Errorf("wait = %v, want %v", got, want)
		}

		<-time.After(2 * windowLength)
		if plan := m.Plan(); plan != (Plan{}) {
			t.Errorf("plan of an idle directory = %+v, want none", plan)
		}
	})
}
