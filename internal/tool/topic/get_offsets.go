package topic

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// GetOffsetsCommand is kafka-get-offsets (org.apache.kafka.tools.GetOffsetShell).
func GetOffsetsCommand() *cli.Command {
	return &cli.Command{
		Name: "get-offsets", Script: "kafka-get-offsets", Short: "Show the offsets of topics' partitions",
		Actions: []cli.Action{{
			Details:  "Each line is TOPIC:PARTITION:OFFSET. Without a topic, it shows all that you may describe.",
			Operands: "[TOPIC]", Operand: "topic", Effect: cli.Reads,
			Options: []string{"time", "partitions", "topic-partitions", "exclude-internal-topics"},
			Rare:    []string{"topic", "broker-list"},
			Examples: []string{
				"barnabas get-offsets orders",
				"barnabas get-offsets orders -p 0,1 --time earliest",
				"barnabas get-offsets --topic-partitions orders:0-2 --time 90m",
			},
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "broker-list", Arg: "host:port", Text: "The old name of --bootstrap-server, which takes precedence."},
			{Name: "topic", Arg: "topic", Topic: true, Text: "Show only the topics that this regular expression matches."},
			{Name: "partitions", Aliases: []string{"p"}, Arg: "list", Text: "Show only these partitions of each topic, as in 0,2."},
			{Name: "topic-partitions", Arg: "list",
				Text: "Select topics and partitions together, as in a,b:1,c:0-3,d:5-. A topic is a regular expression, and a range excludes its end."},
			{Name: "exclude-internal-topics", Text: "Leave out the brokers' own topics, such as __consumer_offsets."},
			{Name: "time", Timestamp: true, Arg: "position", Default: "latest",
				Values: []string{"latest", "earliest", "max-timestamp", "earliest-local", "latest-tiered"},
				Text: "Which offset to show: latest, earliest, max-timestamp, earliest-local or latest-tiered (or -1 to -5, in that order), " +
					"or the first from a timestamp in milliseconds. A partition without such an offset gets no line."},
		},
		IgnoresArguments: true,
		Run:              runGetOffsets,
	}
}

type partitionFilter func(topic string, partition int32) (bool, error)

// runGetOffsets prints the offset at --time of each partition that the options select, and fails if
// they select none. --broker-list is used only if --bootstrap-server is absent.
func runGetOffsets(c *cli.Call) error {
	a := c.Args
	if !a.Has("bootstrap-server") {
		if !a.Has("broker-list") {
			return a.Require("bootstrap-server")
		}
		a.Set("bootstrap-server", a.All("broker-list")...)
	}
	if !clientconn.ValidServers(a.Text("bootstrap-server")) {
		return cli.Terse("Each address needs a host and a port, as in %s.", cli.DefaultServer)
	}

	c.WarnOfRepeats("topic")
	at, err := offsetTime(a.Text("time"))
	if err != nil {
		return err
	}
	filter, err := offsetFilter(c)
	if err != nil {
		return err
	}

	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		all, err := admin.ListTopicsWithInternal(c.Context)
		if err != nil {
			return err
		}

		var set kadm.TopicsSet
		for _, t := range all {
			if a.Has("exclude-internal-topics") && topicname.IsInternal(t.Topic) {
				continue
			}
			for _, p := range t.Partitions {
				if ok, err := filter(t.Topic, p.Partition); err != nil {
					return err
				} else if ok {
					set.Add(t.Topic, p.Partition)
				}
			}
		}

		c.WarnOfMissingTopics(all)
		if len(set) == 0 {
			return cli.Terse("No partition matches. Check the topics and partitions that you named.")
		}
		return printOffsets(c, k, all, set, at)
	})
}

func offsetTime(s string) (int64, error) {
	switch s {
	case "earliest":
		return topics.Earliest, nil
	case "latest":
		return topics.Latest, nil
	case "max-timestamp":
		return topics.MaxTimestamp, nil
	case "earliest-local":
		return topics.EarliestLocal, nil
	case "latest-tiered":
		return topics.LatestTiered, nil
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, cli.Terse("--time takes latest, earliest, max-timestamp, earliest-local, latest-tiered or a timestamp, not %q.", s)
	}
	return n, nil
}

func offsetFilter(c *cli.Call) (partitionFilter, error) {
	a := c.Args
	if a.Has("topic-partitions") {
		if err := a.Exclude("topic-partitions", "topic", "partitions"); err != nil {
			return nil, err
		}
		return patternFilter(a.Text("topic-partitions"))
	}

	allows := func(string, bool) (bool, error) { return true, nil }
	if a.Has("topic") {
		var err error
		if allows, err = cli.TopicFilter(c.TopicPattern()); err != nil {
			return nil, err
		}
	}

	var ids []int32
	if s := a.Text("partitions"); s != "" {
		for part := range strings.SplitSeq(s, ",") {
			if part == "" {
				continue
			}
			id, err := cli.Atoi(part)
			if err != nil {
				return nil, cli.Terse("--partitions takes numbers, as in 0,2, not %q.", s)
			}
			ids = append(ids, id)
		}
	}

	return func(topic string, partition int32) (bool, error) {
		ok, err := allows(topic, false)
		return ok && (len(ids) == 0 || slices.Contains(ids, partition)), err
	}, nil
}

var offsetPattern = regexp.MustCompile(`^([^:,]*)(?::(?:([0-9]*)|(?:([0-9]*)-([0-9]*))))?$`)

// patternFilter reads --topic-partitions.
func patternFilter(patterns string) (partitionFilter, error) {
	var any []partitionFilter
	for rule := range strings.SplitSeq(patterns, ",") {
		m := offsetPattern.FindStringSubmatch(rule)
		if m == nil {
			return nil, cli.Terse("--topic-partitions takes entries such as orders, orders:1 or orders:0-3, not %q.", rule)
		}
		allows, err := cli.TopicFilter(cmp.Or(m[1], ".*"))
		if err != nil {
			return nil, err
		}

		number := func(s string, otherwise int64) int64 {
			if n, err := strconv.ParseInt(s, 10, 32); err == nil {
				return n
			}
			return otherwise
		}
		first, end := int64(0), int64(1)<<31
		switch {
		case m[2] != "":
			first = number(m[2], 0)
			end = first + 1
		case m[3] != "" || m[4] != "":
			first, end = number(m[3], 0), number(m[4], 1<<31)
		}

		any = append(any, func(topic string, p int32) (bool, error) {
			ok, err := allows(topic, false)
			return ok && int64(p) >= first && int64(p) < end, err
		})
	}

	return func(topic string, p int32) (bool, error) {
		for _, f := range any {
			if ok, err := f(topic, p); ok || err != nil {
				return ok, err
			}
		}
		return false, nil
	}, nil
}

type listedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	name      string
	err       error
}

// printOffsets prints its lines in the order of "topic-partition" as text, as Kafka's do.
func printOffsets(c *cli.Call, k *kgo.Client, all kadm.TopicDetails, set kadm.TopicsSet, at int64) error {
	var found []listedOffset
	var asked kadm.TopicsSet
	set.Each(func(topic string, p int32) {
		// One offline partition would fail the whole lookup.
		if all[topic].Partitions[p].Leader < 0 && !c.Script {
			found = append(found, listedOffset{name: fmt.Sprintf("%s-%d", topic, p), err: kerr.LeaderNotAvailable})
		} else {
			asked.Add(topic, p)
		}
	})

	listed, err := topics.Offsets(c.Context, k, asked, at)
	if err != nil {
		return err
	}
	listed.Each(func(o kadm.ListedOffset) {
		found = append(found, listedOffset{o.Topic, o.Partition, o.Offset, fmt.Sprintf("%s-%d", o.Topic, o.Partition), o.Err})
	})
	slices.SortFunc(found, func(a, b listedOffset) int { return strings.Compare(a.name, b.name) })

	shown := []listedOffset{}
	skipped := map[string]string{}
	var total int64
	for _, o := range found {
		switch {
		case o.err != nil:
			skipped[o.name] = cli.ErrorText(o.err)
			if c.Script && !c.JSON {
				fmt.Fprintf(c.Out, "Skip getting offsets for topic-partition %s due to: %s\n", o.name, skipped[o.name])
			} else {
				fmt.Fprintf(c.Err, "The offset of %s is unknown: %s\n", o.name, skipped[o.name])
			}
		case o.Offset >= 0:
			shown = append(shown, o)
			total += o.Offset
			if !c.JSON {
				fmt.Fprintf(c.Out, "%s:%d:%d\n", o.Topic, o.Partition, o.Offset)
			}
		}
	}

	switch {
	case c.JSON && len(skipped) > 0:
		err = c.PrintJSON(map[string]any{"offsets": shown, "total": -1, "skipped": skipped})
	case c.JSON:
		err = c.PrintJSON(map[string]any{"offsets": shown, "total": total})
	}
	if err != nil || len(skipped) == 0 {
		return err
	}
	return c.Fail(cli.Errorf("The offsets of %s are unknown.", cli.Counted(len(skipped), "partition")))
}
