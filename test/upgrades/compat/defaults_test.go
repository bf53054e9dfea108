//go:build interop

package compat

import (
	"fmt"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// 0.12.0 has Kafka's defaults for replicas and fsync, and stores no count of partitions with an offset.
func TestDefaultsChangeNodeByNodeAndFailNoWrite(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.OfRelease(real.Release0_12), fixture.With(real.PatientPeers))
	topics := map[string][]int32{"two": {2, 3}, "three": {1, 2, 3}}
	for topic, replicas := range topics {
		c.CreateTopicOn(topic, replicas)
	}

	var written []string
	roll := func(binary string) {
		for _, n := range c.Nodes {
			n.Stop()
			value := fmt.Sprint("k=", len(written))
			for topic := range topics {
				c.Produce(topic, value)
			}
			written = append(written, fmt.Sprint(len(written), ":", value))
			c.Commit("billing", "three", 0, int64(len(written)))
			n.Binary = binary
			c.Start(n)
			fixture.Lacks(t, c.Output("status"), "differ in what they fsync")
		}
	}

	roll("")
	c.Succeeds("configs describe --topic three --all", "min.insync.replicas=2")
	c.Succeeds("configs describe --topic two --all", "min.insync.replicas=1")
	c.Run("topics create new")
	c.Await("topics describe new", "ReplicationFactor: 3")
	c.Commit("billing", "three", 0, 3)
	fixture.Lacks(t, c.Run("topics alter three --partitions 2 --dry-run"), "may skip")

	_, released := real.ReleaseAt(t, real.Release0_12)
	c.Commit("resting", "three", 0, 2)
	roll(released)
	for topic := range topics {
		fixture.Equal(t, c.Read(topic, 0), written...)
	}
	if got := c.Committed("resting", "three", 0); got != 2 {
		t.Errorf("offset after the rollback = %d, want 2", got)
	}
}

func TestALinkReportsThatItsSourceHasOtherDefaultsForShareGroups(t *testing.T) {
	t.Parallel()
	source, c := fixture.Start(t, 1, fixture.OfRelease(real.Release0_12)), fixture.Start(t, 1)
	source.Produce("jobs", "k=v")
	source.Await("share-groups reset-offsets workers --topic jobs --to-earliest --execute", "workers jobs 0 0")
	c.Run("mirror create --name old --topics jobs --source " + source.Bootstrap)
	c.Await("mirror status --name old", "share.auto.offset.reset is not set here, and latest at the source", "read_uncommitted at the source")
}
