package timespec

import (
	"strings"
	"testing"
	"time"
)

func TestDurations(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0":       0,
		"250ms":   250 * time.Millisecond,
		" 90m ":   90 * time.Minute,
		"1.5d":    36 * time.Hour,
		"2w1d12h": 15*day + 12*time.Hour,
		"PT1H30M": 90 * time.Minute,
		"P1DT.5S": day + 500*time.Millisecond,
		"P2W":     14 * day,
	} {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("Duration(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "90", "-5m", "1d-5h", "d", "1h2d", "1d5", "P", "PT", "P1M", "P1Y", "3M", "999999d", "106751d24h"} {
		if got, err := Duration(text); err == nil || !strings.Contains(err.Error(), "is not a duration") {
			t.Errorf(`Duration(%q) = %v, %v; want "is not a duration"`, text, got, err)
		}
	}
}

func TestTimes(t *testing.T) {
	now := time.Date(2026, 2, 28, 23, 0, 0, 0, time.UTC)
	zone := time.FixedZone("", 2*60*60) // where it is March already
	for text, want := range map[string]string{
		"now":                          "2026-02-28T23:00:00Z",
		"today":                        "2026-02-28T22:00:00Z",
		"yesterday":                    "2026-02-27T22:00:00Z",
		"Yesterday 09:00":              "2026-02-28T07:00:00Z",
		"today 0:30:15Z":               "2026-03-01T00:30:15Z",
		"00:45":                        "2026-02-28T22:45:00Z",
		"90m":                          "2026-02-28T21:30:00Z",
		"1d ago":                       "2026-02-27T23:00:00Z",
		"2026-01-02":                   "2026-01-01T22:00:00Z",
		"2026-01-02 12:00":             "2026-01-02T10:00:00Z",
		"2026-01-02T12:00:00Z":         "2026-01-02T12:00:00Z",
		"2026-01-02T12:00:00.250-0100": "2026-01-02T13:00:00.25Z",
		"2026-01-02T12:00+05:30":       "2026-01-02T06:30:00Z",
	} {
		if got, err := Time(text, now, zone); err != nil || got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("Time(%q) = %v, %v; want %s", text, got, err, want)
		}
	}
	if got, err := Time("03:00", now, zone); err == nil || !strings.Contains(err.Error(), `"yesterday 03:00"`) {
		t.Errorf("Time of an hour that is still to come = %v, %v; want an error that offers yesterday", got, err)
	}
	for _, text := range []string{"", "0", "1767355200000", "-5m", "2026-02-30", "01/02/2026", "2026-01-02T25:00", "25:00", "today 9", "yesterdays"} {
		if got, err := Time(text, now, zone); err == nil || !strings.Contains(err.Error(), "is neither a time") {
			t.Errorf(`Time(%q) = %v, %v; want "is neither a time"`, text, got, err)
		}
	}
}
