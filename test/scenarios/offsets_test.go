package scenarios

import (
	"bufio"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestABlockingRecordIsFoundSkippedAndReplaced(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1")
	c.CreateTopic("orders", 2)
	writer := c.Client(kgo.TransactionalID("checkout"))
	for _, pair := range []string{"a=good", "b=aborted", "c=poison"} { // a marker follows each
		fixture.Check(t, writer.BeginTransaction())
		c.Send(writer, "orders", 1, pair)
		fixture.Check(t, writer.EndTransaction(c.Context(), pair != "b=aborted"))
	}
	fixture.Equal(t, c.Read("orders", 1), "0:a=good", "4:c=poison")
	c.Commit("billing", "orders", 1, 1)
	c.Succeeds("consumer-groups reset-offsets billing --topic orders --rewind 1h --export", "orders,1,0", "no commit in 1 partition")

	c.Succeeds("why --group billing --interval 1ms", "no members", "--topic orders --partition 1 --offset 4", "how to skip")

	member := c.Client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	said := c.Await("why --group billing --interval 1ms", "orders-1: stuck", "--offset 4")
	member.Close()
	c.Succeeds(regexp.MustCompile(`consume --topic .* --verbose`).FindString(said), "c poison")
	c.Run("consumer-groups reset-offsets billing --topic orders:1 --to-offset 5 --execute")

	const audit = "console-consumer orders --group audit --from-beginning --isolation-level read_committed --max-messages 2"
	fixture.Equal(t, strings.Fields(c.Run(audit)), "good", "poison")
	c.AwaitGone("consumer-groups describe audit --output json", `"totalLag":1`)

	piped(t, c.User, "produce orders --partition 1 --key c --header by=a=b --file -", "two\nlines\n", 0)
	fixture.Equal(t, c.Read("orders", 1), "0:a=good", "4:c=poison", "6:c=two\nlines\n")
	c.Succeeds("console-consumer orders --group billing --max-messages 1 --property print.headers=true", "by:a=b two lines")

	const read = "consume orders --partition 1 --offset "
	fixture.Equal(t, strings.Fields(c.Run(read+"0-4")), "good", "poison")
	fixture.Equal(t, strings.Fields(c.Run(read+"4-")), "poison", "two", "lines")
	c.Succeeds(read+"2 --isolation-level read_uncommitted", "aborted")
	c.Fails(read+"2", "no record to print")
	c.Fails(read+"7", "no offset 7")
	c.Fails(read+"-1", "--last")
	c.Fails("consume orders --offset 0", "one --partition")
	c.DeleteRecords("orders", 1, 4)
	c.Fails(read+"0", "begins at offset 4")

	intoHead := c.Command(read + "4- --follow")
	pipe, err := intoHead.StdoutPipe()
	fixture.Check(t, err)
	follower := real.Start(t, "consume", intoHead)
	_, err = bufio.NewReader(pipe).ReadString('\n')
	fixture.Check(t, err)
	pipe.Close()
	if status := follower.Wait(time.Minute); status != 0 {
		t.Errorf("status %d after its reader left", status)
	}
}

func TestTheResetPolicyDecidesForAnOffsetOutsideTheLog(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1")
	c.CreateTopic("t", 1)
	c.Produce("t", "=deleted", "=deleted", "=old")
	c.DeleteRecords("t", 0, 2)

	const past = "console-consumer t --partition 0 --offset 21 --max-messages 1 "
	fixture.Equal(t, strings.Fields(c.Run(past+"--timeout-ms 1000")))
	fixture.Equal(t, strings.Fields(c.Run(past+"--consumer-property auto.offset.reset=earliest")), "old")
	c.Fails(past+"--consumer-property auto.offset.reset=none", "range")

	groups := map[string]int64{"expired": 1, "ahead": 21}
	for group, offset := range groups {
		c.Commit(group, "t", 0, offset)
		consumer := real.Start(t, "consumer", c.Command("console-consumer t --commit-on-write --group "+group))
		c.AwaitCommitted(group, "t", 3)
		consumer.Stop()
	}
	c.Produce("t", "=new")
	for group := range groups {
		fixture.Equal(t, strings.Fields(c.Run("console-consumer t --max-messages 1 --group "+group)), "new")
	}
}
