package tool

import (
	"strings"
	"time"

	"barnabas/internal/tool/cli"
)

// units has the unit of each numeric option that is a duration and whose name does not end in -ms.
var units = map[string]time.Duration{
	"apply --wait":                             time.Second,
	"console-producer --timeout":               time.Millisecond,
	"consumer-groups --timeout":                time.Millisecond,
	"consumer-perf-test --reporting-interval":  time.Millisecond,
	"consumer-perf-test --timeout":             time.Millisecond,
	"debug-bundle --profile-seconds":           time.Second,
	"delegation-tokens --expiry-time-period":   time.Millisecond,
	"delegation-tokens --max-life-time-period": time.Millisecond,
	"delegation-tokens --renew-time-period":    time.Millisecond,
	"reassign-partitions --timeout":            time.Millisecond,
	"share-groups --timeout":                   time.Millisecond,
	"streams-groups --timeout":                 time.Millisecond,
	"transactions --duration-filter":           time.Millisecond,
	"transactions --max-transaction-timeout":   time.Minute,
}

// addUnits lets a command's numeric options take durations.
func addUnits(c *cli.Command) {
	if c.OwnArgs {
		return
	}
	for i, o := range c.Options {
		if unit, ok := units[c.Name+" --"+o.Name]; ok {
			c.Options[i].Unit = unit
		} else if strings.HasSuffix(o.Name, "-ms") {
			c.Options[i].Unit = time.Millisecond
		}
	}
}
