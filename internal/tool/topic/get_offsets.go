package topic

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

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
		Purpose: "This tool prints the offsets of topic partitions.",
		Example: []string{"barnabas get-offsets --bootstrap-server localhost:9092 --topic orders --time earliest"},
		Before:  "Error occurred: ",
		Options: []cli.Option{
			{Name: "bootstrap-server", Arg: "String: HOST1:PORT1,...,HOST3:PORT3", Required: true, Text: "The server(s) to connect to in the form HOST1:PORT1,HOST2:PORT2."},
			{Name: "broker-list", Arg: "String: HOST1:PORT1,...,HOST3:PORT3", Text: "DEPRECATED, use --bootstrap-server instead; ignored if --bootstrap-server is specified. The server(s) to connect to in the form HOST1:PORT1,HOST2:PORT2."},
			cli.CommandConfig,
			{Name: "exclude-internal-topics", Text: "By default, internal topics are included. If specified, internal topics are excluded."},
			{Name: "partitions", Arg: "String: partition ids", Text: "Comma separated list of partition ids to get the offsets for. If not present, all partitions of the authorized topics are queried. Cannot be used if --topic-partitions is present."},
			{Name: "time", Timestamp: true, Arg: "String: <timestamp> / -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered", Default: "latest", Text: "timestamp of the offsets before that. [Note: No offset is returned, if the timestamp greater than recently committed record timestamp is given.]", Values: []string{"latest", "earliest", "max-timestamp", "earliest-local", "latest-tiered"}},
			{Name: "topic", Arg: "String: topic", Topic: true, Text: "The topic to get the offsets for. It also accepts a regular expression. If not present, all authorized topics are queried. Cannot be used if --topic-partitions is present."},
			{Name: "topic-partitions", Arg: "String: topic1:1,topic2:0-3,topic3,topic4:5-,topic5:-3", Text: "Comma separated list of topic-partition patterns to get the offsets for, with the format of '([^:,]*)(?::(?:([0-9]*)|(?:([0-9]*)-([0-9]*))))?'. The first group is an optional regex for the topic name, if omitted, it matches any topic name. The section after ':' describes a 'partition' pattern, which can be: a number, a range in the format of 'NUMBER-NUMBER' (lower inclusive, upper exclusive), an inclusive lower bound in the format of 'NUMBER-', an exclusive upper bound in the format of '-NUMBER' or may be omitted to accept all partitions."},
		},
		Run: runGetOffsets,
	}
}

type partitionFilter func(topic string, partition int32) (bool, error)

func runGetOffsets(c *cli.Call) error {
	a := c.Args
	if !a.Has("bootstrap-server") {
		if !a.Has("broker-list") {
			return cli.Terse("Missing required option(s) [bootstrap-server]")
		}
		a.Set("bootstrap-server", a.All("broker-list")...)
	}
	if !cli.ValidServers(a.Text("bootstrap-server")) {
		return cli.Terse("Please provide valid host:port like host1:9091,host2:9092\n ")
	}
	c.WarnOfRepeats("topic")
	at, err := offsetTime(a.Text("time"))
	if err != nil {
		return err
	}
	filter, err := offsetFilter(a)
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
			return cli.Terse("Could not match any topic-partitions with the specified filters")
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
		return 0, cli.Terse("Malformed time argument %s. Please use -1 or latest / -2 or earliest / -3 or max-timestamp / -4 or earliest-local / -5 or latest-tiered, or a specified long format timestamp", s)
	}
	return n, nil
}

func offsetFilter(a *cli.Args) (partitionFilter, error) {
	if a.Has("topic-partitions") {
		if a.Has("topic") || a.Has("partitions") {
			return nil, cli.Terse("--topic-partitions cannot be used with --topic or --partitions")
		}
		return patternFilter(a.Text("topic-partitions"))
	}
	allows := func(string, bool) (bool, error) { return true, nil }
	if a.Has("topic") {
		var err error
		if allows, err = cli.TopicFilter(a.TopicPattern()); err != nil {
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
				return nil, cli.Terse("--partitions expects a comma separated list of numeric partition ids, but received: %s", s)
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
			return nil, cli.Terse("Invalid rule specification: %s", rule)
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
			to := c.Out
			if c.JSON || !c.Script {
				to = c.Err
			}
			skipped[o.name] = cli.ErrorText(o.err)
			fmt.Fprintf(to, "Skip getting offsets for topic-partition %s due to: %s\n", o.name, cli.ErrorText(o.err))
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
