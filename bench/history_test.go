//go:build bench

package bench

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"barnabas/internal/service"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestHistoryOfLaggingGroups compares a broker with and without its history. It has 10,000 idle topics, and
// a group that lags in each.
func TestHistoryOfLaggingGroups(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		t.Run(fmt.Sprint("history.enable=", enabled), func(t *testing.T) {
			t.Parallel()
			measureLaggingGroups(t, enabled)
		})
	}
}

func measureLaggingGroups(t *testing.T, withHistory bool) {
	c := fixture.Start(t, 1, fixture.WithoutFsync, fixture.With("history.enable=false"))
	names := topicNames("topic", 10_000)
	createTopics(c, 1, names, 1)
	producer, admin := c.Client(), c.Admin()
	for chunk := range slices.Chunk(names, topicsPerRequest) {
		var records []*kgo.Record
		for _, name := range chunk {
			records = append(records, &kgo.Record{Topic: name}, &kgo.Record{Topic: name})
		}
		c.SendRecords(producer, records...)
		producer.PurgeTopicsFromClient(chunk...)
	}
	service.InParallel(len(names), func(i int) {
		var offsets kadm.Offsets
		offsets.AddOffset(names[i], 0, 0, -1)
		if err := admin.CommitAllOffsets(t.Context(), "group-"+names[i], offsets); err != nil {
			t.Errorf("commit in %s: %v", names[i], err)
		}
	})
	producer.Close()
	admin.Close()

	// After a restart, all logs are idle.
	n := c.Node(1)
	n.Stop()
	n.Properties = append(n.Properties, fmt.Sprint("history.enable=", withHistory))
	c.Launch(n)
	real.Until(t, scaleTimeout, "the broker to be ready", func() bool { return n.Page("/readyz?in-sync") == "ok\n" })
	pause(45 * time.Second) // for the groups to load, and the first checks

	before := cpuTime(t, n.PID())
	pause(time.Minute)
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
	fixture.Check(t, err)
	t.Logf("%v of CPU time a minute, %.0f MB resident, %d descriptors",
		(cpuTime(t, n.PID()) - before).Round(time.Millisecond), residentMB(n.PID()), len(descriptors))

	if withHistory {
		c.Await("events --output json", "group-topic-000000")
	}
	n.Kill()
}
