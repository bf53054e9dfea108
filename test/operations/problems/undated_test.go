//go:build interop

package problems

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestUndatedRecordsOutliveAnOlderOneOnEveryReplica(t *testing.T) {
	t.Parallel()
	const retention = 7 * 24 * time.Hour
	c := fixture.Start(t, 3, fixture.With(roomyDisk, real.PatientPeers, "log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100"))
	topics := []string{"none", "seconds"}
	for _, topic := range topics {
		c.CreateTopicOn(topic, []int32{1, 2}, "retention.ms=604800000", "min.insync.replicas=1")
		c.SendRecords(c.Client(), &kgo.Record{Topic: topic, Timestamp: time.Now().Add(-retention)})
	}
	for range 3 {
		produceInOldFormat(t, c.Node(1), "none", 0)
		produceInOldFormat(t, c.Node(1), "seconds", 1)
	}

	// Node 2 has followed each batch, and node 3 gets them all in one response.
	for _, topic := range topics {
		c.Reassign(topic, 1, 2, 3)
		c.AwaitISR(topic, 1, 3)
		for _, n := range c.Nodes {
			if _, err := os.Stat(filepath.Join(n.Dir, topic+"-0", "00000000000000000001.log")); err != nil {
				t.Errorf("the undated records of %s have no segment of their own: %v", topic, err)
			}
		}
	}

	// The old record stays for an hour after its segment's last write. The third node lets that pass, and leads.
	twoHoursAgo := time.Now().Add(-2 * time.Hour)
	for _, topic := range topics {
		segments, err := filepath.Glob(filepath.Join(c.Node(3).Dir, topic+"-0", "*.log"))
		fixture.Check(t, err)
		for _, segment := range segments {
			fixture.Check(t, os.Chtimes(segment, twoHoursAgo, twoHoursAgo))
		}
		c.Reassign(topic, 3)

		var start, end int64
		real.Until(t, patience, "retention to delete the old record", func() bool {
			start, end, err = c.Bounds(topic, 0)
			return err == nil && start > 0
		})
		if start != 1 || end < 4 {
			t.Errorf("%s has offsets %d to %d, want 1 to 4", topic, start, end)
		}
	}
}
