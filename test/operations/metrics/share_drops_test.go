//go:build interop

package metrics

import (
	"testing"

	"barnabas/test/support/fixture"
)

// The drop precedes the first scrape, so Prometheus sees no increase.
func TestDroppedJobsRaiseAnAlert(t *testing.T) {
	c := fixture.Start(t, 1)
	c.Produce("jobs", "key=value")
	c.Run("configs alter --group workers --add-config share.redelivery.backoff.ms=0,errors.deadletterqueue.topic.name=")
	c.Run("console-share-consumer jobs --group workers --release --max-messages 5")

	startPrometheus(t, []string{c.Node(1).HTTP}).awaitFiring(t, "BarnabasShareGroupDropsRecords", `group="workers"`)
}

//tier:release runs a cluster to check a report
func TestDeadLettersOfARealQueueRaiseAnAlert(t *testing.T) {
	c := fixture.Start(t, 1, fixture.With("offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"))
	c.Run("share-groups create workers --topic jobs")
	c.Produce("jobs", "key=first")
	const reject = "console-share-consumer jobs --group workers --reject --max-messages "
	c.Run(reject + "1")

	p := startPrometheus(t, []string{c.Node(1).HTTP})
	p.awaitFiring(t, "BarnabasShareGroupDeadLetters", `group="workers"`)

	t.Log("a letter that waits for the next replay is no stalled consumer")
	c.Succeeds("share-groups replay workers", "Sent 1 dead letter")
	c.Produce("jobs", "key=second")
	c.Run(reject + "2")
	p.await(t, `group:barnabas_share_replay{queue="workers"} and on (job, group) group:barnabas_consumer_lag_seconds > 0`)
	p.await(t, `count_over_time(instance:barnabas_consumer_stalled_lag{group="workers.replay"}[1m]) > 4`)
	p.await(t, `absent(count_over_time(ALERTS{group="workers.replay"}[1h]))`)
}
