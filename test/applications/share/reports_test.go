//go:build interop

package share

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestDroppedJobsAreReported(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("jobs", 1)
	produce(t, c.Bootstrap, "jobs", 0, 0, 10)
	c.Run("share-groups reset-offsets workers --topic jobs --to-earliest --execute")

	// Neither a rejection nor a dead letter is a drop.
	c.Run("console-share-consumer jobs --group workers --reject --max-messages 1")
	c.Run("share-groups create safe --topic jobs --attempts 2 --backoff 0s")
	configure(t, c.Bootstrap, "safe", longLock)
	c.Run("console-share-consumer jobs --group safe --release --max-messages 20")
	c.Await("share-groups describe safe", "Waiting: 0. In flight: 0. Dead-lettered: 10 (to replay: 10). Dropped: 0.")
	c.Await("why --group safe", "10 record(s) that were not replayed")
	fixture.Lacks(t, c.Output("status"), "dropped")

	c.Succeeds("console-share-consumer jobs --group workers --release --max-messages 45", "group workers drops the record")
	c.Await("share-groups describe workers", "Waiting: 0. In flight: 0. Dead-lettered: 0 (to replay: 0). Dropped: 9.")
	c.Await("status --output json", "share-records-dropped", "share group workers has dropped 9")
	c.Await("why --group workers", "9 failed without a dead-letter topic")
	real.Until(t, patience, "the drop is logged", func() bool { return strings.Contains(c.Node(1).Output(), "dropped failed records") })

	// A deletion counts once, before and after the leader has noticed it.
	produce(t, c.Bootstrap, "jobs", 0, 10, 15)
	c.DeleteRecords("jobs", 0, 13)
	c.Await("share-groups describe workers", "Waiting: 2.", "Dropped: 12.")
	configure(t, c.Bootstrap, "workers", longLock)
	expect(t, newMember(t, c.Bootstrap, "workers", "a", "jobs").join().fetch(1), "13-13×1")
	c.Await("share-groups describe workers", "Waiting: 1. In flight: 1.", "Dropped: 12.")
	c.Node(1).AwaitPage(t, "/metrics", `barnabas_share_group_dropped_records_total{group="workers"} 12`)
}

func TestWhyNamesLocksThatExpire(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.Run("share-groups create workers --topic jobs")
	configure(t, c.Bootstrap, "workers", 1000)
	produce(t, c.Bootstrap, "jobs", 0, 0, 150)

	expect(t, newMember(t, c.Bootstrap, "workers", "a", "jobs").join().fetch(500), "0-149×1")
	explanation := c.Await("why --group workers --interval 1ms", "Locks expire", "150 so far", "one record at a time")
	fixture.Lacks(t, explanation, "hangs")
}
