//go:build interop

package metrics

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A group at each offset of a random log must lag exactly if a read_committed consumer would get a record.
//
//tier:release runs a cluster to check a report
func TestOnlyRecordsThatConsumersGetCountAsLag(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.New(t), 0))
	started := time.Now()
	b := startBroker(t, 1, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	u := fixture.UserOf(t, b.Addr)
	u.CreateTopic("orders", 1)

	writer := u.Client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute))
	var end, delivered int64 // the offsets after the last record, and after the last committed one
	const transactions = 7
	for i := range transactions {
		fixture.Check(t, writer.BeginTransaction())
		for range 1 + random.IntN(3) {
			record := &kgo.Record{Topic: "orders", Timestamp: started.Add(-24 * time.Hour)}
			u.SendRecords(writer, record)
			end = record.Offset + 1
		}
		if i == transactions-1 {
			break // it stays open
		}

		commits := i == 0 || (i < transactions-2 && random.IntN(2) == 0)
		fixture.Check(t, writer.EndTransaction(u.Context(), kgo.TransactionEndTry(commits)))
		if commits {
			delivered = end
		}
	}
	for offset := range end + 1 {
		u.Commit(fmt.Sprint("at-", offset), "orders", 0, offset)
	}

	check := func() (problems string) {
		samples := scrape(t, b.http)
		for offset := range end + 1 {
			seconds, found := samples[fmt.Sprintf(`barnabas_consumer_group_lag_seconds{group="at-%d",topic="orders"}`, offset)]
			lags := offset < delivered
			problems += unless(found && (seconds > 0) == lags, "lag at offset %d = %v s (present: %t), want a lag: %t\n", offset, seconds, found, lags)
			problems += unless(seconds <= time.Since(started).Seconds(), "lag at offset %d = %v s, more than the broker has run\n", offset, seconds)
		}
		open := samples[`barnabas_open_transaction_seconds{topic="orders"}`]
		return problems + unless(0 < open && open <= time.Since(started).Seconds(), "age of the open transaction = %v s, want above 0\n", open)
	}
	eventually(t, check)
	b.Stop()
	b.Restart(t)
	u.Produce("orders", "behind the open transaction") // a scrape leaves an idle log closed
	eventually(t, check)

	fixture.Check(t, writer.EndTransaction(u.Context(), kgo.TryAbort))
	awaitValues(t, b.http, page{`barnabas_open_transaction_seconds{topic="orders"}`: 0})
}

//tier:release runs a cluster to check a report
func TestAGroupThatLeavesBeforeItsFirstCommitHasALag(t *testing.T) {
	b := startBroker(t, 1, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	u := fixture.UserOf(t, b.Addr)
	u.CreateTopic("orders", 1)
	u.Produce("orders", "a", "b")

	consumer := u.Client(kgo.ClientID("invoices"), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	fixture.Check(t, consumer.PollRecords(u.Context(), 1).Err())
	consumer.Close()

	awaitValues(t, b.http, page{
		`barnabas_consumer_group_members{group="billing"}`:                        0,
		`barnabas_consumer_group_lagging_records{group="billing",topic="orders"}`: 2,
	})

	const named = "last used by User:ANONYMOUS (client invoices on "
	fixture.Contains(t, u.Run("why --group billing"), "on their first record", named)

	// An operator who skips the record is no consumer.
	u.Run("consumer-groups --reset-offsets --group billing --topic orders --to-offset 1 --execute")
	u.Run("consumer-groups --delete --group billing")
	u.Fails("why --group billing", named)
}
