//go:build interop

package share

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const delayKey = "share.delivery.delay.ms"

// takeJobs has a worker acknowledge n jobs of the topic jobs, none of which may come before a time.
func takeJobs(u fixture.User, n int, status kgo.AckStatus, notBefore time.Time) {
	u.T().Helper()
	client := u.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()

	seen := map[int64]bool{}
	for ctx := u.Context(); len(seen) < n; {
		if ctx.Err() != nil {
			u.T().Fatalf("jobs delivered = %d, want %d", len(seen), n)
		}
		for _, r := range client.PollFetches(ctx).Records() {
			if early := time.Until(notBefore.Truncate(time.Millisecond)); early > 0 {
				u.T().Errorf("job %s came %v early", r.Value, early)
			}
			seen[r.Offset] = true
			r.Ack(status)
		}
	}
	fixture.Check(u.T(), client.FlushAcks(u.Context()))
}

func TestCreateRejectsADelayThatLosesJobs(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("brief", 1, "retention.ms=3600000")
	c.CreateTopic("compacted", 1, "cleanup.policy=compact")
	c.Run("share-groups create both --topic brief")

	before := c.Run("export")
	for line, cause := range map[string]string{
		"workers --topic brief --delay 1h":  "topic brief (retention.ms=3600000) does not outlast the delay",
		"both --topic jobs --delay 2h":      "topic brief (retention.ms=3600000) does not outlast the delay",
		"workers --topic jobs --delay soon": "--delay",
	} {
		c.Fails("share-groups create "+line, cause)
	}
	c.Fails("configs alter --group workers --add-config "+delayKey+"=9223372036854775807", "no more than")
	c.Fails("configs alter --group workers --add-config share.delivery.delays.ms=1", "Unknown group config")
	expect(t, c.Run("export"), before)

	c.Succeeds("share-groups create workers --topic compacted --delay 30d", delayKey+"=2592000000", "is compacted", "message.timestamp.type=CreateTime")
	c.Fails("share-groups create workers --topic brief", "does not outlast the delay")
	c.Succeeds("share-groups create workers --topic compacted --delay 0s", "Removed "+delayKey)
	fixture.Lacks(t, c.Run("export"), delayKey)
}

//problem:causes share-delay-exceeds-retention it is one step in the life of a queue with a delay
//tier:release runs a cluster to check a report
func TestAQueueThatWaitsIsHealthyUntilItsJobsAreDue(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	metrics := queue{t: t, metrics: c.Node(1).HTTP}
	const why, labels = "why --group workers --interval 300ms", `{group="workers",topic="jobs"}`
	fixture.Lacks(t, c.Succeeds("share-groups create workers --topic jobs --delay 1h", "A job waits 1h0m0s"), "Warning")

	// The producer's clock is behind by more than the delay.
	c.SendRecords(c.Client(), &kgo.Record{Topic: "jobs", Value: []byte("job"), Timestamp: time.Now().Add(-2 * time.Hour)})
	c.Await("share-groups describe workers", "Waiting: 1.", "A job waits 1h0m0s")
	c.Await(why, "keeps up", "delay of 1 h", "no members yet")
	m := newMember(t, c.Bootstrap, "workers", "idle", "jobs").join()
	expect(t, m.poll(), "")
	c.Await(why+" --output json", `"reasons":[]`, `"lagSeconds":0`)
	metrics.awaitMetric("barnabas_share_group_delay_seconds" + labels + " 3600\n")
	metrics.awaitMetric("barnabas_share_group_lag_seconds" + labels + " 0\n")

	c.Run("configs alter --topic jobs --add-config retention.ms=1800000")
	c.Await("status --output json", "share-delay-exceeds-retention", "retention.ms of topic jobs does not outlast", "jobs of share group workers can be deleted")
	c.Await(why, "Topic jobs has retention.ms=1800000")
	c.Succeeds("share-groups create workers --topic jobs", "does not outlast the delay")
	c.Succeeds("share-groups create workers --topic jobs --delay 1h", "does not outlast the delay")

	// The lower delay applies to the job that waits, and the idle member leaves it waiting.
	c.Run("share-groups create workers --topic jobs --delay 1s")
	c.AwaitGone("status", "outlast")
	c.Await(why, "the oldest unfinished record has not changed", "Its oldest record has waited")
	metrics.awaitMetric("barnabas_share_group_lagging_records" + labels + " 1\n")

	takeJobs(c.User, 1, kgo.AckReject, time.Time{})
	c.Await("share-groups describe workers", "to replay: 1")
	replayed := time.Now()
	c.Run("share-groups replay workers")
	takeJobs(c.User, 1, kgo.AckAccept, replayed.Add(time.Second))
}

// Each member leaves long before the delay has passed, and the partition would close with it.
//
//tier:release runs a cluster for a rarer case
func TestBriefWorkersGetAJobFromTheFuture(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(quickLocks...))
	c.CreateTopic("jobs", 1)
	c.Run("share-groups create workers --topic jobs --delay 2s")
	configure(t, c.Bootstrap, "workers", longLock)

	sent := time.Now()
	c.SendRecords(c.Client(), &kgo.Record{Topic: "jobs", Timestamp: sent.Add(50 * time.Minute)})
	m := newMember(t, c.Bootstrap, "workers", "brief", "jobs").join()
	real.Until(t, patience, "the job is delivered", func() bool {
		m.sessionEpoch = 0
		got := m.poll()
		expect(t, m.acknowledgeAt(-1, false), "ok")
		return got == "0-0×1"
	})
	if got := time.Since(sent); got < 2*time.Second {
		t.Errorf("the job came after %v, want at least 2s", got)
	}
}

//tier:release runs a cluster for a rarer case
func TestARestoreAndAFailoverKeepTheDelay(t *testing.T) {
	t.Parallel()
	store := []string{"backup.storage.root=" + t.TempDir(), "backup.encryption.secret=0123456789abcdef"}
	source := fixture.Start(t, 1, fixture.With(store...), fixture.With(quickLocks...))
	source.Run("share-groups create workers --topic jobs --delay 1h")
	sent := time.Now()
	source.Produce("jobs", "k=1", "k=2", "k=3")

	source.Run("backup now")
	restored := fixture.Start(t, 1, fixture.With(quickLocks...))
	restore := "restore --from " + fixture.PropertiesFile(t, store...)
	fixture.Lacks(t, restored.Run(restore), "had a delay")
	fixture.Single(t, quickLocks...).Succeeds(restore+" --topic jobs", "had a delay", "workers (--delay 3600000ms)")

	standby := fixture.Start(t, 1, fixture.With(quickLocks...))
	standby.Run("mirror create --name source --topics .* --source " + source.Bootstrap)
	standby.Await("mirror status", delayKey+" is not set here, and 3600000 at the source")
	standby.Await("share-groups describe workers", "workers jobs 0 0 3")
	exported := filepath.Join(t.TempDir(), "cluster.yaml")
	fixture.Check(t, os.WriteFile(exported, []byte(source.Output("export")), 0o600))
	source.Kill(source.Node(1))
	output, _ := standby.Try("mirror failover --name source")
	fixture.Contains(t, output, delayKey+"=3600000")
	standby.Run("apply " + exported)

	for _, c := range []*fixture.Cluster{restored, standby} {
		c.Await("share-groups describe workers", "Waiting: 3.", "A job waits 1h0m0s")
		c.Succeeds("configs describe --topic jobs", "message.timestamp.type=LogAppendTime")
		expect(t, newMember(t, c.Bootstrap, "workers", "early", "jobs").join().poll(), "")

		// The jobs have kept their timestamps, so they are due soon.
		delay := (time.Since(sent) + 2*time.Second).Truncate(time.Millisecond)
		c.Run(fmt.Sprint("share-groups create workers --topic jobs --delay ", delay))
		takeJobs(c.User, 3, kgo.AckAccept, sent.Add(delay))
	}
}

//problem:causes share-delay-unsupported it needs a Kafka broker
//tier:release starts Kafka
func TestADelayNeedsEveryLiveBroker(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, quickLocks...)
	u := c.Via(c.Node(1))
	u.Await("configs alter --group workers --add-config "+delayKey+"=60000", "Completed")

	c.AddKafka(3, "3.9.1")
	u.Await("status --output json", "share-delay-unsupported", "brokers [3] ignore the delay of share group workers")

	// A command may ask any broker.
	alter := func(entry kmsg.IncrementalAlterConfigsRequestResourceConfig) string {
		request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{entry},
		}}}
		result := must(request.RequestWith(u.Context(), u.Client().Broker(1)))(t).Resources[0]
		if result.ErrorCode == 0 {
			return "ok"
		}
		return *result.ErrorMessage
	}
	type entry = kmsg.IncrementalAlterConfigsRequestResourceConfig
	fixture.Contains(t, alter(entry{Name: delayKey, Value: new("70000")}), "Brokers [3] would not apply it")
	expect(t, alter(entry{Name: "share.delivery.count.limit", Value: new("3")}), "ok")

	expect(t, alter(entry{Name: delayKey, Op: kmsg.IncrementalAlterConfigOpDelete}), "ok")
	u.AwaitGone("status", "ignore the delay")
}
