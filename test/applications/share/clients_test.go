//go:build interop

package share

import (
	"fmt"
	"os/exec"
	"strings"

	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// mixedLog writes records 0 to 19 in two transactions, around an aborted one.
func (q queue) mixedLog() {
	q.configure(longLock)
	producer := connect(q.t, q.addr, kgo.TransactionalID(q.name), kgo.ManualFlushing())
	for _, from := range []int{0, 100, 10} {
		if err := producer.BeginTransaction(); err != nil {
			q.t.Fatal(err)
		}
		write(q.t, producer, q.name, 0, from, from+10)
		if err := producer.EndTransaction(bounded(q.t), from < 100); err != nil {
			q.t.Fatal(err)
		}
	}
}

// checkDeliveries takes the lines "value deliveries" of a consumer that released
// record-3 once and accepted everything else.
func (q queue) checkDeliveries(output string) {
	q.t.Helper()
	lines := strings.Split(strings.TrimSpace(output), "\n")
	for i := range 20 {
		if !strings.Contains(output, fmt.Sprintf("record-%d 1\n", i)) || !strings.Contains(output, "record-3 2\n") || len(lines) != 21 {
			q.t.Fatalf("deliveries:\n%s\nwant each of the 20 records once, and record-3 a second time", output)
		}
	}
	q.awaitLag(0)
}

func franzGo(q queue) {
	q.mixedLog()
	client, ctx := connect(q.t, q.addr, kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name), kgo.FetchMaxWait(1e8)), bounded(q.t)
	var output string
	for strings.Count(output, "\n") < 21 && ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			line := fmt.Sprintln(string(r.Value), r.DeliveryCount())
			if output += line; line == "record-3 1\n" {
				r.Ack(kgo.AckRelease)
			} else {
				r.Ack(kgo.AckAccept)
			}
		}
	}
	if err := client.FlushAcks(ctx); err != nil {
		q.t.Fatal(err)
	}
	q.checkDeliveries(output)
}

func librdkafka(q queue) {
	q.mixedLog()
	q.checkDeliveries(real.Run(q.t, patience, real.Python(q.t, "testdata/worker.py", q.addr, q.name)))
}

func java(q queue) {
	q.mixedLog()
	cmd := real.Java(q.t, "4.4.0", "testdata/Worker.java", "-Xmx256m", "--", q.addr, q.name)
	stdout, stderr, err := real.Try(q.t, 2*patience, cmd)
	if err != nil {
		q.t.Fatalf("the Java worker failed: %v\n%s%s", err, stdout, stderr)
	}
	q.checkDeliveries(stdout)
}

func tools(q queue) {
	run := func(line string, want ...string) {
		q.t.Helper()
		stdout, stderr, _ := real.Try(q.t, patience, exec.Command(real.Binary(q.t), append(strings.Fields(line), "--bootstrap-server", q.addr)...))
		got := strings.Join(strings.Fields(stdout+stderr), " ")
		for _, w := range want {
			if !strings.Contains(got, w) {
				q.t.Fatalf("the output of %q lacks %q:\n%s%s", line, w, stdout, stderr)
			}
		}
	}
	q.produce(0, 3)
	run("configs --alter --group tools --add-config share.delivery.count.limit=3,"+noBackoff, "Completed updating config for group tools.")
	run("configs --describe --entity-type groups", "Dynamic configs for group tools are: share.delivery.count.limit=3 sensitive=false synonyms={DYNAMIC_GROUP_CONFIG:")
	run("share-groups --describe --group tools", "Share group 'tools' does not exist.", "share-groups list")
	run("console-share-consumer --group tools --topic tools --from-beginning", "share.auto.offset.reset")
	run("share-groups --reset-offsets --group tools --topic tools --to-offset 1 --execute", "NEW-OFFSET tools tools 0 1")
	run("share-groups --describe --group tools", "GROUP TOPIC PARTITION START-OFFSET LAG tools tools 0 1 2")
	run("why --group tools --interval 1ms", "has a backlog of 2.", "no members")
	run("console-share-consumer --group tools --topic tools --max-messages 1 --release", "record-1 Warning: each release", "Processed a total of 1 messages")
	run("console-share-consumer --group tools --topic tools --max-messages 2 --formatter-property print.delivery=true", "Delivery:2 record-1", " record-2 Processed a total of 2")
	run("share-groups --describe --group tools --verbose", "LEADER-EPOCH START-OFFSET LAG tools tools 0 0 3 0")
	run("share-groups --list --state empty", "tools Empty")
	run("groups --list --share", "GROUP TYPE PROTOCOL", "tools Share share")
	m := q.member("a")
	run("share-groups --describe --group tools --members", "#PARTITIONS ASSIGNMENT tools a /127.0.0.1", " 1 tools:0")
	run("share-groups --describe --group tools --state", "(1) Stable 1")
	run("share-groups --reset-offsets --group tools --all-topics --to-earliest --execute", "Group 'tools' has members", "Stop the group's consumers")
	run("console-consumer --group tools --topic tools", "barnabas console-share-consumer")
	m.heartbeat(-1)
	run("share-groups --reset-offsets --group tools --all-topics --to-earliest", "tools tools 0 0", "without --execute")
	run("share-groups --delete-offsets --group tools --topic tools --dry-run", "would delete offset 3")
	run("share-groups --delete --group tools --dry-run", "would delete share group tools")
	run("share-groups --describe --group tools", "tools tools 0 3 0")
	run("share-groups --delete-offsets --group tools --topic tools", "tools Successful")
	run("share-groups --describe --group tools", "has no offset information")
	run("share-groups --delete --group tools --group nope", "Group 'nope' is not a share group.", "deleted successfully: 'tools'")
}
