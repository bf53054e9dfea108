//go:build interop

package tools

import (
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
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
