//go:build interop

package share

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAGroupThatNobodyCreatedGetsTheWaitingJobsAndNoAbortedOne(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...), fixture.With("transaction.state.log.num.partitions=1"))
	c.CreateTopic("jobs", 1)
	producer := c.Client(kgo.TransactionalID("jobs"))
	fixture.Check(t, producer.BeginTransaction())
	c.Send(producer, "jobs", 0, "key=aborted")
	fixture.Check(t, producer.EndTransaction(c.Context(), kgo.TryAbort))
	c.Produce("jobs", "key=a", "key=b", "key=c")

	worker, ctx := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs")), c.Context()
	var got []string
	for len(got) < 3 && ctx.Err() == nil {
		worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	expect(t, strings.Join(got, " "), "a b c")
	c.Succeeds("configs describe --group workers --all", "share.redelivery.backoff.ms=10000")
}

//problem:causes share-records-failed needs a restart and a replay
func TestAJobThatRunsOutOfAttemptsWaitsForADeadLetterTopic(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...), fixture.With("balance.disk.limit.percent=100"))
	c.CreateTopic("jobs", 1)
	produce(t, c.Bootstrap, "jobs", 0, 0, 4)
	for _, group := range []string{"workers", "careless"} {
		configure(t, c.Bootstrap, group, longLock, noBackoff, "share.delivery.count.limit=2")
		m := newMember(t, coordinatorOf(t, c.Bootstrap, group), group, "a", "jobs").join()
		expect(t, m.fetch(4), "0-3×1")
		expect(t, m.acknowledge(acks(0, 3, release, release, reject, accept)), "ok")
		expect(t, m.fetch(4), "0-1×2")
		expect(t, m.acknowledgeAt(-1, false, acks(0, 1, release)), "ok")
		m.heartbeat(-1)
	}
	c.Await("status", "The cluster is healthy", "workers has no dead-letter topic for 2 records")
	c.Await("why --group workers --interval 1ms", "no dead-letter topic for 2 records")

	c.Run("configs alter --group careless --add-config " + dropsJobs)
	c.Await("share-groups describe careless", "Waiting: 0.", "Dropped: 2.")
	c.DeleteRecords("jobs", 0, 1)
	c.Await("status", "workers has no dead-letter topic for 1 record", "workers has dropped 1 record")

	// No worker fetches after the restart.
	c.Roll("")
	c.Await("status --output json", "share-records-failed", "workers has no dead-letter topic for 1 record")
	c.Run("share-groups create workers --topic jobs")
	fixture.Equal(t, c.Read("dlq.workers", 0), "0:=record-1")
	c.AwaitGone("status --output json", "share-records-failed")
}
