package group

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
)

// OffsetCheckerCommand is kafka.tools.ConsumerOffsetChecker of 0.8.2.
func OffsetCheckerCommand() *cli.Command {
	return &cli.Command{
		Name: "consumer-offset-checker", Script: "kafka-consumer-offset-checker", Short: "Show offsets, lag and owners of a group that ZooKeeper coordinates",
		Actions: []cli.Action{{
			Details:  "It is for the consumers of Kafka 0.8. For every other group, use \"barnabas groups describe\".",
			Operands: "GROUP", Operand: "group", Effect: cli.Reads, NoDefaultCluster: true,
			Options:  []string{"zookeeper", "topic", "totals", "broker-info"},
			Rare:     []string{"retry.backoff.ms", "socket.timeout.ms"},
			Examples: []string{"barnabas consumer-offset-checker legacy --zookeeper localhost:2181 --topic orders --totals"},
		}},
		Options: []cli.Option{
			{Name: "broker-info", Text: "Add the id and the address of each broker."},
			{Name: "group", Arg: "name", Required: true, Text: "The group."},
			{Name: "retry.backoff.ms", Arg: "ms", Default: "3000", Text: "It has no effect, and is accepted for Kafka's script."},
			{Name: "socket.timeout.ms", Arg: "ms", Default: "6000", Text: "It has no effect, and is accepted for Kafka's script."},
			{Name: "topic", Arg: "names", Text: "Show these topics, as in orders,refunds, and not those in which the group has had partitions."},
			totalsOption,
			{Name: "zookeeper", Arg: "host:port", Default: "localhost:2181", Text: "The address of ZooKeeper, with its chroot if it has one."},
		},
		IgnoresArguments: true,
		Run:              runOffsetChecker,
	}
}

// checkedOffset is one line of the table.
type checkedOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    *int64 `json:"offset"`
	LogSize   *int64 `json:"logSize"`
	Lag       *int64 `json:"lag"`
	Owner     string `json:"owner,omitempty"`
}

func runOffsetChecker(c *cli.Call) error {
	if err := c.Args.Require("group"); err != nil {
		return err
	}

	zk, err := cli.NewZooKeeper(c.Args.Text("zookeeper"))
	if err != nil {
		return err
	}
	defer zk.Close()
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	if err := zk.Start(ctx); err != nil {
		return err
	}

	report, brokers, err := checkOffsets(ctx, c, zk)
	isAbsent := errors.Is(err, jute.ErrNoNode)
	switch {
	case err == nil:
	case c.JSON, !c.Script && !isAbsent:
		return err
	case c.Script:
		fmt.Fprintf(c.Out, "Exiting due to: %s.\n", err)
		return nil // as 0.8 does
	default:
		c.Notef("%v", err)
		return nil
	}

	lines := []checkedOffset{}
	for _, r := range report.Rows {
		lines = append(lines, checkedOffset{report.Group, r.Topic, r.Partition, r.Current, r.End, r.Lag, r.Consumer})
	}
	totals := report.Totals()

	if c.JSON {
		document := map[string]any{"offsets": lines, "lagByTopic": totals.ByTopic, "totalLag": totals.All}
		if report.TotalBacklog != nil {
			document["uncommittedBacklog"] = report.UncommittedBacklog
			document["totalBacklog"] = report.TotalBacklog
		}
		return c.PrintJSON(document)
	}

	fmt.Fprintf(c.Out, "%-15s %-30s %-3s %-15s %-15s %-15s %s\n", "Group", "Topic", "Pid", "Offset", "logSize", "Lag", "Owner")
	number := func(n *int64) string {
		if n == nil {
			return "unknown"
		}
		return strconv.FormatInt(*n, 10)
	}
	for _, l := range lines {
		owner := l.Owner
		if owner == "" {
			owner = "none"
		}
		fmt.Fprintf(c.Out, "%-15s %-30s %-3d %-15s %-15s %-15s %s\n", l.Group, l.Topic, l.Partition, number(l.Offset), number(l.LogSize), number(l.Lag), owner)
	}

	if c.Args.Has("broker-info") {
		fmt.Fprintln(c.Out, "BROKER INFO")
		for _, b := range brokers {
			fmt.Fprintln(c.Out, b)
		}
	}
	if c.Args.Has("totals") {
		printTotals(c, c.Args.Text("group"), totals)
	}
	noteBacklog(c, *report)
	return nil
}

// topicsOf are the topics that --topic names, or of which the group owns some.
func topicsOf(ctx context.Context, c *cli.Call, zk *zookeeper.Client, group string) ([]string, error) {
	if s := c.Args.Text("topic"); s != "" {
		return strings.Split(s, ","), nil
	}
	path := znode.ConsumerGroupPath(group) + "/owners"
	topics, _, err := zk.Children(ctx, path)
	if errors.Is(err, jute.ErrNoNode) && !c.Script {
		known, _, _ := zk.Children(ctx, znode.Consumers) // a suggestion is optional
		return nil, cli.Wrapf(err, "Group '%s' does not exist in ZooKeeper, or has never owned a partition.%s", group, cli.DidYouMean(group, known))
	}
	if errors.Is(err, jute.ErrNoNode) {
		return nil, cli.Errorf("org.apache.zookeeper.KeeperException$NoNodeException: KeeperErrorCode = NoNode for %s", path)
	}
	slices.Sort(topics)
	return topics, err
}

// checkOffsets returns the group's offset and lag in each partition of its topics, and a line of
// text for each broker. It finds the brokers in ZooKeeper. An offset committed to Kafka overrides
// the one in ZooKeeper. If no broker is registered, the report has only ZooKeeper's offsets and no
// lag.
func checkOffsets(ctx context.Context, c *cli.Call, zk *zookeeper.Client) (report *groups.Report, brokers []string, err error) {
	group := c.Args.Text("group")
	topics, err := topicsOf(ctx, c, zk, group)
	if err != nil {
		return nil, nil, err
	}
	servers, brokers, err := registeredBrokers(ctx, zk)
	if err != nil {
		return nil, nil, err
	}
	report = &groups.Report{Group: group}
	var admin cluster
	var ends kadm.ListedOffsets
	var committed kadm.OffsetResponses
	if len(servers) > 0 && len(topics) > 0 {
		k, err := c.Connect(strings.Join(servers, ","), nil)
		if err != nil {
			return nil, nil, err
		}
		defer k.Close()
		admin = cluster{Client: kadm.NewClient(k), kafka: k}
		if ends, err = admin.ListEndOffsets(ctx, topics...); err != nil && !cli.PartialFailure(err) {
			return nil, nil, err
		}
		if committed, err = groups.OffsetsInKafka(ctx, admin.kafka, group); err != nil {
			return nil, nil, err
		}
	}
	for _, topic := range topics {
		data, _, err := zk.Get(ctx, znode.TopicPath(topic))
		if errors.Is(err, jute.ErrNoNode) {
			c.Warnf("topic %q does not exist.", topic)
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		t, err := znode.DecodeTopic(data)
		if err != nil {
			return nil, nil, err
		}

		partitions := slices.Sorted(maps.Keys(t.Partitions))
		var asked kadm.TopicsSet
		asked.Add(topic, partitions...)
		positions, err := groups.ZooKeeperGroup{Client: zk, Name: group}.Positions(ctx, asked)
		if err != nil {
			return nil, nil, err
		}

		for _, p := range partitions {
			tp := wire.TopicPartition{Topic: topic, Partition: p}
			var end *int64
			if o, ok := ends.Lookup(topic, p); ok && o.Err == nil {
				end = &o.Offset
			}
			report.Rows = append(report.Rows, positions[tp].Row(tp, committed, end))
		}
	}
	if admin.kafka != nil {
		groups.ExcludeDeleted(ctx, admin.kafka, report)
		keepKafkaLag(c, report)
		addBacklog(c, admin, report)
	}
	return report, brokers, nil
}

func registeredBrokers(ctx context.Context, zk *zookeeper.Client) (servers, info []string, err error) {
	ids, _, err := zk.Children(ctx, znode.BrokerIDs)
	if err != nil {
		return nil, nil, err
	}
	slices.Sort(ids)
	for _, id := range ids {
		data, _, err := zk.Get(ctx, znode.BrokerIDs+"/"+id)
		if err != nil {
			continue
		}
		if b, err := znode.DecodeBroker(data); err == nil && b.Port > 0 {
			servers = append(servers, net.JoinHostPort(b.Host, cli.Itoa(b.Port)))
			info = append(info, fmt.Sprintf("%s -> %s:%d", id, b.Host, b.Port))
		}
	}
	return servers, info, nil
}
