//go:build interop

package safeguards

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A follower of a compacted log rolls at the next batch's offset. If it crashes before the
// write, its log ends in a gap.
func TestAReplicaCatchesUpWithALogThatEndsInAGap(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.CreateTopicOn("table", []int32{2}, "cleanup.policy=compact")
	client := c.Client(kgo.DefaultProduceTopic("table"))
	c.SendRecords(client, kgo.KeyStringRecord("first", "1"))
	b := c.Node(2)
	b.Stop()
	fixture.Check(t, os.WriteFile(filepath.Join(b.Dir, "table-0", "00000000000000000005.log"), nil, 0o644))
	b.Restart(t)
	c.AwaitISR("table", 2, 1)
	c.Reassign("table", 2, 3)
	c.AwaitISR("table", 2, 2)
	c.SendRecords(client, kgo.KeyStringRecord("later", "2"))
	if records := readCommitted(c, "table"); len(records) != 2 || records[1].Offset != 6 {
		t.Errorf("records = %v, want 2, the second at offset 6", records)
	}
}

func TestAConsumerReachesTheEndAfterTheLossOfTheLastBatch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, "log.scrub.interval.ms=100")
	for _, topic := range []string{"orders", "payments"} {
		fill(c, topic, []int32{1})
		flipBit(c, 1, topic, "value-059")
		untilWhy(c, topic, "offsets 59-59 are corrupt")
	}
	c.Fails("status", "see barnabas why TOPIC for orders, payments")
	c.Run("accept-loss --topic orders --partition 0 --offsets 59-59")
	untilWhy(c, "orders", "damaged replicas: 1 (payments); since startup, repairs: 0, lost offsets: 1")
	for _, isolation := range []string{"read_committed", "read_uncommitted"} {
		out := real.Run(t, 30*time.Second, exec.Command("kcat", "-b", c.Bootstrap, "-C", "-t", "orders", "-e", "-q", "-X", "isolation.level="+isolation))
		if n := strings.Count(out, "value-"); n != filled-1 {
			t.Errorf("%s: read %d records", isolation, n)
		}
	}
}
