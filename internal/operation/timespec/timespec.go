// Package timespec parses the times and durations that people type, for all commands and the UI.
//
// A number without a unit is rejected, except 0 as a duration: options differ in whether it means
// seconds, milliseconds or a timestamp, so a caller that takes one parses it first.
package timespec

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
)

const day = 24 * time.Hour

// Duration parses Go's form (90m, 1h30m, 250ms), which may begin with weeks and days (2w, 1d12h),
// or that of ISO 8601 (PT90M, P1DT12H). A day has 24 hours. A negative duration is an error.
func Duration(text string) (time.Duration, error) {
	d, ok := parseDuration(strings.TrimSpace(text))
	if !ok {
		return 0, fmt.Errorf("%q is not a duration such as 30s, 90m, 7d or PT1H30M", text)
	}
	return d, nil
}

func parseDuration(text string) (total time.Duration, ok bool) {
	text = strings.TrimPrefix(text, "+")
	if iso, isISO := strings.CutPrefix(strings.ToLower(text), "p"); isISO {
		date, clock, _ := strings.Cut(iso, "t")
		if strings.ContainsAny(date, "hms") { // P1M is a month, which has no fixed length
			return 0, false
		}
		text = date + clock
	}
	if text == "" || strings.ContainsAny(text, "+-") {
		return 0, false
	}

	for _, unit := range []struct {
		suffix string
		length time.Duration
	}{{"w", 7 * day}, {"d", day}} {
		number, rest, found := strings.Cut(text, unit.suffix)
		if !found {
			continue
		}

		// Reading the number as hours keeps a fraction exact.
		hours, err := time.ParseDuration(number + "h")
		if err != nil || strings.Trim(number, "0123456789.") != "" {
			return 0, false
		}
		factor := unit.length / time.Hour
		if hours > (math.MaxInt64-total)/factor {
			return 0, false
		}
		total += hours * factor
		text = rest
	}

	rest, err := time.ParseDuration(cmp.Or(text, "0"))
	if err != nil || rest > math.MaxInt64-total {
		return 0, false
	}
	return total + rest, true
}

// Time parses a point in time:
//
//   - a date, with or without a time of day and a UTC offset: 2026-01-02, 2026-01-02 12:00, 2026-01-02T12:00:00.5Z
//   - the same with today or yesterday for the date, or only a time of day, which must have passed today: yesterday 09:00, 03:00
//   - now
//   - a duration, which means that long before now: 90m, or 90m ago
//
// zone applies where the text has no UTC offset.
func Time(text string, now time.Time, zone *time.Location) (time.Time, error) {
	trimmed := strings.TrimSpace(text)
	if strings.EqualFold(trimmed, "now") {
		return now, nil
	}
	// As a time, 0 could be the epoch as well as now.
	if age, ok := parseDuration(strings.TrimSuffix(trimmed, " ago")); ok && trimmed != "0" {
		return now.Add(-age), nil
	}

	today := now.In(zone)
	days := strings.NewReplacer("TODAY", today.Format(time.DateOnly), "YESTERDAY", today.AddDate(0, 0, -1).Format(time.DateOnly))
	stamp := strings.Replace(days.Replace(strings.ToUpper(trimmed)), " ", "T", 1)
	if hour, _, hasClock := strings.Cut(stamp, ":"); hasClock && len(hour) <= len("15") {
		return timeOfDay(trimmed, now, zone)
	}

	if at, err := time.ParseInLocation(time.DateOnly, stamp, zone); err == nil {
		return at, nil
	}
	for _, clock := range []string{"T15:04:05", "T15:04"} {
		for _, offset := range []string{"", "Z07:00", "Z0700", "Z07"} {
			if at, err := time.ParseInLocation(time.DateOnly+clock+offset, stamp, zone); err == nil {
				return at, nil
			}
		}
	}
	return time.Time{}, fmt.Errorf("%q is neither a time such as 2026-01-31T12:00:00Z nor an age such as 90m", text)
}

// timeOfDay rejects a time that is still to come, since yesterday's is as likely to be meant.
func timeOfDay(text string, now time.Time, zone *time.Location) (time.Time, error) {
	at, err := Time("today "+text, now, zone)
	if err == nil && at.After(now) {
		return time.Time{}, fmt.Errorf(`%s has not come yet today in %s; write "yesterday %[1]s" or "today %[1]s"`, text, zone)
	}
	return at, err
}
