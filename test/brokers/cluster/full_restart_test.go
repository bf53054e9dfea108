//go:build interop && release

package cluster

import (
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// librdkafka fails its queued records for good if a broker calls their topic unknown.
func TestAFullRestartFailsNoQueuedRecord(t *testing.T) {
	c := fixture.Start(t, 3, fixture.With(real.PatientPeers))
	c.Run("topics create --topic orders --partitions 1000 --replication-factor 3")
	c.Await("status", "3 brokers, 1000 partitions")
	producer := real.Start(t, "librdkafka", real.Python(t, "testdata/steady_producer.py", c.Bootstrap, "orders"))
	awaitDeliveries := func() {
		before := strings.Count(producer.Output(), "delivered")
		producer.UntilRunning(3*time.Minute, "delivers records", func() bool {
			return strings.Count(producer.Output(), "delivered") > before
		})
	}
	for range 4 {
		awaitDeliveries()
		for _, n := range c.Nodes {
			n.Kill()
		}
		c.Launch(c.Nodes[:2]...)
		c.Await("topics list", "orders")
		c.Start(c.Nodes[2])
	}
	awaitDeliveries()
	if status := producer.Stop(); status != 0 {
		t.Errorf("%d records were not delivered", status)
	}
	fixture.Lacks(t, producer.Output(), "FAILED")
}
