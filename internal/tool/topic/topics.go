package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"
	"barnabas/internal/tool/rebalance"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TopicsCommand is kafka-topics (org.apache.kafka.tools.TopicCommand).
func TopicsCommand() *cli.Command {
	return &cli.Command{
		Name: "topics", Script: "kafka-topics", Short: "Create, list, describe, grow, empty and delete topics",
		Purpose: "This tool helps to create, delete, describe, or change a topic.",
		Long: "In \"barnabas topics delete orders.v1\", a legal topic name after the action means exactly that topic, also in a comma-separated list. Anything else is a regular expression, as is the value of --topic.\n\n" +
			"--empty deletes the records of a topic and keeps the topic, its configuration and its offsets: new records continue at the log end offset. --alter --replication-factor adds or removes replicas, of internal topics too, and waits until that is done; barnabas rebalance --cancel stops it.",
		Example: []string{
			"barnabas topics --bootstrap-server localhost:9092 --create --topic orders --partitions 3",
			"barnabas topics --bootstrap-server localhost:9092 --describe --topic orders",
			"barnabas topics --bootstrap-server localhost:9092 --empty --topic orders",
			"barnabas topics --bootstrap-server localhost:9092 --alter --topic orders --replication-factor 3",
		},
		Options: []cli.Option{
			{Name: "alter", Text: "Alter the number of partitions and replica assignment. Update the configuration of an existing topic via --alter is no longer supported here (the kafka-configs CLI supports altering topic configs with a --bootstrap-server option)."},
			{Name: "at-min-isr-partitions", Text: "if set when describing topics, only show partitions whose isr count is equal to the configured minimum."},
			cli.Bootstrap, cli.CommandConfig,
			{Name: "config", Property: true, Arg: "String: name=value", Text: "A topic configuration override for the topic being created. The following is a list of valid configurations:\n" + configs.TopicKeys() + "\nIt is supported only in combination with --create."},
			{Name: "create", Text: "Create a new topic."},
			{Name: "delete", Text: "Delete a topic"},
			{Name: "delete-config", Property: true, Arg: "String: name", Text: "A topic configuration override to be removed for an existing topic. Not supported with the --bootstrap-server option."},
			{Name: "describe", Text: "List details for the given topics."},
			{Name: "empty", Ours: true, Text: "Delete all records of the given topics."},
			{Name: "exclude-internal", Text: "exclude internal topics when running list or describe command. The internal topics will be listed by default"},
			{Name: "if-exists", Text: "if set when altering or deleting or describing topics, the action will only execute if the topic exists."},
			{Name: "if-not-exists", Text: "if set when creating topics, the action will only execute if the topic does not already exist."},
			{Name: "list", Text: "List all available topics."},
			{Name: "partition-size-limit-per-response", Arg: "Integer: maximum number of partitions in one response.", Text: "the maximum partition size to be included in one DescribeTopicPartitions response."},
			{Name: "partitions", Arg: "Integer: # of partitions", Text: "The number of partitions for the topic being created or altered (WARNING: If partitions are increased for a topic that has a key, the partition logic or ordering of the messages will be affected). If not supplied for create, defaults to the cluster default."},
			{Name: "replica-assignment", Arg: "String: broker_id_for_part1_replica1 : broker_id_for_part1_replica2 , broker_id_for_part2_replica1 : broker_id_for_part2_replica2 , ...", Text: "A list of manual partition-to-broker assignments for the topic being created or altered."},
			{Name: "replication-factor", Arg: "Integer: replication factor", Text: "The replication factor for each partition in the topic being created. If not supplied, defaults to the cluster default. With --alter, the new replication factor."},
			{Name: "topic", Arg: "String: topic", Topic: true, Text: "The topic to create, alter, describe or delete. It also accepts a regular expression, except for --create option. Put topic name in double quotes and use the '\\' prefix to escape regular expression symbols; e.g. \"test\\.topic\"."},
			{Name: "topic-id", Arg: "String: topic-id", Text: "The topic-id to describe."},
			{Name: "topics-with-overrides", Text: "if set when describing topics, only show topics that have overridden configs"},
			{Name: "unavailable-partitions", Text: "if set when describing topics, only show partitions whose leader is not available"},
			{Name: "zookeeper", Arg: "String: hosts", Text: "DEPRECATED, The connection string for the zookeeper connection in the form host:port. Multiple hosts can be given to allow fail-over. (In Kafka's script up to 2.8.)"},
			{Name: "under-min-isr-partitions", Text: "if set when describing topics, only show partitions whose isr count is less than the configured minimum."},
			{Name: "under-replicated-partitions", Text: "if set when describing topics, only show under replicated partitions"},
			rebalance.ThrottleOption, cli.Yes, cli.DryRun,
		},
		Run: runTopics,
	}
}

var topicActions = []string{"alter", "create", "describe", "list", "delete", "empty"}

func without(list []string, names ...string) (rest []string) {
	for _, l := range list {
		keep := true
		for _, n := range names {
			keep = keep && l != n
		}
		if keep {
			rest = append(rest, l)
		}
	}
	return rest
}

// checkTopics is TopicCommandOptions.checkArgs.
func checkTopics(a *cli.Args) error {
	if a.Count(topicActions...) != 1 {
		return cli.Usage("Command must include exactly one action: --list, --describe, --create, --alter or --delete")
	}
	if a.Has("zookeeper") {
		if err := checkTopicsOld(a); err != nil {
			return err
		}
	} else if !a.Has("bootstrap-server") {
		return cli.Terse("--bootstrap-server must be specified")
	}
	if a.Has("describe") && a.Has("if-exists") && !a.Has("topic") && !a.Has("topic-id") {
		return cli.Usage("--topic or --topic-id is required to describe a topic")
	}
	if !a.Has("list") && !a.Has("describe") {
		if err := a.Require("topic"); err != nil {
			return err
		}
	}
	if a.Has("alter") && !a.Has("zookeeper") {
		if a.Has("config") {
			return cli.Usage("Option combination \"[[bootstrap-server], [config]]\" can't be used with option \"[alter]\" (the kafka-configs CLI supports altering topic configs with a --bootstrap-server option)")
		}
		if err := a.Require("partitions"); err != nil && !a.Has("replication-factor") {
			return err
		}
	}
	factorActions := []string{"create"}
	if a.Has("alter") && a.Count("zookeeper", "partitions", "replica-assignment") == 0 {
		factorActions = append(factorActions, "alter")
	} else if a.Has("throttle") {
		return cli.Usage("--throttle applies only to --alter --replication-factor")
	}
	reports := []string{"under-replicated-partitions", "under-min-isr-partitions", "at-min-isr-partitions", "unavailable-partitions"}
	for _, rule := range []struct {
		name string
		not  []string
	}{
		{"config", without(topicActions, "alter", "create")},
		{"delete-config", append(without(topicActions, "alter"), "bootstrap-server")},
		{"partitions", without(topicActions, "alter", "create")},
		{"replication-factor", without(topicActions, factorActions...)},
		{"replica-assignment", without(topicActions, "create", "alter")},
		{"under-replicated-partitions", append(without(topicActions, "describe"), "topics-with-overrides")},
		{"under-min-isr-partitions", append(without(topicActions, "describe"), "topics-with-overrides")},
		{"at-min-isr-partitions", append(without(topicActions, "describe"), "topics-with-overrides")},
		{"unavailable-partitions", append(without(topicActions, "describe"), "topics-with-overrides")},
		{"topics-with-overrides", append(without(topicActions, "describe"), reports...)},
		{"if-exists", without(topicActions, "alter", "delete", "describe", "empty")},
		{"if-not-exists", without(topicActions, "create")},
		{"exclude-internal", without(topicActions, "list", "describe")},
	} {
		if err := a.Exclude(rule.name, rule.not...); err != nil {
			return err
		}
	}
	if a.Has("create") {
		return a.Exclude("replica-assignment", "partitions", "replication-factor")
	}
	return nil
}

func runTopics(c *cli.Call) error {
	if !c.Script && c.Args.Count(topicActions...) != 1 {
		return cli.Usage("Command must include exactly one action: %s.", strings.Join(topicActions, ", "))
	}
	c.WarnOfRepeats("topic")
	if err := checkTopics(c.Args); err != nil {
		return err
	}
	// An empty pattern matches every topic, and an unset shell variable produces one.
	if !c.Script && c.Args.Count("alter", "delete", "empty") > 0 && c.Args.Text("topic") == "" {
		return cli.Usage("The name of the topic is empty.")
	}
	if c.Args.Has("zookeeper") {
		return topicsDone(c, zkadmin.WithSession(c, func(ctx context.Context, zk *zookeeper.Client) error { return topicsOld(ctx, c, zk) }))
	}
	return topicsDone(c, c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		switch {
		case c.Args.Has("create"):
			return createTopic(c, k)
		case c.Args.Has("list"):
			return listTopics(c, admin)
		case c.Args.Has("describe"):
			return describeTopics(c, admin, k)
		case c.Args.Has("alter") && c.Args.Has("replication-factor"):
			return changeReplicationFactor(c, k)
		case c.Args.Has("alter"):
			return growTopics(c, admin, k)
		case c.Args.Has("empty"):
			return emptyTopics(c, admin, k)
		}
		return deleteTopics(c, admin, k)
	}))
}

// topicsDone reports an error, which Kafka's script writes to standard output too.
func topicsDone(c *cli.Call, err error) error {
	if err == nil || err == cli.ErrReported || c.JSON {
		return err
	}
	if c.Script {
		fmt.Fprintln(c.Out, "Error while executing topic command : "+cli.ErrorText(err))
	}
	fmt.Fprintln(c.Err, cli.ErrorText(err))
	c.Hint(err)
	return cli.ErrReported
}

func createTopic(c *cli.Call, k *kgo.Client) error {
	name := c.Args.Text("topic")
	partitions, hasPartitions, err := c.Args.Integer("partitions", 32)
	if err != nil {
		return err
	}
	replicas, hasReplicas, err := c.Args.Integer("replication-factor", 32)
	if err != nil {
		return err
	}
	overrides, err := topicConfigs(c)
	if err != nil {
		return err
	}
	spec := topics.Spec{Name: name, Partitions: topics.Default, Replicas: topics.Default, Configs: map[string]*string{}}
	for key, value := range overrides {
		spec.Configs[key] = &value
	}
	if cli.Collides(name) && !c.JSON {
		fmt.Fprintln(c.Out, "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To avoid issues it is best to use either, but not both.")
	}
	switch {
	case hasReplicas && (replicas < 1 || replicas > 32767):
		return cli.Errorf("The replication factor must be between 1 and 32767 inclusive")
	case hasPartitions && partitions < 1:
		return cli.Errorf("The partitions must be greater than 0")
	}
	if hasPartitions {
		spec.Partitions = int32(partitions)
	}
	if hasReplicas {
		spec.Replicas = int16(replicas)
	}
	if c.Args.Has("replica-assignment") {
		spec.Assignment, err = parseAssignment(c.Args.Text("replica-assignment"))
		if err != nil {
			return err
		}
	}

	err = topics.Create(c.Context, k, spec, c.DryRun())
	if err == nil && len(spec.Assignment) > 0 {
		rebalance.WarnOfAutomaticMode(c, k)
	}
	if errors.Is(err, kerr.RequestTimedOut) {
		if down := c.DownBrokers(k, slices.Concat(spec.Assignment...)...); len(down) > 0 {
			return cli.Wrapf(err, "The request timed out. Brokers %v are down or do not exist, and a partition appears only once one of its brokers runs.", down)
		}
	}
	switch {
	case errors.Is(err, kerr.TopicAlreadyExists) && c.Args.Has("if-not-exists"):
		return nothingToDo(c)
	case err != nil:
		return err
	case c.DryRun():
		c.Would("create topic %s", name)
		return c.EndDryRun(nil)
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"created": name})
	}
	fmt.Fprintf(c.Out, "Created topic %s.\n", name)
	return nil
}

// nothingToDo ends a command that --if-exists or --if-not-exists has left without work.
func nothingToDo(c *cli.Call) error {
	if c.DryRun() {
		return c.EndDryRun(nil)
	}
	return nil
}

// topicConfigs reads and checks --config as the tool does before it asks.
func topicConfigs(c *cli.Call) (map[string]string, error) {
	values := map[string]string{}
	for _, kv := range c.Args.All("config") {
		name, value, ok := strings.Cut(kv, "=")
		if !ok {
			return nil, cli.Terse("requirement failed: Invalid topic config: all configs to be added must be in the format \"key=val\".")
		}
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		values[name] = value
	}
	broker, err := config.NewBroker(nil)
	if err != nil {
		return nil, err
	}
	// Only a broker knows whether it has tiered storage.
	checked := maps.Clone(values)
	maps.DeleteFunc(checked, func(name, _ string) bool { return strings.HasPrefix(name, "remote.") })
	if err := broker.ValidateTopic(checked); err != nil {
		configs.SuggestTopicKeys(c, values)
		return nil, err
	}
	return values, configs.Caution(c, topics.SuspectUnits(values))
}

// parseAssignment reads "1:2,2:1": the brokers of each partition.
func parseAssignment(s string) (lists [][]int32, err error) {
	for part := range strings.SplitSeq(s, ",") {
		var list []int32
		for id := range strings.SplitSeq(part, ":") {
			n, err := cli.Atoi(strings.TrimSpace(id))
			if err != nil {
				return nil, cli.Errorf("For input string: \"%s\"", id)
			}
			for _, other := range list {
				if other == n {
					return nil, cli.Errorf("Partition replica lists may not contain duplicate entries: %d", n)
				}
			}
			list = append(list, n)
		}
		if len(lists) > 0 && len(list) != len(lists[0]) {
			return nil, cli.Errorf("Partition %d has different replication factor: %v", len(lists), list)
		}
		lists = append(lists, list)
	}
	return lists, nil
}

// topicsNamed returns the topics that --topic picks; if none does, that is an
// error unless --if-exists.
func topicsNamed(c *cli.Call, admin *kadm.Client) ([]string, kadm.TopicDetails, error) {
	all, err := admin.ListTopicsWithInternal(c.Context)
	if err != nil {
		return nil, nil, err
	}
	names, err := c.SelectedTopics(all)
	if err != nil {
		return nil, nil, err
	}
	if len(names) == 0 && c.Args.Text("topic") != "" && !c.Args.Has("if-exists") {
		name := c.Args.Text("topic")
		if c.Script {
			return nil, nil, cli.Wrapf(kerr.UnknownTopicOrPartition, "Topic 'Optional[%s]' does not exist as expected", name)
		}
		return nil, nil, cli.Wrapf(kerr.UnknownTopicOrPartition, "Topic '%s' does not exist as expected.%s", name, cli.DidYouMean(name, all.Names()))
	}
	if !c.Args.Has("if-exists") {
		c.WarnOfMissingTopics(all)
	}
	return names, all, nil
}

func listTopics(c *cli.Call, admin *kadm.Client) error {
	all, err := admin.ListTopicsWithInternal(c.Context)
	if err != nil {
		return err
	}
	names, err := c.SelectedTopics(all)
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"topics": append([]string{}, names...)})
	}
	fmt.Fprintln(c.Out, strings.Join(names, "\n")) // an empty line for none, as Kafka's
	return nil
}

func deleteTopics(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	names, _, err := topicsNamed(c, admin)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return nothingToDo(c)
	}
	for _, name := range names {
		if topicname.IsInternal(name) {
			c.Warnf("%s is an internal topic, with the state of all groups or transactions.", name)
		}
	}
	if err := c.Confirm(fmt.Sprintf("This deletes %s and all records.", cli.Named("topic", names))); err != nil {
		return err
	}
	if c.DryRun() {
		for _, name := range names {
			c.Would("delete topic %s", name)
		}
		return c.EndDryRun(map[string]any{"wouldDelete": names})
	}
	deleted, err := topics.Delete(c.Context, k, names...)
	for _, name := range deleted {
		c.Notef("Deleted topic %s.", name)
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"deleted": names})
	}
	return nil
}

func growTopics(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	names, all, err := topicsNamed(c, admin)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return nothingToDo(c)
	}
	count, _, err := c.Args.Integer("partitions", 32)
	if err != nil {
		return err
	}
	var lists [][]int32
	if c.Args.Has("replica-assignment") {
		if lists, err = parseAssignment(c.Args.Text("replica-assignment")); err != nil {
			return err
		}
	}
	if count < 1 {
		return cli.Errorf("The partitions must be greater than 0")
	}
	var growths []topics.Growth
	for _, name := range names {
		existing := min(len(all[name].Partitions), len(lists))
		growths = append(growths, topics.Growth{Name: name, Partitions: int32(count), Assignment: lists[existing:]})
	}
	if err := topics.Grow(c.Context, k, growths, c.DryRun()); err != nil {
		return err
	}
	if len(lists) > 0 {
		rebalance.WarnOfAutomaticMode(c, k)
	}

	if c.DryRun() {
		for _, name := range names {
			c.Would("grow topic %s from %d to %d partitions", name, len(all[name].Partitions), count)
		}
		return c.EndDryRun(nil)
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"altered": names, "partitions": count})
	}
	for _, name := range names {
		c.Notef("Topic %s now has %d partitions.", name, count)
	}
	return nil
}

// emptyTopics deletes all records up to the end of each partition.
func emptyTopics(c *cli.Call, admin *kadm.Client, k *kgo.Client) error {
	names, _, err := topicsNamed(c, admin)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return nothingToDo(c)
	}
	if err := c.Confirm(fmt.Sprintf("This deletes all records of %s.", cli.Named("topic", names))); err != nil {
		return err
	}
	if c.DryRun() {
		ends, err := topics.Ends(c.Context, k, names...)
		if err != nil {
			return err
		}
		return previewDeletion(c, k, ends)
	}

	emptied, err := topics.Empty(c.Context, k, names...)
	if emptied.Caveat != "" {
		c.Notef("%s", emptied.Caveat)
	}
	results := emptied.Results
	for _, r := range results {
		if err != nil && r.Err == nil { // the failure of another partition must not hide this
			c.Notef("Emptied partition %s-%d.", r.Topic, r.Partition)
		}
	}
	for _, r := range results {
		if hint := schemasGuardHint(r); hint != "" {
			return cli.Errorf("%s", hint)
		}
	}
	if errors.Is(err, kerr.RequestTimedOut) {
		return cli.Wrapf(err, "The request timed out, but the leaders may have deleted the records: a follower that is slow, "+
			"or whose disk is full, confirms that late. \"barnabas get-offsets --time earliest\" shows where the logs begin.")
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"emptied": names})
	}
	for _, n := range names {
		fmt.Fprintf(c.Out, "Emptied topic %s.\n", n)
	}
	return nil
}
