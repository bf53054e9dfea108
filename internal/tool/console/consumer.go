package console

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/coordinatorlog"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ConsoleConsumerCommand is kafka-console-consumer
// (org.apache.kafka.tools.consumer.ConsoleConsumer), and with --zookeeper that
// of 0.8 (kafka.tools.ConsoleConsumer).
func ConsoleConsumerCommand() *cli.Command {
	return &cli.Command{
		Name: "console-consumer", Script: "kafka-console-consumer", Short: "Write records to standard output",
		Purpose: "This tool helps to read data from Kafka topics and outputs it to standard output.",
		Long: "With --zookeeper it is the consumer of 0.8: a member of a group that ZooKeeper coordinates, whose options are --topic, --whitelist or --blacklist, --from-beginning, --max-messages, --consumer.config, --delete-consumer-offsets, --skip-message-on-error, --formatter and --property.\n" +
			"Without --group no group is joined and no offset kept.",
		Example: []string{
			"barnabas console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning",
			"barnabas console-consumer --zookeeper localhost:2181 --whitelist 'orders.*'",
		},
		Options: []cli.Option{
			cli.Bootstrap,
			{Name: "command-property", Arg: "String: consumer_prop", Text: "The newer name of --consumer-property."},
			{Name: "consumer-property", Arg: "String: consumer_prop", Text: "A mechanism to pass user-defined properties in the form key=value to the consumer."},
			{Name: "consumer.config", Arg: "String: config file", Text: "Consumer config properties file. Note that [consumer-property] takes precedence over this config."},
			{Name: "enable-systest-events", Text: "Log lifecycle events of the consumer in addition to logging consumed messages. (This is specific for system tests.)"},
			{Name: "formatter", Arg: "String: class", Default: "org.apache.kafka.tools.consumer.DefaultMessageFormatter", Text: "The name of a class to use for formatting kafka messages for display.", Values: formatters()},
			{Name: "formatter-config", Arg: "String: config file", Text: "Config properties file to initialize the message formatter. Note that [property] takes precedence over this config."},
			{Name: "formatter-property", Arg: "String: prop", Text: "The newer name of --property."},
			{Name: "from-beginning", Text: "If the consumer does not already have an established offset to consume from, start with the earliest message present in the log rather than the latest message."},
			{Name: "group", Arg: "String: consumer group id", Group: true, Text: "The consumer group id of the consumer."},
			{Name: "include", Arg: "String: Java regex (String)", Text: "Regular expression specifying list of topics to include for consumption."},
			{Name: "isolation-level", Arg: "String", Default: "read_uncommitted", Values: []string{"read_committed", "read_uncommitted"}, Text: "Set to read_committed in order to filter out transactional messages which are not committed. Set to read_uncommitted to read all messages."},
			{Name: "key-deserializer", Arg: "String: deserializer for key", Text: "The class of the deserializer of keys."},
			{Name: "max-messages", Arg: "Integer: num_messages", Text: "The maximum number of messages to consume before exiting. If not set, consumption is continual."},
			{Name: "offset", Arg: "String: consume offset", Default: "latest", Values: []string{"earliest", "latest"}, Text: "The offset to consume from (a non-negative number), or 'earliest' which means from beginning, or 'latest' which means from end"},
			{Name: "partition", Arg: "Integer: partition", Text: "The partition to consume from. Consumption starts from the end of the partition unless '--offset' is specified."},
			{Name: "property", Arg: "String: prop", Text: "The properties to initialize the message formatter. Default properties include:\nprint.timestamp=true|false\nprint.key=true|false\nprint.offset=true|false\nprint.partition=true|false\nprint.headers=true|false\nprint.value=true|false\nkey.separator=<key.separator>\nline.separator=<line.separator>\nheaders.separator=<line.separator>\nnull.literal=<null.literal>\nkey.deserializer=<key.deserializer>\nvalue.deserializer=<value.deserializer>\nheader.deserializer=<header.deserializer>" + serdeHelp},
			{Name: "skip-message-on-error", Text: "If there is an error when processing a message, skip it instead of halt."},
			{Name: "timeout-ms", Arg: "Long: timeout_ms", Text: "If specified, exit if no message is available for consumption for the specified interval."},
			{Name: "topic", Arg: "String: topic", Topic: true, Text: "The topic to consume on."},
			{Name: "value-deserializer", Arg: "String: deserializer for values", Text: "The class of the deserializer of values."},
			{Name: "whitelist", Arg: "String: Java regex (String)", Text: "DEPRECATED, use --include instead; ignored if --include specified. Regular expression specifying list of topics to include for consumption."},
			{Name: "zookeeper", Arg: "String: urls", Text: "The connection string of ZooKeeper in the form host:port: consume as 0.8 did. (In Kafka's script up to 1.1.)"},
			{Name: "blacklist", Arg: "String: blacklist", Text: "Topics to exclude from consumption; with --zookeeper only. (In Kafka's script up to 1.1.)"},
			{Name: "delete-consumer-offsets", Text: "If specified, the consumer path in zookeeper is deleted when starting up. (In Kafka's script up to 1.1.)"},
			cli.DryRun,
			cli.Yes,
		},
		Run: runConsoleConsumer,
	}
}

// consoleConsumer is a checked command line.
type consoleConsumer struct {
	include      bool // the topic is an expression
	topic        string
	partition    int32
	hasPartition bool
	at           kgo.Offset
	most         int64 // -1: no limit
	timeout      time.Duration
	props        map[string]string
	fetching     []kgo.Opt // from props
	format       formatter
	commits      *commits                                            // nil if it commits nothing
	matches      func(topic string, hideInternal bool) (bool, error) // the expression, with include
}

func (o *consoleConsumer) inGroup() bool { return o.props["group.id"] != "" && !o.hasPartition }

func runConsoleConsumer(c *cli.Call) error {
	if err := acceptNewName(c.Args, "property", "formatter-property"); err != nil {
		return err
	}
	if err := acceptNewName(c.Args, "consumer-property", "command-property"); err != nil {
		return err
	}

	if c.DryRun() && c.Args.Count("zookeeper", "delete-consumer-offsets") < 2 {
		return cli.Usage("--dry-run previews --zookeeper with --delete-consumer-offsets. \"barnabas consume\" reads without any change.")
	}
	if c.Args.Has("zookeeper") {
		return consumeOld(c)
	}
	o, err := checkConsumer(c)
	if err != nil {
		return err
	}
	opts, err := o.options(c)
	if err != nil {
		return err
	}
	if err := checkConsumedTopic(c, o.props, "Consuming may create it."); err != nil {
		return err
	}
	k, err := c.Connect(c.Args.Text("bootstrap-server"), o.props, opts...)
	if err != nil {
		return err
	}
	defer leave(k)
	c.EndWithReader()
	return consume(c, k, o)
}

// checkConsumer is ConsoleConsumerOptions.
func checkConsumer(c *cli.Call) (*consoleConsumer, error) {
	a := c.Args
	o := &consoleConsumer{most: -1, timeout: -1}
	if err := a.Require("bootstrap-server"); err != nil {
		return nil, err
	}
	include := a.Text("include")
	if include == "" {
		include = a.Text("whitelist")
	}
	o.topic, o.include = a.Text("topic"), include != ""
	if o.include == (o.topic != "") {
		return nil, cli.Usage("Exactly one of --include/--topic is required. ")
	}
	if o.include {
		o.topic = include
	}
	if err := o.readOffset(a); err != nil {
		return nil, err
	}
	var err error
	if o.props, err = cli.ReadProperties(a.Text("consumer.config")); err != nil {
		return nil, err
	}
	cli.ApplyPairs(o.props, a.All("consumer-property"))
	if group := o.props["group.id"]; group != "" && a.Has("group") && group != a.Text("group") {
		return nil, cli.Terse("The group ids provided in different places (directly using '--group', via '--consumer-property', or via '--consumer.config') do not match. Detected group ids: '%s', '%s'", a.Text("group"), group)
	}
	if a.Has("group") {
		o.props["group.id"] = a.Text("group")
	}
	if o.hasPartition && a.Has("group") {
		return nil, cli.Usage("Options group and partition cannot be specified together.")
	}
	if a.Has("isolation-level") || o.props["isolation.level"] == "" {
		o.props["isolation.level"] = a.Text("isolation-level")
	}
	if o.fetching, err = consumerOptions(c, o.props, "group.id", "auto.offset.reset", "enable.auto.commit", "exclude.internal.topics", "allow.auto.create.topics"); err != nil {
		return nil, err
	}
	if o.format, err = newFormatter(c, o.props); err != nil {
		return nil, err
	}
	if n, ok, err := a.Integer("max-messages", 32); err != nil {
		return nil, before(c, "Processed a total of 0 messages", err)
	} else if ok {
		o.most = n
	}
	if n, ok, err := a.Integer("timeout-ms", 64); err != nil {
		return nil, before(c, "Processed a total of 0 messages", err)
	} else if ok {
		o.timeout = time.Duration(n) * time.Millisecond
	}
	return o, nil
}

// before makes a usage error that Kafka's script finds late: after it has
// counted.
func before(c *cli.Call, line string, err error) error {
	fmt.Fprintln(c.Err, line)
	return cli.Terse("%s", err.Error())
}

func (o *consoleConsumer) readOffset(a *cli.Args) error {
	n, ok, err := a.Integer("partition", 32)
	if err != nil {
		return err
	}
	o.partition, o.hasPartition = int32(n), ok
	if ok && o.include {
		return cli.Usage("The topic is required when partition is specified.")
	}
	if !a.Has("offset") {
		o.at = kgo.NewOffset().AtEnd()
		if a.Has("from-beginning") {
			o.at = kgo.NewOffset().AtStart()
		}
		return nil
	}
	if !ok {
		return cli.Usage("The partition is required when offset is specified.")
	}
	if a.Has("from-beginning") {
		return cli.Usage("Options from-beginning and offset cannot be specified together.")
	}
	switch s := strings.ToLower(a.Text("offset")); s {
	case "earliest":
		o.at = kgo.NewOffset().AtStart()
	case "latest":
		o.at = kgo.NewOffset().AtEnd()
	default:
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < 0 {
			return cli.Usage("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.", a.Text("offset"))
		}
		o.at = kgo.NewOffset().At(n)
	}
	return nil
}

func (o *consoleConsumer) options(c *cli.Call) ([]kgo.Opt, error) {
	opts := []kgo.Opt{
		kgo.ClientID(cmp.Or(o.props["client.id"], "console-consumer")), kgo.FetchMaxWait(500 * time.Millisecond), kgo.KeepRetryableFetchErrors(), kgo.MetadataMaxAge(time.Minute),
	}
	opts = append(opts, o.fetching...)
	if o.props["allow.auto.create.topics"] != "false" {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	reset := kgo.NewOffset().AtEnd()
	switch policy := o.props["auto.offset.reset"]; {
	case o.at == kgo.NewOffset().AtStart(), policy == "earliest":
		reset = kgo.NewOffset().AtStart()
	case policy == "none" && o.hasPartition:
		reset = kgo.NoResetOffset()
	case policy == "none" && !o.inGroup():
		return nil, cli.Terse("auto.offset.reset=none needs the committed offsets of a --group")
	case policy == "none":
		reset = kgo.NewOffset().AtCommitted()
	}
	if o.hasPartition {
		return append(opts, kgo.ConsumeResetOffset(reset), kgo.ConsumePartitions(assignment{o.topic: {o.partition: o.at}})), nil
	}
	if o.include {
		var err error
		if o.matches, err = cli.TopicFilter(o.topic); err != nil {
			return nil, err
		}
	} else {
		opts = append(opts, kgo.ConsumeTopics(o.topic))
	}
	if group := o.props["group.id"]; group != "" {
		opts = append(opts, kgo.ConsumerGroup(group), kgo.ConsumeResetOffset(reset), kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()))
		opts = append(opts, cli.MemberRetries(o.props)...)
		if o.props["enable.auto.commit"] == "false" {
			return append(opts, kgo.DisableAutoCommit()), nil
		}
		o.commits = newCommits(group)
		opts = append(opts, o.commits.options()...)
		list := (*kadm.Client).ListEndOffsets
		switch {
		case reset == kgo.NewOffset().AtStart():
			list = (*kadm.Client).ListStartOffsets
		case reset == kgo.NewOffset().AtCommitted():
			return opts, nil
		case o.props["isolation.level"] == "read_committed":
			list = (*kadm.Client).ListCommittedOffsets
		}
		return append(opts, commitStarts(list)...), nil
	}
	return append(opts, kgo.ConsumeResetOffset(reset)), nil
}

// coordinatorPatience covers the creation of __consumer_offsets for a cluster's first group.
const coordinatorPatience = 20 * time.Second

const noCoordinator = "Waiting for the group's coordinator. If __consumer_offsets does not exist yet, " +
	"it needs as many live brokers as offsets.topic.replication.factor."

// consume writes records until there were enough, none came for the timeout, or
// the command is interrupted.
func consume(c *cli.Call, k *kgo.Client, o *consoleConsumer) error {
	out := bufio.NewWriterSize(c.RawOut(), 1<<16)
	count := int64(0)
	var bad error
	topics := newSubscription(k, o)
	warned := map[string]bool{}
	last := time.Now() // when records came
	for bad == nil && (o.most < 0 || count < o.most) && c.Context.Err() == nil {
		poll, cancel := c.Context, context.CancelFunc(func() {})
		if o.timeout >= 0 {
			poll, cancel = context.WithDeadline(c.Context, last.Add(o.timeout))
		}
		fetches := topics.poll(poll)
		cancel()
		if fetches.NumRecords() == 0 && errors.Is(poll.Err(), context.DeadlineExceeded) {
			bad = context.DeadlineExceeded
		}
		fetches.EachError(func(topic string, partition int32, err error) {
			if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
				return
			}
			if !cli.Retriable(err) {
				bad = err
				return
			}
			if errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.CoordinatorLoadInProgress) {
				if !warned[noCoordinator] && time.Since(last) > coordinatorPatience {
					warned[noCoordinator] = true
					fmt.Fprintln(c.Err, noCoordinator)
				}
				return
			}
			name := topic
			if partition >= 0 { // else it is about all
				name = fmt.Sprintf("%s-%d", topic, partition)
			}
			why := cli.ErrorText(err)
			if topic != "" { // else it is about the group
				why = name + ": " + why
			}
			if !warned[why] {
				warned[why] = true
				fmt.Fprintln(c.Err, why)
				c.Hint(err)
			}
		})
		printed, reached, err := o.print(c, out, fetches, o.most-count)
		bad = cmp.Or(err, bad)
		// After a failed write the whole fetch is left to the group: the reader
		// may also have missed the part that the pipe accepted.
		if err := out.Flush(); err != nil {
			fmt.Fprintln(c.Err, "Unable to write to standard out, closing consumer.")
			bad = cli.ErrReported
			if o.commits != nil && !c.Script {
				c.Notef("The last fetch is neither counted nor committed, so the group gets its records again.")
				printed = 0
			}
		} else if o.commits != nil {
			o.commits.mark(k, reached...)
		}
		count += printed
		if printed > 0 {
			last = time.Now()
		}
	}
	var uncommitted error
	if o.commits != nil {
		uncommitted = o.commits.finish(c, k)
	}
	if errors.Is(bad, context.DeadlineExceeded) {
		fmt.Fprintln(c.Err, "Error processing message, terminating consumer process: \nTimeout: no record arrived within --timeout-ms.")
		bad = nil
	}
	if bad != nil && bad != cli.ErrReported {
		fmt.Fprintln(c.Err, "Error processing message, terminating consumer process: "+cli.ErrorText(bad))
		c.Hint(bad)
		bad = c.Fail(cli.ErrReported)
	}
	fmt.Fprintf(c.Err, "Processed a total of %d messages\n", count)
	return cmp.Or(bad, uncommitted)
}

// print writes up to room records, or all if that is negative. It returns how many it wrote, and the
// last record that it has dealt with in each partition.
func (o *consoleConsumer) print(c *cli.Call, out *bufio.Writer, fetches kgo.Fetches, room int64) (count int64, last []*kgo.Record, bad error) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		done := 0
		for _, r := range p.Records {
			if !r.Attrs.IsControl() {
				if count == room || bad != nil {
					break
				}
				if err := o.format.write(out, r); err != nil && !c.Args.Has("skip-message-on-error") {
					bad = err
					break
				}
				count++
			}
			done++
		}
		if done > 0 {
			last = append(last, p.Records[done-1])
		}
	})
	return count, last, bad
}

// anyGroup returns a unique group id.
func anyGroup() string { return "console-consumer-" + strconv.Itoa(rand.IntN(100000)) }

func formatters() []string {
	return slices.Sorted(slices.Values(append(cli.SortedKeys(coordinatorlog.Formatters),
		"org.apache.kafka.tools.consumer.DefaultMessageFormatter", "org.apache.kafka.tools.consumer.LoggingMessageFormatter",
		"org.apache.kafka.tools.consumer.NoOpMessageFormatter", "kafka.tools.DefaultMessageFormatter", "kafka.tools.NoOpMessageFormatter",
		"kafka.tools.LoggingMessageFormatter", "json",
	)))
}
