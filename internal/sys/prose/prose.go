// Package prose writes numbers and lists for the sentences that people read in reports and in the web UI.
// Its results are no values for a flag or a config. It has no state.
package prose

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Count returns a number with a noun, which gets an s unless the number is 1.
func Count[N int | int32 | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Duration returns a text such as "15 min", "1 d 12 h" or "2.5 s". It does not round.
func Duration(d time.Duration) string {
	var parts []string
	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"min", time.Minute}} {
		if d >= unit.length {
			parts = append(parts, fmt.Sprintf("%d %s", d/unit.length, unit.name))
			d %= unit.length
		}
	}

	if d != 0 || len(parts) == 0 {
		seconds := float64(d) / float64(time.Second)
		parts = append(parts, strconv.FormatFloat(seconds, 'f', -1, 64)+" s")
	}
	return strings.Join(parts, " ")
}

// Bytes returns a size with a binary unit, such as "1.5 GiB".
func Bytes(n int64) string {
	value, unit := float64(n), 0
	for ; value >= 1024 && unit < 5; unit++ {
		value /= 1024
	}
	if unit == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %ciB", value, " KMGTP"[unit])
}
