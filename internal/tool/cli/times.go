package cli

import (
	"strconv"
	"time"

	"barnabas/internal/operation/timespec"
)

// convertTimes rewrites durations and times as the numbers that their options take. It leaves every
// other value to the command, so a number keeps its unit.
func (a *Args) convertTimes(now time.Time) error {
	for _, o := range a.Options {
		values := a.values[o.Name]
		for i, text := range values {
			switch {
			case o.Timestamp:
				if at, err := timespec.Time(text, now, time.UTC); err == nil {
					// Negative timestamps have special meanings.
					values[i] = strconv.FormatInt(max(at.UnixMilli(), 0), 10)
				}
			case o.Unit > 0:
				d, err := timespec.Duration(text)
				if err != nil {
					continue
				}
				if d%o.Unit != 0 {
					return Terse("--%s takes a multiple of %v, not %s.", o.Name, o.Unit, text)
				}
				values[i] = strconv.FormatInt(int64(d/o.Unit), 10)
			}
		}
	}
	return nil
}
