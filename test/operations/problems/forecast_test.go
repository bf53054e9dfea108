//go:build interop

package problems

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fastHistory turns the ten minutes of a stall into three seconds, and a day into seven minutes.
var fastHistory = fixture.With(roomyDisk, "history.interval.ms=50", "group.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")

// join starts a member that commits nothing by itself.
func join(u fixture.User, group, topic string, options ...kgo.Opt) *kgo.Client {
	return u.Client(append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
}

// poll returns the next records of a client.
func poll(u fixture.User, client *kgo.Client, most int) (records []*kgo.Record) {
	u.T().Helper()
	for ctx := u.Context(); len(records) == 0; records = client.PollRecords(ctx, most).Records() {
		fixture.Check(u.T(), ctx.Err())
	}
	return records
}

// stall returns once a group is reported as stalled. The groups that existed before have then been watched as long.
func stall(u fixture.User, group string) {
	u.T().Helper()
	u.CreateTopicOn(group, []int32{1})
	u.Produce(group, "a=", "b=")
	u.Commit(group, group, 0, 0)
	join(u, group, group)
	u.Await("status", `group "`+group+`" commits no progress`)
}

// groupWarnings returns the code and group of each warning on a group.
func groupWarnings(t *testing.T, u fixture.User) (warnings []string) {
	for _, f := range statusOf(t, u).Findings {
		if strings.HasPrefix(f.Code, "group-") {
			warnings = append(warnings, f.Code+" "+f.Resource.Name)
		}
	}
	slices.Sort(warnings)
	return warnings
}

func TestEachForecastOfAGroupShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	const hostile = "--it's $(billing)"
	o := observe(t, 1, fastHistory)
	var member *kgo.Client
	passesStrict := func(o observer, _ status) { o.Run("status --strict --wait=1m") }
	o.run([]problemCase{{
		codes: []string{"group-stalled"}, state: "healthy",
		cause: func(o observer) {
			o.CreateTopic("orders", 1)
			o.Produce("orders", "a=", "b=", "c=")
			o.Commit(hostile, "orders", 0, 2)
			member = join(o.User, hostile, "orders")
		},
		check: passesStrict,
		cure: func(o observer) {
			s := statusOf(t, o.User)
			member.Close()
			o.paste(s, "group-stalled")
			o.AwaitCommitted(hostile, "orders", 3)
		},
	}, {
		codes: []string{"group-near-retention"}, state: "healthy",
		cause: func(o observer) {
			o.CreateTopic("clicks", 1, "retention.bytes=100")
			o.Produce("clicks", "a=", "b=", "c=", "d=", "e=")
			o.Commit("sink", "clicks", 0, 0)
		},
		check: passesStrict,
	}, {
		codes: []string{"group-lost-records"}, state: "healthy",
		cause: func(o observer) {
			o.Commit("audit", "orders", 0, 0)
			o.DeleteRecords("orders", 0, 3)
		},
		check: func(o observer, s status) {
			passesStrict(o, s)
			o.Commit("audit", "orders", 0, 3)
			o.restart()
			o.Await("status", `group "audit" has lost 3 unread records of topic "orders"`)
		},
	}})

	// The acknowledgement outlasts a restart, and hides no later loss.
	o.restart()
	o.Produce("orders", "d=", "e=")
	o.Commit("audit", "orders", 0, 3)
	stall(o.User, "witness")
	fixture.Lacks(t, o.Run("status"), "has lost")
	o.DeleteRecords("orders", 0, 5)
	o.Await("status", `group "audit" has lost 2 unread records`)
	o.Succeeds("events --group audit", "acknowledged the lost records of group audit")
}

func TestRunningGroupsKeepTheirLossesAndAHiddenTopicItsName(t *testing.T) {
	t.Parallel()
	sasl := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Start(t, 1, withLogin(sasl, "viewer"), fastHistory)
	c.Run("acls add --allow-principal User:viewer --cluster --operation Describe --operation DescribeConfigs")
	c.Run("acls add --allow-principal User:viewer --group slow --operation Describe")
	c.CreateTopic("salaries", 1)
	c.Run("share-groups create workers --topic salaries")
	c.Produce("salaries", "a=")

	// Each group reads the first record, and then pauses. A queue is watched once a check has seen its member.
	slow := join(c.User, "slow", "salaries", kgo.ClientID("slow"), kgo.FetchMaxWait(10*time.Millisecond))
	fixture.Check(t, slow.CommitRecords(c.Context(), poll(c.User, slow, 1)...))
	slow.PauseFetchTopics("salaries")
	worker := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("salaries"), kgo.FetchMaxWait(10*time.Millisecond))
	poll(c.User, worker, 1)[0].Ack(kgo.AckAccept)
	fixture.Check(t, worker.FlushAcks(c.Context()))
	stall(c.User, "witness")
	worker.Close()

	c.Produce("salaries", "b=", "c=", "d=", "e=")
	c.DeleteRecords("salaries", 0, 4)
	slow.ResumeFetchTopics("salaries")
	fixture.Check(t, slow.CommitRecords(c.Context(), poll(c.User, slow, 1)...))
	poll(c.User, c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("salaries")), 1)
	c.Await("status", `group "slow" has lost 3 unread records of topic "salaries"`, `group "workers" has lost 3 unread records of topic "salaries"`)

	viewer := c.At(sasl).As(loginOf("viewer"))
	output := viewer.Output("status") + viewer.Output("status --output json")
	fixture.Contains(t, output, `group "slow" has the problem group-lost-records in a topic that you may not describe`)
	fixture.Lacks(t, output, "salaries", "workers", "witness", "3 unread")
}

//tier:release runs a cluster to check a report
func TestHealthyGroupsRaiseNoForecast(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fastHistory, fixture.With("log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0",
		"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=100", "rsm.config.storage.root="+t.TempDir()))
	producer := c.Client()

	// A stopped group's records leave the broker's disk, but not the store.
	c.CreateTopic("tiered", 1, "remote.storage.enable=true", "local.retention.ms=1", "segment.ms=100")
	c.Commit("archive", "tiered", 0, 0)
	c.Send(producer, "tiered", 0, "a=", "b=")
	real.Until(t, patience, "the first local segment to be deleted", func() bool {
		c.Send(producer, "tiered", 0, "c=")
		_, err := os.Stat(firstSegment(c.Node(1), "tiered"))
		return errors.Is(err, fs.ErrNotExist)
	})

	// A producer's clock is so slow that its record seems to have used most of the retention.
	c.CreateTopic("backdated", 1, "retention.ms=86400000")
	c.SendRecords(producer, &kgo.Record{Topic: "backdated", Timestamp: time.Now().Add(-23 * time.Hour)})
	c.Commit("importer", "backdated", 0, 0)

	// A running group has only a marker and an aborted transaction ahead.
	c.CreateTopic("payments", 1)
	transactor := c.Client(kgo.TransactionalID("payer"))
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		fixture.Check(t, transactor.BeginTransaction())
		c.Send(transactor, "payments", 0, "a=", "b=")
		fixture.Check(t, transactor.EndTransaction(c.Context(), outcome))
	}
	c.Commit("ledger", "payments", 0, 2)
	join(c.User, "ledger", "payments", kgo.FetchIsolationLevel(kgo.ReadCommitted()))

	// A group has moved on to another topic.
	c.CreateTopic("unused", 1)
	c.Commit("moved", "tiered", 0, 0)
	join(c.User, "moved", "unused")

	// A queue's only worker is at one job, while others wait in both partitions.
	c.Run("share-groups create workers --topic jobs -p 2")
	c.Run("configs set --group workers share.record.lock.duration.ms=60000")
	c.Send(producer, "jobs", 0, "a=", "b=", "c=")
	c.Send(producer, "jobs", 1, "a=", "b=", "c=")
	poll(c.User, c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict()), 1)

	stall(c.User, "witness")
	fixture.Equal(t, groupWarnings(t, c.User), "group-stalled witness")
}

// flood writes 2 MiB a second to a topic until the test ends.
func flood(t *testing.T, u fixture.User, topic string) {
	producer := u.Client()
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

//problem:causes disk-filling its warning lasts only until the disk is full, which is too short for a look everywhere
//tier:release runs a cluster to check a report
func TestAFloodIsForecastAndThePrintedCommandStopsIt(t *testing.T) {
	t.Parallel()
	sasl := "127.0.0.1:" + real.FreePort(t)
	c := fixture.Start(t, 1, fixture.OnDisks(128), withLogin(sasl, "viewer"), fixture.With(roomyDisk, "history.interval.ms=150",
		"log.index.size.max.bytes=4096", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0"))
	c.Run("acls add --allow-principal User:viewer --cluster --operation Describe --operation DescribeConfigs")
	c.CreateTopic("clicks", 1, "retention.ms=-1", "file.delete.delay.ms=0")
	flood(t, c.User, "clicks")

	// On a busy machine the flood is uneven, so the warning may pause between two looks.
	o := observer{Cluster: c, t: t}
	var s status
	o.until(func() string {
		if s = statusOf(t, c.User); s.find("disk-filling") == nil {
			return "status lacks disk-filling"
		}
		return ""
	})
	o.until(func() string {
		output, exit := c.Try("status --strict")
		if exit != 4 {
			return fmt.Sprintf("exit status of status --strict = %d, want 4", exit)
		}
		fixture.Contains(t, output, `topic "clicks" grows most`, "This can lose data.")
		return ""
	})
	hidden := c.At(sasl).As(loginOf("viewer")).Await("status --output json", "will be full in about", "a topic that you may not describe grows most")
	fixture.Lacks(t, hidden, "clicks", "retention.bytes")

	o.paste(s, "disk-filling")
	c.Run("status --strict --wait=1m")
}
