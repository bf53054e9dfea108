//go:build interop

package tools

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// Each node has a topic, so that a coordinator finds one log start itself and asks for the other.
func TestOnlyKafkasScriptsCountDeletedRecordsAsLag(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 2, fixture.With(real.PatientPeers, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"))
	for i, topic := range []string{"on-1", "on-2"} {
		c.CreateTopicOn(topic, []int32{int32(i + 1)})
		c.Produce(topic, slices.Repeat([]string{"k=v"}, 10)...)
		c.Commit("billing", topic, 0, 1)
	}
	c.Run("share-groups reset-offsets workers --topic on-1 --to-earliest --execute")
	c.DeleteRecords("on-1", 0, 7)
	c.DeleteRecords("on-2", 0, 10)

	c.Succeeds("groups describe billing", "billing on-1 0 1 10 3", "billing on-2 0 1 10 0", "leaves out 15 records")
	c.Succeeds("groups describe workers --output json", `"totalLag":3`)
	c.Succeeds("groups list --long", "Empty 3")
	fixture.Lacks(t, c.Run("groups list --long"), " 18", " 10")
	said, _ := c.Try("why --group billing --interval 1ms")
	fixture.Contains(t, said, "has passed the committed offset by 9")

	for _, want := range []string{
		`barnabas_consumer_group_lag{group="billing",topic="on-1"} 3`,
		`barnabas_consumer_group_lag{group="billing",topic="on-2"} 0`,
		`barnabas_share_group_lag{group="workers",topic="on-1"} 3`,
	} {
		real.Until(t, time.Minute, "the metrics have "+want, func() bool {
			return strings.Contains(c.Node(1).Page("/metrics")+c.Node(2).Page("/metrics"), fmt.Sprintln(want))
		})
	}

	links := t.TempDir()
	real.Run(t, time.Minute, exec.Command(real.Binary(t), "install-links", links))
	script := exec.Command(filepath.Join(links, "kafka-consumer-groups"), "--describe", "--group", "billing", "--bootstrap-server", c.Bootstrap)
	fixture.Contains(t, real.Run(t, time.Minute, script), "billing on-1 0 1 10 9", "billing on-2 0 1 10 9")
}
