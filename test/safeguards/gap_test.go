package safeguards

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A follower of a compacted log rolls at the next batch's offset. If it crashes before the
// write, its log ends in a gap.
func TestAReplicaCatchesUpWithALogThatEndsInAGap(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.createTopic("table", []int32{2}, "cleanup.policy=compact")
	client := c.client(kgo.DefaultProduceTopic("table"))
	c.produce(client, kgo.KeyStringRecord("first", "1"))
	b := c.brokers[2]
	b.Stop()
	must(t, os.WriteFile(filepath.Join(b.Dir, "table-0", "00000000000000000005.log"), nil, 0o644))
	b.Restart(t)
	c.untilISR("table", 2, 1)
	c.reassign("table", 2, 3)
	c.untilISR("table", 2, 2)
	c.produce(client, kgo.KeyStringRecord("later", "2"))
	if records := c.readCommitted("table"); len(records) != 2 || records[1].Offset != 6 {
		t.Errorf("records: %v", records)
	}
}
