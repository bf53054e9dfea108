//go:build interop

package tools

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (c commands) command(line string) *exec.Cmd {
	return exec.Command(real.Binary(c.t), c.args(line)...)
}

func (c commands) client(opts ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.broker), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(k.Close)
	return k
}

func TestConsoleConsumerCommitsNothingThatItCouldNotWrite(t *testing.T) {
	c := newCommands(t)
	c.run("topics --bootstrap-server @B --create --topic t --partitions 1", "")
	fill(t, c.client(), "t", 1, 1000)
	for _, how := range []string{"--bootstrap-server @B --from-beginning", "--zookeeper @Z --consumer-property auto.offset.reset=smallest"} {
		line := "console-consumer --topic t --group g --commit-on-write " + how
		reader, writer, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		reader.Close()
		cmd := c.command(line)
		cmd.Stdout = writer
		real.Start(t, "consumer", cmd).Wait(time.Minute)
		writer.Close()
		if got := c.run(line+" --max-messages 1", ""); got != "0\n" {
			t.Errorf("%s: the next consumer starts at %q", how, got)
		}
	}
}

func TestConsoleConsumerFollowsARecreatedTopic(t *testing.T) {
	b := real.Barnabas(t, 1, "auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0")
	c := commands{t, b.Addr, b.Keeper, t.TempDir()}
	const create = "topics --bootstrap-server PLAINTEXT://@B --create --partitions 1 --topic "
	for _, topic := range []string{"t", "_hidden"} {
		c.run(create+topic, "")
		c.run("console-producer --bootstrap-server SASL_SSL://@B, --topic "+topic, "old-"+topic)
	}
	var consumers []*real.Process
	for _, how := range []string{"--topic t", "--topic t --partition 0", "--topic t --group g", "--include ^(?!_).*", "--include ^(?!_).* --group h"} {
		p := real.Start(t, "consumer", c.command("console-consumer --bootstrap-server @B --from-beginning --max-messages 3 --commit-on-write "+how))
		p.UntilRunning(time.Minute, how+" reads the old topic", func() bool { return strings.Contains(p.Output(), "old-t\n") })
		consumers = append(consumers, p)
	}
	k := c.client()
	real.Until(t, time.Minute, "the commits", func() bool { return offsets(t, k, "g", "t")[0] == 1 && offsets(t, k, "h", "t")[0] == 1 })
	c.run("topics --bootstrap-server @B --delete --topic t", "")
	real.Until(t, time.Minute, "the offsets to be deleted", func() bool { return len(offsets(t, k, "g", "t"))+len(offsets(t, k, "h", "t")) == 0 })
	real.Until(t, time.Minute, "the topic to be recreated", func() bool { return c.command(create+"t").Run() == nil })
	c.run("console-producer --bootstrap-server @B --topic t", "new-1\nnew-2\n")
	for i, p := range consumers {
		if p.Wait(time.Minute) != 0 || !strings.Contains(p.Output(), "new-1\n") || !strings.Contains(p.Output(), "new-2\n") {
			t.Errorf("output of consumer %d = %q, want new-1, new-2 and exit status 0", i, p.Output())
		}
	}
}

func TestInvalidResetFilesChangeNothing(t *testing.T) {
	c := newCommands(t)
	c.run("topics --bootstrap-server @B --create --topic t --partitions 1", "")
	k := c.client()
	fill(t, k, "t", 1, 10)
	const line = "consumer-groups --bootstrap-server @B --reset-offsets --group g --from-file @D/r.csv "
	c.file("r.csv", "\ufefft, 0, 5,\r\n")
	c.run(line+"--execute", "")
	for text, want := range map[string]string{
		"t,0,1\nnope,0,1": `r.csv:2: topic "nope"`, "t,0,1\nt,7,1": `r.csv:2: topic "t", partition 7`, "t,0,1\nt,0,2": "r.csv:2: t-0 has offset 2",
		"other,t,0,1": "r.csv:1: no row", "t,0,1\nt,1,1,000": "r.csv:2: 4 fields", "t,0": "r.csv:1: expected",
	} {
		c.file("r.csv", text)
		for _, mode := range []string{"--dry-run", "--execute"} {
			if _, said, err := real.Try(t, time.Minute, c.command(line+mode)); err == nil || !strings.Contains(said, want) {
				t.Errorf("reset from %q with %s = %v, %q; want a failure that says %q", text, mode, err, said, want)
			}
		}
	}
	if at := offsets(t, k, "g", "t"); at[0] != 5 {
		t.Errorf("committed offsets = %v, want partition 0 still at 5", at)
	}
}

func TestProducerInputIsOnlySplitIntoLines(t *testing.T) {
	c := newCommands(t)
	for i, x := range []struct{ input, records, warning string }{
		{"a \r\n\r\nb\rc\n\td", "a |" + "|b|c|\td|", ""},
		{"\ufeffa\n", "\ufeffa|", "byte order mark"},
		{"\xff\xfea\x00", "\xff\xfea\x00|", "UTF-16"},
	} {
		topic := fmt.Sprintf(" --bootstrap-server @B --topic t%d", i)
		cmd := c.command("console-producer" + topic)
		cmd.Stdin = strings.NewReader(x.input)
		if _, said, err := real.Try(t, time.Minute, cmd); err != nil || !strings.Contains(said, x.warning) || x.warning == "" && said != "" {
			t.Errorf("producing %q: error = %v, stderr = %q; want success with the warning %q", x.input, err, said, x.warning)
		}
		if got := c.run(fmt.Sprint("console-consumer --from-beginning --property line.separator=| --max-messages ", strings.Count(x.records, "|"), topic), ""); got != x.records {
			t.Errorf("records from the input %q = %q, want %q", x.input, got, x.records)
		}
	}
}
