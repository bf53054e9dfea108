//go:build interop

package tools

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClientPropertiesAreAppliedOrReported(t *testing.T) {
	c := newCommands(t)
	c.run("topics --bootstrap-server @B --create --topic t --partitions 1", "")
	c.run("console-producer --bootstrap-server @B --topic t", "first\nsecond\n")
	const consume = "console-consumer --bootstrap-server @B --topic t --group g --max-messages 1 --consumer-property "
	const produce = "console-producer --bootstrap-server @B --topic t --producer-property "
	for _, step := range []struct {
		line, want string
		fails      bool
	}{
		{consume + "auto.offset.reset=earlist", `auto.offset.reset takes latest, earliest or none, not "earlist"`, true},
		{consume + "enable.auto.commit=flase", `takes true or false, not "flase"`, true},
		{consume + "max.partition.fetch.bytes=1MB", `from 0 to 2147483647, not "1MB"`, true},
		{consume + "auto.offset.reset=none", "Processed a total of 0", true},
		{consume + "auto.offset.reset=EARLIEST --consumer-property enable.auto.commit=FALSE", "first", false},
		{consume + "auto.offset.reset=smallest", "first", false}, // nothing above has committed
		{consume + "auto.offset.reset=none --consumer-property max.poll.records=1", "second\nWarning: these properties have no effect in console-consumer: max.poll.records", false},
		{produce + "ack=all", "did you mean acks?", false},
		{produce + "security.protocl=SSL", "did you mean security.protocol?", false},
	} {
		out, errOut, err := real.Try(t, time.Minute, c.command(step.line))
		if !strings.Contains(out+errOut, step.want) || (err != nil) != step.fails {
			t.Errorf("command %q: error = %v, want a failure: %t, and %q in the output:\n%s%s", step.line, err, step.fails, step.want, out, errOut)
		}
	}
}

//tier:release runs a cluster for a rarer case of a command
func TestConsumeAppliesOrReportsEachPropertyOfItsFile(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.min.session.timeout.ms=1000")
	c.Produce("t", "k=plain")
	with := func(properties ...string) fixture.User { return c.As(properties) }

	with("session.timeout.ms=45s").Fails("consume t", "session.timeout.ms takes a whole number")
	with("session.timeout.ms=3000", "heartbeat.interval.ms=3000").Fails("consume t", "must be lower than session.timeout.ms")
	with("max.poll.records=1", "auto.offset.reset=latest").Succeeds("consume t", "plain", "no effect in consume: auto.offset.reset, max.poll.records")
	fixture.Lacks(t, with("session.timeout.ms=6000", "auto.offset.reset=earliest").Succeeds("consume t", "plain"), "Warning")

	// The coordinator sees the timeout.
	for _, command := range []string{"consume t --group g --exec true", "console-consumer --topic t --group g --commit-on-write"} {
		with("session.timeout.ms=999").Fails(command, "session timeout")
	}

	producer := c.Client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(t, producer.BeginTransaction())
	c.Send(producer, "t", 0, "k=uncommitted")
	uncommitted := with("isolation.level=read_uncommitted")
	uncommitted.Succeeds("consume t", "uncommitted")
	fixture.Equal(t, strings.Fields(uncommitted.Run("consume t --isolation-level read_committed")), "plain")
}

func TestAFileOfClientPropertiesNamesItsCluster(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t)
	c.CreateTopic("t", 1)
	run := func(line string, properties ...string) (output string, err error) {
		args := append(strings.Fields(line), "--command-config", fixture.PropertiesFile(t, properties...))
		stdout, stderr, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), args...))
		return stdout + stderr, err
	}

	for _, line := range []string{
		"configs set --topic t retention.ms=2d", "share-groups create workers --topic t", "share-groups create workers --topic t --attempts 2",
	} {
		if output, err := run(line, "bootstrap.servers="+c.Bootstrap); err != nil {
			t.Errorf("%s: error = %v, want none:\n%s", line, err, output)
		}
	}
	c.Succeeds("configs describe --topic t", "retention.ms=172800000")
	output, _ := run("topics delete t", "client.id=without-an-address")
	fixture.Contains(t, output, "does not use the default cluster")

	// Those commands are one row, except for a script.
	if listed := c.Succeeds("clients", "adminclient-*"); strings.Count(listed, "adminclient-") != 1 {
		t.Errorf("rows of commands = %d, want 1:\n%s", strings.Count(listed, "adminclient-"), listed)
	}
	fixture.Lacks(t, c.Succeeds("clients -o json", "adminclient-"), "adminclient-*")
}
