package ui

import (
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/queues"
	"barnabas/internal/operation/topics"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestGroupsShowDeadLettersAndAnUnknownLag(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithTopic("jobs", 1), barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"))
	s, k := serveCluster(t, c)
	ctx := t.Context()

	setup, err := queues.PlanSetup(ctx, k, queues.Request{Group: "workers", Topic: "jobs", Partitions: topics.Default})
	must(t, err)
	must(t, setup.Apply(ctx, k))
	for range 3 {
		must(t, k.ProduceSync(ctx, &kgo.Record{Topic: "dlq.workers"}).FirstErr())
	}
	var replayed kadm.Offsets
	replayed.AddOffset("dlq.workers", 0, 1, -1)
	must(t, kadm.NewClient(k).CommitAllOffsets(ctx, "workers.replay", replayed))
	if got := get[listing[groupRow]](t, s, "groups").Rows[0]; got.Name != "workers" || got.DeadLetters != 2 {
		t.Errorf("first group = %+v, want workers with 2 dead letters", got)
	}

	// This consumer leaves before its first commit.
	must(t, k.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr())
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumerGroup("crashed"), kgo.ConsumeTopics("jobs"),
		kgo.DisableAutoCommit(), kgo.FetchMaxWait(100*time.Millisecond))
	must(t, err)
	err = consumer.PollRecords(ctx, 1).Err()
	consumer.Close()
	must(t, err)
	if got := *get[groups.Report](t, s, "group?kind=kafka&name=crashed").TotalLag; got != groups.Unknown {
		t.Errorf("lag of a group without a commit = %d, want %d", got, groups.Unknown)
	}
}
