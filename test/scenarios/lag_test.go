package scenarios

import (
	"strings"
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestLagIsExplainedAndOffsetsAreReset(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	run := func(line string, status int) (stdout, stderr string) {
		t.Helper()
		return piped(t, c.User, line, "", status)
	}
	c.Run("topics create orders --partitions 2")
	producer := c.Client()
	c.Send(producer, "orders", 0, "a", "b", "c")
	c.Send(producer, "orders", 1, "d", "e")
	c.Commit("billing", "orders", 0, 2)

	const describe = "consumer-groups describe billing --output json"
	const why = "why --group billing --interval 1ms"
	fixture.Contains(t, c.Run("consumer-groups delete billing --dry-run"), "would delete group billing")
	fixture.Contains(t, c.Run("consumer-groups delete-offsets billing --topic orders --dry-run"), "would delete offset 2")
	fixture.Contains(t, c.Run(describe), `"totalLag":1,`, `"uncommittedBacklog":2,`, `"totalBacklog":3`)
	fixture.Contains(t, c.Output("consumer-groups describe billing --totals"), "(all) 1", "total backlog is 3")
	fixture.Contains(t, c.Run("consumer-groups describe biling --output json"), `"totalLag":null`)
	for line, status := range map[string]int{
		"consumer-groups describe biling":                                        0,
		"consumer-groups delete biling":                                          0,
		"consumer-groups delete-offsets biling --topic orders":                   0,
		"consumer-groups reset-offsets biling --topic orders --to-latest":        0,
		"consumer-groups reset-offsets biling --all-topics --to-latest --export": 1,
		"why --group biling":                                                     1,
	} {
		_, stderr := run(line, status)
		fixture.Contains(t, stderr, "Did you mean billing?")
	}

	c.Commit("retired", "orders", 0, 1)
	fixture.Contains(t, c.Run("consumer-groups delete retired --output json"), `"deleted":["retired"]`)
	fixture.Contains(t, c.Run("consumer-groups delete biling --output json"), `"deleted":[]`)

	const reset = "consumer-groups reset-offsets billing --topic orders "
	c.Fails(reset+"--to-datetime noon", `"noon"`)
	fixture.Equal(t, strings.Fields(c.Run(reset+"--to-datetime 2200-01-02T12:00:00Z --export")), "orders,0,3", "orders,1,2")
	const rewind = "consumer-groups reset-offsets billing --all-topics --export --rewind "
	fixture.Equal(t, strings.Fields(c.Run(rewind+"90m")), "orders,0,0")
	fixture.Contains(t, c.Output(rewind+"2200-01-02"), "orders,0,2", "nothing to rewind")
	fixture.Contains(t, c.Output(reset+"--by-duration -PT1H"), "skips 1 record, from offset 2 in orders-0")
	fixture.Contains(t, c.Output("why billing"), "use --group billing")
	c.Run(reset + "--by-duration 90m --execute")
	c.DeleteRecords("orders", 1, 1)
	fixture.Contains(t, c.Run(why), "backlog of 4", "no members", "orders-1: retention")

	member := c.Client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ServerSideBalancer(),
		kgo.DisableAutoCommit(), kgo.ClientID("worker"))
	fixture.Contains(t, c.Await(why, "orders-0, orders-1: stuck"), "client worker")
	for _, line := range []string{
		reset + "--to-current --export",
		reset + "--to-latest --execute --output json",
		"consumer-groups delete billing",
		"consumer-groups delete billing --dry-run",
		"consumer-groups delete-offsets billing --topic orders",
	} {
		stdout, stderr := run(line, 1)
		fixture.Lacks(t, stdout, "executed", "orders,0", "Error: Assignments", "would")
		fixture.Contains(t, stderr, "group")
	}

	// The member stops before a marker, which is not being stuck.
	writer := c.Client(kgo.TransactionalID("checkout"))
	fixture.Check(t, writer.BeginTransaction())
	c.Send(writer, "orders", 0, "committed")
	fixture.Check(t, writer.EndTransaction(c.Context(), kgo.TryCommit))
	fixture.Check(t, writer.BeginTransaction())
	c.Send(writer, "orders", 0, "open")
	fixture.Check(t, member.CommitRecords(c.Context(),
		&kgo.Record{Topic: "orders", Offset: 3}, &kgo.Record{Topic: "orders", Partition: 1, Offset: 1}))
	fixture.Contains(t, c.AwaitGone(why, "stuck"), "orders-0: an open transaction", "checkout")
}
