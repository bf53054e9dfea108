//go:build interop

package share

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//problem:causes share-records-dropped ends only with time
func TestDroppedJobsAreReported(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("jobs", 1)
	produce(t, c.Bootstrap, "jobs", 0, 0, 10)
	configure(t, c.Bootstrap, "workers", longLock, noBackoff, dropsJobs)

	// Neither a rejection nor a dead letter is a drop.
	c.Run("console-share-consumer jobs --group workers --reject --max-messages 1")
	c.Run("share-groups create safe --topic jobs --attempts 2 --backoff 0s")
	configure(t, c.Bootstrap, "safe", longLock)
	c.Run("console-share-consumer jobs --group safe --release --max-messages 20")
	c.Await("share-groups describe safe", "Waiting: 0. In flight: 0. Dead-lettered: 10 (to replay: 10). Dropped: 0.")
	c.Await("why --group safe", "10 records to replay")
	fixture.Lacks(t, c.Output("status"), "dropped")
	c.Node(1).AwaitPage(t, "/metrics", `barnabas_share_group_dead_letters_total{group="safe"} 10`+"\n")

	c.Succeeds("console-share-consumer jobs --group workers --release --max-messages 45", "each release uses up one of a record's attempts")
	c.Await("share-groups describe workers", "Waiting: 0. In flight: 0. Dead-lettered: 0 (to replay: 0). Dropped: 9.")
	c.Await("status --output json", "share-records-dropped", "share group workers has dropped 9")
	c.Await("why --group workers", "9 failed without a dead-letter topic")
	real.Until(t, patience, "the drop is logged", func() bool { return strings.Contains(c.Node(1).Output(), "dropped failed records") })

	// A deletion counts once, before and after the leader has noticed it.
	produce(t, c.Bootstrap, "jobs", 0, 10, 15)
	c.DeleteRecords("jobs", 0, 13)
	c.Await("share-groups describe workers", "Waiting: 2.", "Dropped: 12.")
	expect(t, newMember(t, c.Bootstrap, "workers", "a", "jobs").join().fetch(1), "13-13×1")
	c.Await("share-groups describe workers", "Waiting: 1. In flight: 1.", "Dropped: 12.")
	c.Node(1).AwaitPage(t, "/metrics", `barnabas_share_group_dropped_records_total{group="workers"} 12`)

	// A reset does not hide a deletion that the leader has yet to notice.
	c.DeleteRecords("jobs", 0, 15)
	c.Run("share-groups reset-offsets safe --topic jobs --to-latest --execute")
	c.Await("share-groups describe safe", "Waiting: 0.", "Dropped: 5.")
}

//tier:release runs a cluster to check a report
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

// Each broker leads one of the topics, so some leader is not the coordinator of the group's state.
func TestDeletedJobsAreReportedWithoutAWorker(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(real.PatientPeers, "group.coordinator.rebalance.protocols=classic,share",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"))
	for i, topic := range []string{"jobs", "more"} {
		c.CreateTopicOn(topic, []int32{int32(i + 1)})
		produce(t, c.Bootstrap, topic, 0, 0, 10)
		c.Await("share-groups reset-offsets workers --to-earliest --execute --topic "+topic, "workers "+topic+" 0 0")
		c.DeleteRecords(topic, 0, 3)
	}
	c.Await("status --output json", "dropped 3 records since broker 1", "dropped 3 records since broker 2")
	c.Await("share-groups describe workers", "Waiting: 14.", "Dropped: 6.")
	fixture.Lacks(t, c.Await("why --group workers --interval 1ms", "6 were deleted", "oldest unfinished record"), "how to skip")

	// A reset keeps the count, and the jobs that it skips are not dropped.
	c.Run("share-groups reset-offsets workers --all-topics --to-latest --execute")
	c.Await("share-groups describe workers", "Waiting: 0.", "Dropped: 6.")
	c.CreateTopicOn("idle", []int32{1})
	fixture.Lacks(t, c.Succeeds("console-share-consumer idle --group other --timeout-ms 1", "share-groups describe other"), "--to-earliest")

	c.Run("share-groups delete workers")
	c.AwaitGone("status --output json", "share-records-dropped")
}

//tier:release runs a cluster to check a report
func TestTheMarkerOfAFinishedJobIsNoDroppedJob(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...), fixture.With("transaction.state.log.num.partitions=1"))
	c.CreateTopic("jobs", 1)
	finish := func(group string) {
		configure(t, c.Bootstrap, group, longLock, "share.isolation.level=read_uncommitted")
		m := newMember(t, coordinatorOf(t, c.Bootstrap, group), group, "a", "jobs").join()
		expect(t, m.fetch(1), "0-0×1")
		expect(t, m.acknowledgeAt(-1, false, acks(0, 0, accept)), "ok")
	}

	producer := c.Client(kgo.TransactionalID("jobs"))
	fixture.Check(t, producer.BeginTransaction())
	c.Send(producer, "jobs", 0, "key=job")
	finish("early")
	fixture.Check(t, producer.EndTransaction(c.Context(), kgo.TryCommit))
	c.Read("jobs", 0) // waits for the marker
	finish("late")

	// The fetch has passed the marker for one group, and the periodic check does for the other.
	c.Succeeds("share-groups describe late", "late jobs 0 2 0")
	real.Until(t, patience, "the early group has no lag", func() bool { return lag(t, producer, "early") == 0 })
	c.DeleteRecords("jobs", 0, 2)
	c.Await("share-groups describe early", "Waiting: 0.", "Dropped: 0.")
}

//tier:release runs a cluster to check a report
func TestOnlyJobsThatWaitCountAsLagInSeconds(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.Run("share-groups create workers --topic jobs")
	configure(t, c.Bootstrap, "workers", longLock)
	const series = `{group="workers",topic="jobs"} `
	awaitWaiting := func(want bool) {
		t.Helper()
		real.Until(t, patience, fmt.Sprint("the lag in seconds is above 0: ", want), func() bool {
			var e struct{ LagSeconds *float64 }
			fixture.Check(t, json.Unmarshal([]byte(c.Run("why --group workers --interval 1ms --output json")), &e))
			return e.LagSeconds != nil && (*e.LagSeconds > 0) == want
		})
	}

	produce(t, c.Bootstrap, "jobs", 0, 0, 3)
	m := newMember(t, c.Bootstrap, "workers", "a", "jobs").join()
	expect(t, m.fetch(2), "0-1×1")
	expect(t, m.acknowledge(acks(1, 1, accept)), "ok")
	awaitWaiting(true)

	expect(t, m.fetch(1), "2-2×1")
	awaitWaiting(false)
	c.Node(1).AwaitPage(t, "/metrics", "barnabas_share_group_lag_seconds"+series+"0\n")
	c.Node(1).AwaitPage(t, "/metrics", "barnabas_share_group_lag"+series+"2\n")

	expect(t, m.acknowledge(acks(2, 2, release)), "ok")
	awaitWaiting(true)
}

//tier:release runs a cluster to check a report
func TestALetterWithoutACopyIsADropAndTheGroupOfReplaysIsExplained(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("dlq.workers", 1, "max.message.bytes=2000")
	c.Run("share-groups create workers --topic jobs")
	configure(t, c.Bootstrap, "workers", longLock)
	c.Fails("why --group workers.replay", "The first replay of share group workers creates it")

	c.SendRecords(c.Client(), &kgo.Record{Topic: "jobs", Value: noise(3000)}, &kgo.Record{Topic: "jobs", Value: []byte("small")})
	m := newMember(t, c.Bootstrap, "workers", "a", "jobs").join()
	expect(t, m.fetch(1), "0-0×1")
	expect(t, m.acknowledge(acks(0, 0, reject)), "ok")
	c.Await("share-groups describe workers", "(to replay: 1). Dropped: 1.")
	c.Await("status --output json", "share-records-dropped", "1 have a dead letter without a copy")
	c.Fails("share-groups replay workers", "it has no copy")

	expect(t, m.fetch(1), "1-1×1")
	expect(t, m.acknowledge(acks(1, 1, reject)), "ok")
	c.Await("share-groups describe workers", "Dead-lettered: 2 (to replay: 1). Dropped: 1.")
	explanation := c.Succeeds("why --group workers.replay", "Keep it", "1 dead letter to replay", "share-groups replay workers")
	fixture.Lacks(t, explanation, "Start its consumers")
	c.Succeeds("consumer-groups delete workers.replay --dry-run", "sends the earlier dead letters again")
}
