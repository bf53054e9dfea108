//go:build interop

package safeguards

import (
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDeadLettersAreNotDatedByASlowClock(t *testing.T) {
	t.Parallel()
	clock := real.NewWallClock(t, real.Binary(t))
	c := fixture.NewOn(t, fixture.Embedded, 1, fixture.With(real.PatientPeers,
		"group.coordinator.rebalance.protocols=classic,share", "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"))
	c.Node(1).Binary = clock.Binary
	c.Start(c.Node(1))

	// Broker 1 is still alone, so it leads the jobs and their letters. Each queue is named for its letters' timestamp type.
	workers, readers := map[string]*kgo.Client{}, map[string]*kgo.Client{}
	for _, queue := range []string{"CreateTime", "LogAppendTime"} {
		c.Run("share-groups create " + queue + " --topic jobs -p 1")
		c.Run("configs alter --topic dlq." + queue + " --add-config max.message.bytes=10000,message.timestamp.type=" + queue)
		workers[queue] = c.Client(kgo.ShareGroup(queue), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(100*time.Millisecond))
		readers[queue] = c.Client(kgo.ConsumeTopics("dlq." + queue))
	}
	c.Add(2)
	c.Add(3)
	c.AwaitLiveBrokers(3)

	// The larger job fits only with compression, and its letter is built apart from the others.
	wantShifts := func(own time.Duration, want map[string]time.Duration) {
		for _, size := range []int{10, 50_000} {
			c.SendRecords(c.Client(), &kgo.Record{Topic: "jobs", Value: make([]byte, size)})
			for queue, worker := range workers {
				pollOne(c.User, worker).Ack(kgo.AckReject)
				fixture.Check(t, worker.FlushAcks(c.Context()))

				letter := pollOne(c.User, readers[queue])
				if got := time.Until(letter.Timestamp).Round(time.Hour); got != want[queue] || len(letter.Value) != size {
					t.Errorf("with a clock that is off by %v, a letter has %d bytes and its %s is off by %v; want %d and %v",
						own, len(letter.Value), queue, got, size, want[queue])
				}
			}
		}
	}

	clock.Step(t, c.Node(1).Process, -eightDays)
	c.Await("status", "clock of broker 1 is an hour or more behind")
	wantShifts(-eightDays, map[string]time.Duration{"CreateTime": 0, "LogAppendTime": 0})

	// The slow clocks may also be the majority, so an append time is never moved back.
	clock.Step(t, c.Node(1).Process, eightDays)
	wantShifts(eightDays, map[string]time.Duration{"CreateTime": 0, "LogAppendTime": eightDays})
}

func pollOne(u fixture.User, client *kgo.Client) *kgo.Record {
	u.T().Helper()
	for ctx := u.Context(); ; {
		if records := client.PollRecords(ctx, 1).Records(); len(records) > 0 {
			return records[0]
		}
		if ctx.Err() != nil {
			u.T().Fatalf("no record has arrived: %v", ctx.Err())
		}
	}
}
