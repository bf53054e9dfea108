//go:build interop

package share

import (
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCreateValidatesFirstAndARepeatChangesOnlyWhatItNames(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("orders", 1)
	c.Commit("billing", "orders", 0, 0)
	c.Fails("console-share-consumer orders --group billing", "'billing' is a consumer or streams group")

	before := c.Run("export")
	for line, cause := range map[string]string{
		"workers --topic jobs --lock-duration 15m":      "group.share.max.record.lock.duration.ms",
		"workers --topic jobs --attempts 11":            "group.share.max.delivery.count.limit",
		"workers --topic jobs --attempts 1":             "from 2 to 25",
		"workers --topic jobs --lock-duration 2h":       "from 1s to 1h",
		"workers --topic jobs --backoff soon":           "--backoff",
		"workers --topic jobs --partitions 0":           "Cannot create topic jobs",
		"workers --topic jobs --dead-letter-topic dead": "errors.deadletterqueue.topic.name.prefix",
		"workers --topic dlq.workers":                   "both the jobs and their dead letters",
		"workers":                                       "--topic is missing",
		"a/b --topic jobs":                              "--dead-letter-topic",
		"billing --topic jobs":                          "not a share group",
	} {
		c.Fails("share-groups create "+line, cause)
	}
	c.Succeeds("share-groups create workers --topic jobs --dry-run", "would create topic dlq.workers")
	expect(t, c.Run("export"), before)

	c.Succeeds("share-groups create workers --topic jobs --attempts 10", "an outage of 25m10s", "after 7 days")
	c.Produce("jobs", "k=1", "k=2")
	c.Run("console-share-consumer jobs --group workers --max-messages 1")

	c.Run("configs alter --group workers --delete-config share.redelivery.backoff.ms")
	c.Run("configs alter --topic dlq.workers --add-config retention.ms=864000000")
	before = c.Run("export")
	fixture.Contains(t, before, "errors.deadletterqueue.topic.name", "errors.deadletterqueue.group.enable")
	c.Succeeds("share-groups create workers --topic jobs", "which delete dead letters")
	expect(t, c.Run("export"), before)

	c.Succeeds("share-groups create workers --topic jobs --lock-duration 45s", "A worker has 45s", "10 attempts", "an outage of 25m10s")
	c.Await("share-groups describe workers", "workers jobs 0 1 1")
}

func TestAQueueIsReadCommittedUnlessItHasChosenOtherwise(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...), fixture.With("transaction.state.log.num.partitions=1"))
	const warning = "runs the jobs of aborted transactions"
	fixture.Lacks(t, c.Succeeds("share-groups create workers --topic jobs"), warning)

	producer := c.Client(kgo.TransactionalID("jobs"))
	for job, end := range map[string]kgo.TransactionEndTry{"aborted": kgo.TryAbort, "committed": kgo.TryCommit} {
		fixture.Check(t, producer.BeginTransaction())
		c.Send(producer, "jobs", 0, "key="+job)
		fixture.Check(t, producer.EndTransaction(c.Context(), end))
	}
	c.Produce("jobs", "key=plain")

	// These groups exist, or have a level, before their setup.
	c.Run("share-groups reset-offsets running --topic jobs --to-earliest --execute")
	fixture.Lacks(t, c.Succeeds("share-groups create running --topic jobs"), warning)
	c.Run("configs alter --group chosen --add-config share.isolation.level=read_uncommitted")
	fixture.Lacks(t, c.Succeeds("share-groups create chosen --topic jobs", warning), "Set share.isolation.level")
	c.Run("console-share-consumer jobs --group chosen --reject --max-messages 3")
	c.Await("share-groups describe chosen", "to replay: 3")
	c.Succeeds("share-groups replay chosen --dry-run", warning)

	fixture.Lacks(t, c.Run("console-share-consumer jobs --group workers --reject --max-messages 2"), "aborted")
	c.Await("share-groups describe workers", "to replay: 2")
	fixture.Lacks(t, c.Succeeds("share-groups replay workers", "Sent 2 dead letters"), warning)
}

// One broker is too few for the topic of the groups, as while a cluster starts for the first time.
//
//tier:release runs a cluster for a rarer case
func TestCreateNeedsNoCoordinator(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("offsets.topic.replication.factor=3"))
	output := c.Await("share-groups create workers --topic jobs --timeout 4s", "A job gets 5 attempts")
	fixture.Lacks(t, output, "share.isolation.level")
}
