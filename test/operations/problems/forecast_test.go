//go:build interop

package problems

import (
	"context"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fastHistory turns the ten minutes of a stall into three seconds, and a day into seven minutes.
const fastHistory = "history.interval.ms=50"

// join starts a member that commits nothing by itself.
func join(u fixture.User, group string, topics ...string) *kgo.Client {
	return u.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit())
}

// flood writes 2 MiB a second to a topic until the test ends.
func flood(t *testing.T, u fixture.User, topic string) {
	producer := u.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
			producer.Produce(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 100<<10)}, nil)
		}
	})
	t.Cleanup(func() {
		stop()
		writing.Wait()
	})
}

func TestEachForecastOfAGroupShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 1, fixture.With(roomyDisk, fastHistory))
	var member *kgo.Client
	o.run([]problemCase{{
		codes: []string{"group-stalled"}, state: "healthy",
		cause: func(o observer) {
			o.CreateTopic("orders", 1)
			o.Produce("orders", "a=", "b=", "c=")
			o.Commit("billing", "orders", 0, 1)
			member = join(o.User, "billing", "orders")
		},
		cure: func(o observer) {
			member.Close()
			o.Commit("billing", "orders", 0, 3)
		},
	}, {
		codes: []string{"group-near-retention"}, state: "healthy",
		cause: func(o observer) {
			o.CreateTopic("clicks", 1, "retention.bytes=100")
			o.Produce("clicks", "a=", "b=", "c=", "d=", "e=")
			o.Commit("sink", "clicks", 0, 0)
		},
		cure: func(o observer) { o.Commit("sink", "clicks", 0, 5) },
	}, {
		codes: []string{"group-lost-records"}, state: "healthy",
		cause: func(o observer) {
			o.Commit("audit", "orders", 0, 0)
			o.DeleteRecords("orders", 0, 3)
		},
		cure: func(o observer) { o.Run("groups delete audit") },
	}})
}

//problem:causes disk-filling the disk goes on filling while the test looks, so the verdict changes
func TestAFloodIsForecastBeforeTheDiskIsFull(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.OnDisks(96), fixture.With(roomyDisk, "history.interval.ms=100", "log.index.size.max.bytes=4096"))
	c.CreateTopic("clicks", 1, "retention.ms=-1")
	flood(t, c.User, "clicks")

	c.Await("status", "disk-filling (node 1)", `topic "clicks" grows most`)
}
