//go:build interop && release

package metrics

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// applications run on a cluster until the test ends. They ignore errors, as they would retry.
type applications struct {
	*fixture.Secured
	t *testing.T
}

func (a applications) everySecond(step func(ctx context.Context, second int64)) {
	var running sync.WaitGroup
	a.t.Cleanup(running.Wait)
	running.Go(func() {
		tick := time.Tick(time.Second)
		for second := int64(0); a.t.Context().Err() == nil; second++ {
			ctx, cancel := context.WithTimeout(a.t.Context(), 10*time.Second)
			step(ctx, second)
			cancel()
			select {
			case <-tick:
			case <-a.t.Context().Done():
			}
		}
	})
}

func (a applications) member(group, topic string) *kgo.Client {
	// With this context, closing the client does not wait for a coordinator that the test has killed.
	return a.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ClientID(group+"-app"),
		kgo.DisableAutoCommit(), kgo.WithContext(a.t.Context()))
}

// consume commits, in each partition of orders, the offset that reached returns.
func (a applications) consume(group string, reached func(end kadm.ListedOffset) int64) {
	member := a.member(group, "orders")
	a.everySecond(func(ctx context.Context, _ int64) {
		ends, _ := kadm.NewClient(member).ListEndOffsets(ctx, "orders")
		var last []*kgo.Record
		ends.Each(func(end kadm.ListedOffset) {
			if end.Err == nil {
				last = append(last, &kgo.Record{Topic: "orders", Partition: end.Partition, Offset: reached(end) - 1, LeaderEpoch: -1})
			}
		})
		_ = member.CommitRecords(ctx, last...)
	})
}

func (a applications) startHealthy() {
	a.CreateTopic("orders", 3)
	producer := a.Client(kgo.ClientID("shop"))
	a.everySecond(func(ctx context.Context, _ int64) {
		for i := range int32(90) {
			producer.TryProduce(a.t.Context(), &kgo.Record{Topic: "orders", Partition: i % 3}, nil)
		}
	})
	a.consume("healthy", func(end kadm.ListedOffset) int64 { return end.Offset })
	a.Commit("example-batch-nightly", "orders", 0, 0)

	// All that follows this group's commit is markers and aborted records.
	a.CreateTopic("ledger", 1)
	writer := a.Client(kgo.TransactionalID("ledger"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		fixture.Check(a.t, writer.BeginTransaction())
		a.Send(writer, "ledger", 0, "a")
		fixture.Check(a.t, writer.EndTransaction(a.Context(), end))
	}
	a.Commit("idle", "ledger", 0, 1)
	a.member("idle", "ledger")

	a.CreateTopic("emptied", 1)
	a.Produce("emptied", "a", "b", "c")
	a.Commit("abandoned", "emptied", 0, 0)
	a.DeleteRecords("emptied", 0, 3)
}

func (a applications) startFailing() {
	a.member("first-record", "orders")
	a.consume("one-stuck", func(end kadm.ListedOffset) int64 { return end.Offset * int64(min(end.Partition, 1)) })
	a.consume("slow", func(end kadm.ListedOffset) int64 { return end.Offset / 30 })

	worker := a.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(100*time.Millisecond))
	real.Until(a.t, time.Minute, "the worker gets a job", func() bool { return worker.PollFetches(a.Context()).NumRecords() > 0 })
	worker.Close()

	a.Run("users create invoices --consume orders --group other --password-file " + writeFile(a.t, filepath.Join(a.t.TempDir(), "password"), "a-good-password"))
	wrongPassword := a.Login("invoices", "wrong").Via(a.Nodes...).Client(kgo.ClientID("invoices-app"))
	denied := a.Login("invoices", "a-good-password").Via(a.Nodes...).Client(kgo.ClientID("denied-app"))
	a.everySecond(func(ctx context.Context, second int64) {
		if second%3 == 0 {
			_ = wrongPassword.Ping(ctx)
		}
		kadm.NewClient(denied).FindGroupCoordinators(ctx, "forbidden")
	})

	a.CreateTopic("profiles", 1, "cleanup.policy=compact")
	keyless := a.Client(kgo.ClientID("profiles-app"), kgo.DisableIdempotentWrite())
	a.everySecond(func(ctx context.Context, _ int64) { keyless.ProduceSync(ctx, &kgo.Record{Topic: "profiles"}) })
}

// The rules keep their real durations, so this takes about twenty minutes.
func TestEachOutageNotifiesOnceAndLeadsToItsCause(t *testing.T) {
	c := fixture.Init(t, 3, fixture.With("balance.disk.limit.percent=100", "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=3"))
	pagers := []*pager{startPager(t, c.Nodes, false), startPager(t, c.Nodes, true)}
	applications{c, t}.startHealthy()
	applications{c, t}.startFailing()

	const why = "why --interval 2s --group "
	causes := map[string][2]string{
		"ConsumerGroupLagGrowing first-record": {why + "first-record", "client first-record-app"},
		"ConsumerGroupLagGrowing one-stuck":    {why + "one-stuck", "client one-stuck-app"},
		"ConsumerGroupLagGrowing slow":         {why + "slow", "client slow-app"},
		"ShareGroupLagGrowing workers":         {why + "workers", "oldest record has waited"},
		"ClientsDenied":                        {"clients --failing", "(User:invoices) was denied Describe on group forbidden"},
		"LoginsFailing":                        {"clients --failing", "(User:invoices) failed to log in"},
		"RecordsRejected":                      {"clients --failing", "for topic profiles rejected with INVALID_RECORD"},
	}
	alerts := slices.Collect(maps.Keys(causes))
	for _, p := range pagers {
		p.awaitOnly(alerts...)
	}
	for _, cause := range causes {
		t.Log(c.Await(cause[0], cause[1]))
	}
	pagers[0].awaitPanels(t, "barnabas_share_")
	pagers[0].awaitPanels(t, "barnabas_quorum_")

	// A rolling restart must notify nobody.
	c.Roll("")

	// The controller's machine dies, and its agent with it.
	meta, err := c.Admin().BrokerMetadata(c.Context())
	fixture.Check(t, err)
	controller := c.Node(int(meta.Controller))
	pagers[1].agents[controller].Kill()
	controller.Kill()
	for _, p := range pagers {
		p.awaitProblem("broker-down")
		p.awaitOnly(append(alerts, "BrokerDown "+instanceOf(controller))...)
	}
	rest := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *fixture.Node) bool { return n == controller })
	c.Via(rest...).Await("clients", fmt.Sprintf("broker %d did not respond", controller.ID), "shop")

	// No controller is left to report the second death.
	rest[0].Kill()
	awaitValues(t, rest[1].HTTP, page{
		`barnabas_problems{code="broker-down",severity="degraded"}`:           2,
		`barnabas_problems{code="quorum-unavailable",severity="unavailable"}`: 1,
	})
	rest[1].Kill()
}
