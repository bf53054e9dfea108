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

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/coordinatorlog"
	"barnabas/internal/tool/cli"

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
		Long: "With --zookeeper it is the consumer of 0.8, which Kafka's script had up to 1.1: a member of a group that ZooKeeper coordinates. " +
			"It then takes --topic, --whitelist or --blacklist, --from-beginning, --max-messages, --consumer.config, --delete-consumer-offsets, " +
			"--skip-message-on-error, --formatter and --property.\n" + formatterHelp + "\n" + serdeHelp,
		Passages: []cli.Passage{serdePassage},
		Actions: []cli.Action{{
			Details: "It starts at the end, runs until it is stopped, and may create the topic. Without --group it keeps no offset. With it, it does not commit into a pipe. " +
				"\"barnabas consume\" starts at the beginning and stops at the end.",
			Operands: "TOPIC", Operand: "topic", EffectOf: consoleConsumerEffect,
			Options: []string{"from-beginning", "group", "max-messages", "timeout-ms", "include", "partition", "offset", "property"},
			Rare: []string{
				"isolation-level", "consumer-property", "formatter", "key-deserializer", "value-deserializer", "formatter-config",
				"skip-message-on-error", "consumer.config", "command-property", "formatter-property", "enable-systest-events",
				"zookeeper", "whitelist", "blacklist", "delete-consumer-offsets", "commit-on-write", "dry-run", "yes",
			},
			Examples: []string{
				"barnabas console-consumer orders --from-beginning -n 2",
				"barnabas console-consumer orders -p 0 --offset 1 -n 1 --property print.key=true",
				"barnabas console-consumer --include 'orders.*' -g audit --from-beginning -n 1 --commit-on-write",
			},
		}},
		IgnoresArguments: true,
		Options: []cli.Option{
			cli.Bootstrap, formatterOption, keyDeserializerOption, valueDeserializerOption, maxMessagesOption, timeoutOption,
			{Name: "command-property", Arg: "name=value", Text: "The newer name of --consumer-property."},
			{Name: "consumer-property", Arg: "name=value", Text: "A client property, which overrides the file. It may be repeated."},
			{Name: "consumer.config", Arg: "file", Text: "Client properties, such as those for TLS and SASL."},
			{Name: "enable-systest-events", Text: noEffect},
			{Name: "formatter-config", Arg: "file", Text: "Formatter properties, which --property overrides."},
			{Name: "formatter-property", Arg: "name=value", Text: "The newer name of --property."},
			{Name: "from-beginning", Text: "Start at the oldest record, except where the group has an offset."},
			{Name: "group", Arg: "name", Group: true, Text: "Join this consumer group, and commit what is printed."},
			{Name: "include", Arg: "pattern", Text: "Read all topics whose names match this Java regular expression, in place of one."},
			{Name: "isolation-level", Arg: "level", Values: consumerChoices["isolation.level"],
				Text: "With read_uncommitted, also print the records of aborted and open transactions. That is the default only under the script's name."},
			{Name: "offset", Arg: "offset", Default: "latest", Values: []string{"earliest", "latest"}, Text: "Where to start in --partition: at a number, earliest or latest."},
			{Name: "partition", Aliases: []string{"p"}, Arg: "number", Text: "Read only this partition, without a group."},
			{Name: "property", Arg: "name=value", Text: "A formatter property, such as print.key=true. It may be repeated."},
			{Name: "skip-message-on-error", Text: "Go on after a record that the formatter fails on."},
			{Name: "topic", Arg: "name", Topic: true, Text: "The topic."},
			{Name: "whitelist", Arg: "pattern", Text: "The older name of --include, which overrides it."},
			{Name: "zookeeper", Arg: "host:port", Text: "Consume as Kafka 0.8 did, in a group that this ZooKeeper coordinates."},
			{Name: "blacklist", Arg: "pattern", Text: "With --zookeeper, read all topics except those that match."},
			{Name: "delete-consumer-offsets", Text: "With --zookeeper, first delete the group and its offsets."},
			commitOnWriteOption,
			cli.DryRun,
			cli.Yes,
		},
		Run: runConsoleConsumer,
	}
}

// The options that console-share-consumer has too.
var (
	formatterOption = cli.Option{
		Name: "formatter", Arg: "class", Default: "org.apache.kafka.tools.consumer.DefaultMessageFormatter", Values: formatters(),
		Text: "How records are printed: json, or as by one of Kafka's formatter classes.",
	}
	keyDeserializerOption   = cli.Option{Name: "key-deserializer", Arg: "class", Text: "Print keys as this one of Kafka's deserializers reads them."}
	valueDeserializerOption = cli.Option{Name: "value-deserializer", Arg: "class", Text: "Print values as this one of Kafka's deserializers reads them."}
	maxMessagesOption       = cli.Option{Name: "max-messages", Aliases: []string{"n"}, Arg: "count", Text: "Exit after this many records."}
	timeoutOption           = cli.Option{Name: "timeout-ms", Arg: "ms", Text: "Exit if no record arrives for this long."}
)

const closedOutput = "The consumer stops, because it cannot write to standard output."

func consoleConsumerEffect(a *cli.Args) cli.Effect {
	if a.Has("delete-consumer-offsets") {
		return cli.Adds // it needs --zookeeper, which names the cluster
	}
	return consumeEffect(a)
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
	if o.commits != nil {
		if err := rejectPipe(c, o.commits.group, consoleAlternatives); err != nil {
			return err
		}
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
		return nil, cli.Usage("Name either a topic, or a pattern with --include.")
	}
	if o.include {
		o.topic = include
	}
	if err := o.readOffset(a); err != nil {
		return nil, err
	}

	var err error
	if o.props, err = readConsumerProperties(c, a.Text("consumer.config"), a.All("consumer-property")); err != nil {
		return nil, err
	}
	if err := applyGroupOption(a, o.props); err != nil {
		return nil, err
	}
	if o.hasPartition && a.Has("group") {
		return nil, a.Exclude("group", "partition")
	}

	applyIsolationLevel(c, o.props)
	own := []string{"group.id", "auto.offset.reset", "enable.auto.commit", "exclude.internal.topics", "allow.auto.create.topics"}
	if o.fetching, err = consumerOptions(c, o.props, append(own, memberProperties...)...); err != nil {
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

// applyIsolationLevel lets the option override the property. Only Kafka's script shows aborted records unasked.
func applyIsolationLevel(c *cli.Call, props map[string]string) {
	switch {
	case c.Args.Has("isolation-level"):
		props["isolation.level"] = c.Args.Text("isolation-level")
	case props["isolation.level"] != "":
	case c.Script:
		props["isolation.level"] = "read_uncommitted"
	default:
		props["isolation.level"] = "read_committed"
	}
}

// consoleAlternatives is console-consumer's advice for rejectPipe.
const consoleAlternatives = "\"barnabas consume\" with --exec COMMAND commits each record once the command has succeeded, and with --dry-run it only looks."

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
		return cli.Usage("--partition needs one topic, and no pattern.")
	}

	if !a.Has("offset") {
		o.at = kgo.NewOffset().AtEnd()
		if a.Has("from-beginning") {
			o.at = kgo.NewOffset().AtStart()
		}
		return nil
	}

	if !ok {
		return cli.Usage("--offset needs --partition.")
	}
	if a.Has("from-beginning") {
		return a.Exclude("from-beginning", "offset")
	}

	switch s := strings.ToLower(a.Text("offset")); s {
	case "earliest":
		o.at = kgo.NewOffset().AtStart()
	case "latest":
		o.at = kgo.NewOffset().AtEnd()
	default:
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < 0 {
			return cli.Usage("--offset takes earliest, latest or a number from 0 on, not %q.", a.Text("offset"))
		}
		o.at = kgo.NewOffset().At(n)
	}
	return nil
}

// options returns the client options for one of three ways to consume: from a single partition, as
// a member of a group, or from whole topics without a group. It also sets o.matches if the topic is
// a pattern, and o.commits if the consumer commits offsets.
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
		member, err := memberOptions(o.props)
		if err != nil {
			return nil, err
		}
		opts = slices.Concat(opts, []kgo.Opt{clientconn.MemberRetries()}, member)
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

const (
	offsetsTopicNeeds = "If __consumer_offsets does not exist yet, it needs as many live brokers as offsets.topic.replication.factor."
	noCoordinator     = "Waiting for the group's coordinator. " + offsetsTopicNeeds
)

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
			fmt.Fprintln(c.Err, closedOutput)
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
		fmt.Fprintln(c.Err, "Timeout: no record arrived within --timeout-ms.")
		bad = nil
	}
	if bad != nil && bad != cli.ErrReported {
		fmt.Fprintln(c.Err, "The consumer stops after an error: "+cli.ErrorText(bad))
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
