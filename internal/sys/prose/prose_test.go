package prose

import (
	"testing"
	"time"
)

func TestADurationHasOnlyTheUnitsThatItNeeds(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0:                       "0 s",
		1118 * time.Millisecond: "1.118 s",
		90 * time.Second:        "1 min 30 s",
		15 * time.Minute:        "15 min",
		time.Hour + time.Second: "1 h 1 s",
		36 * time.Hour:          "1 d 12 h",
	} {
		if got := Duration(d); got != want {
			t.Errorf("Duration(%v) = %q, want %q", d, got, want)
		}
	}
}
