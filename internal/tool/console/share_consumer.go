package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ConsoleShareConsumerCommand is kafka-console-share-consumer
// (org.apache.kafka.tools.consumer.ConsoleShareConsumer).
func ConsoleShareConsumerCommand() *cli.Command {
	return &cli.Command{
		Name: "console-share-consumer", Script: "kafka-console-share-consumer", Release: "4.4.0", Short: "Print a queue's jobs, or run a command for each",
		Long:     execHelp + "\n" + formatterHelp + " print.delivery shows how often a record has been delivered.\n" + serdeHelp,
		Passages: []cli.Passage{execPassage, formatterPassage, serdePassage},
		Actions: []cli.Action{{
			Details: "It accepts each record after writing it, so the group's workers do not get that record. It does not do that into a pipe. " +
				"--exec accepts a job once its command has succeeded, releases it for its next attempt otherwise, and renews its lock meanwhile.",
			Operands: "TOPIC", Operand: "topic", Effect: cli.Adds,
			Options: []string{"group", "exec", "max-messages", "timeout-ms", "reject", "release", "formatter-property"},
			Rare: []string{
				"command-property", "formatter", "formatter-config", "key-deserializer", "value-deserializer", "reject-message-on-error",
				"consumer-config", "consumer-property", "property", "enable-systest-events", "from-beginning", "commit-on-write", "yes",
			},
			Examples: []string{"barnabas console-share-consumer jobs -g workers -n 1 --exec 'cat; echo'"},
		}},
		IgnoresArguments: true,
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig, formatterOption, keyDeserializerOption, valueDeserializerOption, maxMessagesOption, timeoutOption,
			{Name: "command-property", Arg: "name=value", Text: "A client property, which overrides the file. It may be repeated."},
			{Name: "consumer-config", Arg: "file", Text: "The older name of --command-config."},
			{Name: "consumer-property", Arg: "name=value", Text: "The older name of --command-property."},
			{Name: "enable-systest-events", Text: "Print shutdown_complete before exiting."},
			{Name: "formatter-config", Arg: "file", Text: "Formatter properties, which --formatter-property overrides."},
			{Name: "formatter-property", Arg: "name=value", Text: "A formatter property, such as print.delivery=true. It may be repeated."},
			{Name: "from-beginning", Ours: true, Text: "It is rejected, since the group's share.auto.offset.reset decides where that starts."},
			{Name: "group", Arg: "name", Group: true, Text: "The share group. The default is console-share-consumer."},
			{Name: "property", Arg: "name=value", Text: "The older name of --formatter-property."},
			{Name: "reject", Text: "Mark each printed record as failed for good."},
			{Name: "reject-message-on-error", Text: "Reject a record that the formatter fails on, and go on."},
			{Name: "release", Text: "Give each printed record back for another attempt."},
			{Name: "topic", Arg: "name", Topic: true, Text: "The topic."},
			execOption, commitOnWriteOption, cli.Yes.OutsideScript(),
		},
		Run: runShareConsumer,
	}
}

// shareConsumer is a checked command line.
type shareConsumer struct {
	props   map[string]string
	format  formatter    // nil with --exec
	worker  *shareWorker // nil without it
	status  kgo.AckStatus
	most    int64         // -1: no limit
	timeout time.Duration // -1: none
	count   int64
}

// checkShareConsumer validates the options and builds the consumer's settings from them. It rejects
// a start position or an isolation level, because those are configs of the share group and not of
// one member.
func checkShareConsumer(c *cli.Call) (o *shareConsumer, err error) {
	a := c.Args
	if err := cmp.Or(a.Require("bootstrap-server", "topic"), a.Exclude("reject", "release"), a.Exclude("consumer-config", "command-config"),
		a.Exclude("consumer-property", "command-property"), a.Exclude("property", "formatter-property")); err != nil {
		return nil, err
	}

	o = &shareConsumer{status: kgo.AckAccept, most: -1, timeout: -1}
	if a.Has("reject") {
		o.status = kgo.AckReject
	} else if a.Has("release") {
		o.status = kgo.AckRelease
	}

	file := cmp.Or(a.Text("command-config"), a.Text("consumer-config"))
	if o.props, err = readConsumerProperties(c, file, append(a.All("consumer-property"), a.All("command-property")...)); err != nil {
		return nil, err
	}
	if err := applyGroupOption(a, o.props); err != nil {
		return nil, err
	}
	o.props["group.id"] = cmp.Or(o.props["group.id"], "console-share-consumer")

	if a.Has("from-beginning") {
		return nil, cli.Terse("A share consumer cannot choose where it starts. %s", startHint(o.props["group.id"], a.Text("topic")))
	}
	for _, key := range []string{"auto.offset.reset", "isolation.level"} {
		if _, set := o.props[key]; set {
			return nil, cli.Terse("%s cannot be set for a share consumer; set share.%s with configs --group", key, key)
		}
	}

	if a.Has("formatter-property") {
		a.Set("property", a.All("formatter-property")...)
	}
	if o.worker, err = newShareWorker(c, o.props); o.worker == nil && err == nil {
		o.format, err = newFormatter(c, o.props)
	}
	if err != nil {
		return nil, err
	}

	most, limited, err := a.Integer("max-messages", 32)
	if limited {
		o.most = most
	}
	millis, timed, badTimeout := a.Integer("timeout-ms", 64)
	if timed {
		o.timeout = time.Duration(millis) * time.Millisecond
	}
	return o, cmp.Or(err, badTimeout)
}

func startHint(group, topic string) string {
	return fmt.Sprintf("A new group starts where its share.auto.offset.reset says: by default at the oldest record, and on Kafka at the end. "+
		"To deliver every record, also those that the group has finished: "+
		"barnabas share-groups --reset-offsets --group %s --topic %s --to-earliest --execute --bootstrap-server HOST:PORT", problem.Quote(group), problem.Quote(topic))
}

// timeoutHint suggests no reset, which would run a drained queue's jobs again.
func timeoutHint(group string) string {
	return fmt.Sprintf(`"barnabas share-groups describe %s" shows whether records are waiting.`, problem.Quote(group))
}

func runShareConsumer(c *cli.Call) error {
	o, err := checkShareConsumer(c)
	if err != nil {
		return err
	}
	opts, err := consumerOptions(c, o.props, "group.id")
	if err != nil {
		return err
	}
	if o.status == kgo.AckAccept && o.worker == nil {
		const alternatives = "--exec COMMAND accepts each job once the command has succeeded. \"barnabas consume\" only looks."
		if err := rejectPipe(c, o.props["group.id"], alternatives); err != nil {
			return err
		}
	}
	if err := checkConsumedTopic(c, o.props, "The consumer waits for it."); err != nil {
		return err
	}
	unconfirmed := make(chan error, 1)
	opts = append([]kgo.Opt{
		kgo.ClientID(cmp.Or(o.props["client.id"], "console-share-consumer")), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.ShareGroup(o.props["group.id"]), kgo.ConsumeTopics(c.Args.Text("topic")),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				select {
				case unconfirmed <- err:
				default:
				}
			}
		}),
	}, opts...)
	if o.worker != nil {
		opts = append(opts, o.worker.options()...)
	} else if o.most > 0 { // each record that is locked but not printed costs it a delivery
		opts = append(opts, kgo.ShareMaxRecords(int32(min(o.most, 500))), kgo.ShareMaxRecordsStrict())
	}
	k, err := c.Connect(c.Args.Text("bootstrap-server"), o.props, opts...)
	if err != nil {
		return err
	}
	if err := o.checkGroup(c, k); err != nil {
		leave(k)
		return err
	}

	c.EndWithReader()
	err = o.consume(c, k)
	flush, cancel := context.WithTimeout(context.WithoutCancel(c.Context), 10*time.Second)
	defer cancel()
	failed := k.FlushAcks(flush)
	select {
	case failed = <-unconfirmed:
	default:
	}
	leave(k)
	if failed != nil {
		fmt.Fprintln(c.Err, "Some acknowledgements were not confirmed, so their records may be delivered again: "+cli.ErrorText(failed))
		err = cmp.Or(err, c.Fail(cli.ErrReported))
	}
	if fmt.Fprintf(c.Err, "Processed a total of %d messages\n", o.count); c.Args.Has("enable-systest-events") {
		fmt.Fprintln(c.Out, "shutdown_complete")
	}
	return err
}

func (o *shareConsumer) checkGroup(c *cli.Call, k *kgo.Client) error {
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	group := o.props["group.id"]
	if err := groups.CheckShareName(ctx, k, group); err != nil {
		return err
	}

	if o.status == kgo.AckRelease {
		c.Warnf(`each release uses up one of a record's attempts. After the last, group %s no longer delivers the record. `+
			`"barnabas consume" reads records without that risk.`, group)
	}
	return nil
}

func (o *shareConsumer) consume(c *cli.Call, k *kgo.Client) error {
	out := bufio.NewWriterSize(c.RawOut(), 1<<16)
	topic := newSubscription(k, &consoleConsumer{topic: c.Args.Text("topic"), props: o.props})
	if o.worker != nil {
		topic.take = o.worker.search.await
	}
	consuming, stop := context.WithCancel(c.Context)
	defer stop()
	topic.lookUpInBackground(consuming)

	for last := time.Now(); o.count != o.most && c.Context.Err() == nil; {
		poll, cancel := c.Context, context.CancelFunc(func() {})
		if o.timeout >= 0 {
			poll, cancel = context.WithDeadline(c.Context, last.Add(o.timeout))
		}
		topic.limit = int(max(0, o.most-o.count))
		fetches := topic.poll(poll)
		cancel()

		if records := fetches.Records(); len(records) > 0 {
			if err := o.process(c, k, out, records); err != nil {
				return err
			}
			last = time.Now()
		}

		for _, f := range fetches.Errors() {
			switch {
			case errors.Is(f.Err, kerr.UnsupportedVersion):
				return cli.Terse("The cluster does not serve share groups: group.coordinator.rebalance.protocols must list share on every broker.")
			case !errors.Is(f.Err, context.Canceled) && !cli.Retriable(f.Err):
				return f.Err
			}
		}

		if fetches.NumRecords() == 0 && errors.Is(poll.Err(), context.DeadlineExceeded) {
			fmt.Fprintln(c.Err, "Timeout: no record arrived within --timeout-ms.")
			if o.count == 0 {
				fmt.Fprintln(c.Err, timeoutHint(o.props["group.id"]))
			}
			return nil
		}
	}
	return nil
}

func (o *shareConsumer) process(c *cli.Call, k *kgo.Client, out *bufio.Writer, records []*kgo.Record) error {
	if o.worker == nil {
		return o.print(c, out, records)
	}
	o.count++
	return o.worker.work(c, k, records[0])
}

// print acknowledges records once they are written. Closing the client releases the others.
func (o *shareConsumer) print(c *cli.Call, out *bufio.Writer, records []*kgo.Record) (bad error) {
	var statuses []kgo.AckStatus
	for _, r := range records {
		status := o.status
		if err := o.format.write(out, r); err != nil {
			if status = kgo.AckReject; !c.Args.Has("reject-message-on-error") {
				bad = err
				break
			}
		}
		statuses = append(statuses, status)
	}
	if err := out.Flush(); err != nil {
		return cli.Errorf(closedOutput)
	}
	for i, status := range statuses {
		records[i].Ack(status)
		o.count++
	}
	return bad
}
