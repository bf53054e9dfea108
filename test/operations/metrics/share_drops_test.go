//go:build interop

package metrics

import (
	"testing"

	"barnabas/test/support/fixture"
)

// The drop precedes the first scrape, so Prometheus sees no increase.
func TestDroppedJobsRaiseAnAlert(t *testing.T) {
	c := fixture.Start(t, 1)
	c.Produce("jobs", "key=value")
	c.Run("share-groups reset-offsets workers --topic jobs --to-earliest --execute")
	c.Run("console-share-consumer jobs --group workers --release --max-messages 5")

	startPrometheus(t, []string{c.Node(1).HTTP}).awaitFiring(t, "BarnabasShareGroupDropsRecords", `group="workers"`)
}
