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

func TestAListCountsOnlyWhatItLeavesOut(t *testing.T) {
	for _, test := range []struct {
		items         []string
		first, joined string
	}{
		{nil, "", ""},
		{[]string{"a"}, "a", "a"},
		{[]string{"a", "b"}, "a, b", "a; b"},
		{[]string{"a", "b", "c"}, "a, b and 1 more", "a; b; and 1 more"},
	} {
		if got := First(test.items, 2); got != test.first {
			t.Errorf("First(%q, 2) = %q, want %q", test.items, got, test.first)
		}
		if got := Join(test.items, 2, "; "); got != test.joined {
			t.Errorf("Join(%q, 2) = %q, want %q", test.items, got, test.joined)
		}
	}
}

func TestASizeHasTheLargestUnitThatFits(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 1023: "1023 B", 1024: "1.0 KiB", 3 << 29: "1.5 GiB", 1 << 60: "1024.0 PiB"} {
		if got := Bytes(n); got != want {
			t.Errorf("Bytes(%d) = %q, want %q", n, got, want)
		}
	}
}
