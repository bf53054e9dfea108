package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/config"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/configs"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkTopicsOld are the rules that --zookeeper has of its own (TopicCommand of
// 2.8).
func checkTopicsOld(a *cli.Args) error {
	switch {
	case a.Has("bootstrap-server"):
		return a.Exclude("zookeeper", "bootstrap-server")
	case a.Has("create") && !a.Has("replica-assignment"):
		if err := a.Require("partitions", "replication-factor"); err != nil {
			return err
		}
	}
	for _, name := range []string{"under-min-isr-partitions", "at-min-isr-partitions", "topic-id", "empty", "delete-key"} {
		if err := a.Exclude(name, "zookeeper"); err != nil {
			return err
		}
	}
	return nil
}

// topicsOld is kafka-topics up to Kafka 2.8: it reads and writes znodes, and the
// controller acts on them.
func topicsOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client) error {
	if c.Args.Has("create") {
		return createOld(ctx, c, zk)
	}

	all, err := zkadmin.Topics(ctx, zk)
	if err != nil {
		return err
	}
	if severalNames(c.Args) != nil { // only describe takes them here
		names, absence, err := selectSeveral(c, all)
		if err == nil {
			err = describeOld(ctx, c, zk, all, names)
		}
		return cmp.Or(err, c.Fail(absence))
	}

	names, err := c.SelectedTopics(all)
	if err != nil {
		return err
	}
	if len(names) == 0 && c.Args.Text("topic") != "" && !c.Args.Has("if-exists") && !c.Args.Has("list") {
		return cli.Wrapf(kerr.UnknownTopicOrPartition, "Topic '%s' does not exist as expected", c.Args.Text("topic"))
	}

	switch {
	case c.Args.Has("list"):
		return listOld(ctx, c, zk, names)
	case c.Args.Has("describe"):
		return describeOld(ctx, c, zk, all, names)
	case c.Args.Has("delete"):
		return deleteOld(ctx, c, zk, names)
	case !c.Args.Has("alter"):
		return cli.ErrUnhandledAction
	}

	for _, name := range names {
		if err := alterOld(ctx, c, zk, name, all[name]); err != nil {
			return err
		}
	}
	if c.DryRun() {
		return c.EndDryRun(nil)
	}
	return nil
}

func createOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client) error {
	warnOfCollision(c)
	readValues := sync.OnceValues(func() (map[string]string, error) { return topicConfigs(c) }) // it may ask a question

	return createEach(c, func(name string) (bool, error) {
		lists, err := placeOld(ctx, c, zk)
		if err != nil {
			return false, err
		}
		if _, exists, err := zk.Exists(ctx, znode.TopicPath(name)); err != nil {
			return false, err
		} else if exists {
			return false, explainExisting(ctx, c, zk, name)
		}

		if err := checkNameOld(name); err != nil {
			return false, err
		}
		values, err := readValues()
		if err == nil && !c.DryRun() {
			err = writeTopic(ctx, zk, name, lists, values)
		}
		return err == nil, err
	})
}

// explainExisting returns why a topic that has a znode cannot be created, or nil if --if-not-exists accepts it.
func explainExisting(ctx context.Context, c *cli.Call, zk *zookeeper.Client, name string) error {
	_, deleting, err := zk.Exists(ctx, znode.DeleteTopicPath(name))
	switch {
	case err != nil:
		return err
	case c.Args.Has("if-not-exists"):
		if deleting {
			warnOfDeletion(c, name)
		}
		return nil
	case deleting:
		return cli.Errorf("Topic '%s' is marked for deletion.", name)
	}
	return cli.Errorf("Topic '%s' already exists.", name)
}

func checkNameOld(name string) error {
	invalid := cli.Errorf("The topic name %q is illegal. Use 1 to 249 of a-z, A-Z, 0-9, '.', '_' and '-', but not . or .. alone.", name)
	switch {
	case !topicname.HasLegalCharacters(name):
		return &scriptError{invalid, fmt.Sprintf("Topic name \"%s\" is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'", name)}
	case !topicname.IsLegal(name):
		return &scriptError{invalid, `Topic name is illegal, it can't be empty, "." or "..", or longer than 249 characters`}
	}
	return nil
}

func writeTopic(ctx context.Context, zk *zookeeper.Client, name string, lists [][]int32, values map[string]string) error {
	t := znode.Topic{Version: 2, Partitions: map[int32]znode.Assignment{}} // the controller gives it an id
	for i, list := range lists {
		t.Partitions[int32(i)] = znode.Assignment{Replicas: list}
	}
	maps.DeleteFunc(values, config.IsFixedTopicDefault)
	if err := zkadmin.CheckLengths(znode.TopicConfig(name), values); err != nil {
		return err
	}
	if err := zkadmin.WriteNode(ctx, zk, znode.TopicConfig(name).Path(), znode.EncodeConfig(values)); err != nil {
		return err
	}
	_, _, err := zk.CreateRecursive(ctx, znode.TopicPath(name), t.Encode(), zookeeper.Persistent)
	return err
}

// placeOld returns the replicas of a new topic's partitions.
func placeOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client) ([][]int32, error) {
	if c.Args.Has("replica-assignment") {
		return parseAssignment(c.Args.Text("replica-assignment"))
	}
	partitions, _, err := readCount(c, "partitions")
	if err != nil {
		return nil, err
	}
	factor, _, err := readCount(c, "replication-factor")
	if err != nil {
		return nil, err
	}
	brokers, err := zkadmin.Brokers(ctx, zk)
	switch {
	case err != nil:
		return nil, err
	case partitions < 1:
		return nil, &scriptError{errPartitionCount.error, "Number of partitions must be larger than 0."}
	case factor < 1:
		return nil, &scriptError{errReplicationFactor.error, "Replication factor must be larger than 0."}
	case int(factor) > len(brokers):
		return nil, cli.Errorf("Replication factor: %d larger than available brokers: %d.", factor, len(brokers))
	}
	return assign.Replicas(brokers, assign.Placement{Partitions: int(partitions), ReplicationFactor: int(factor),
		Start: rand.IntN(len(brokers)), Shift: rand.IntN(len(brokers))})
}

func listOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, names []string) error {
	if c.JSON {
		return c.PrintJSON(map[string]any{"topics": append([]string{}, names...)})
	}

	doomed, _, err := zk.Children(ctx, znode.DeleteTopics)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}
	slices.Sort(doomed)

	for _, name := range names {
		if _, found := slices.BinarySearch(doomed, name); found {
			name += " - marked for deletion"
		}
		fmt.Fprintln(c.Out, name)
	}
	return nil
}

func describeOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, all kadm.TopicDetails, names []string) error {
	brokers, err := zkadmin.Brokers(ctx, zk)
	if err != nil {
		return err
	}
	live := map[int32]bool{}
	for _, b := range brokers {
		live[b.ID] = true
	}

	entities := make([]znode.ConfigEntity, len(names))
	for i, name := range names {
		entities[i] = znode.TopicConfig(name)
	}
	overrides, err := zkadmin.ReadConfigs(ctx, zk, entities)
	if err != nil {
		return err
	}

	reports := []topicReport{}
	for i, name := range names {
		props := overrides[i]
		t := topics.NewDescription(all[name], nil)
		for _, key := range slices.Sorted(maps.Keys(props)) {
			t.Configs = append(t.Configs, kadm.Config{Key: key, Value: new(props[key]), Source: kmsg.ConfigSourceDynamicTopicConfig})
		}
		if r, ok := reportTopic(c, t, live); ok {
			reports = append(reports, r)
		}
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"topics": reports})
	}
	for _, r := range reports {
		r.print(c)
	}
	return nil
}

// alterOld changes a topic's configs and then adds partitions, by writing directly to ZooKeeper.
// The two steps are not atomic: the configs stay changed if the growth is rejected. Without
// --replica-assignment, new partitions get as many replicas as partition 0 has.
func alterOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, name string, t kadm.TopicDetail) error {
	if c.Args.Has("config") || c.Args.Has("delete-config") {
		if err := alterConfigOld(ctx, c, zk, name); err != nil {
			return err
		}
	}
	if !c.Args.Has("partitions") {
		return nil
	}
	if err := zkadmin.CheckSchemasNotOwned(ctx, zk, name); err != nil {
		return err
	}
	if reason := wire.FixedPartitionsReason(name); reason != "" {
		return cli.Errorf("%s", reason)
	}
	if !c.JSON {
		fmt.Fprintln(c.Out, "WARNING: If partitions are increased for a topic that has a key, the partition logic or ordering of the messages will be affected")
	}
	count, _, err := readCount(c, "partitions")
	if err != nil {
		return err
	}
	have := len(t.Partitions)
	if int(count) <= have {
		return &scriptError{cli.Errorf("Topic %s has %d partitions, so --partitions must be more than that.", name, have),
			fmt.Sprintf("The number of partitions for a topic can only be increased. Topic %s currently has %d partitions, %d would not be an increase.", name, have, count)}
	}
	first := t.Partitions[0].Replicas
	brokers, err := zkadmin.Brokers(ctx, zk)
	if err != nil {
		return err
	}
	lists, err := assign.Replicas(brokers, assign.Placement{Partitions: int(count) - have, ReplicationFactor: len(first), FirstPartition: have,
		Start: max(0, slices.IndexFunc(brokers, func(b assign.BrokerRack) bool { return len(first) > 0 && b.ID >= first[0] }))})
	if err != nil {
		return err
	}
	if c.Args.Has("replica-assignment") {
		if lists, err = parseAssignment(c.Args.Text("replica-assignment")); err != nil {
			return err
		}
		lists = lists[min(have, len(lists)):]
	}

	growth := groups.Growth{Topic: name, From: int32(have), To: int32(count)}
	warnOfUnlistedReaders(c, growth, "--zookeeper asks no broker", problem.Connection{BootstrapServer: "HOST:PORT"})
	if c.DryRun() {
		c.Would("grow topic %s from %d to %d partitions", name, have, count)
		return nil
	}
	data, stat, err := zk.Get(ctx, znode.TopicPath(name))
	if err != nil {
		return err
	}
	node, err := znode.DecodeTopic(data)
	if err != nil {
		return err
	}
	for i, list := range lists {
		node.Partitions[int32(have+i)] = znode.Assignment{Replicas: list}
	}
	if _, err := zk.Set(ctx, znode.TopicPath(name), node.Encode(), stat.Version); err != nil {
		return err
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"altered": []string{name}, "partitions": count})
	}
	fmt.Fprintln(c.Out, "Adding partitions succeeded!")
	return nil
}

func alterConfigOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, name string) error {
	if !c.JSON {
		fmt.Fprint(c.Out, "WARNING: Altering topic configuration from this script has been deprecated and may be removed in future releases.\n"+
			"         Going forward, please use kafka-configs.sh for this functionality\n")
	}
	add, err := topicConfigs(c)
	if err != nil {
		return err
	}
	e := znode.TopicConfig(name)
	props, err := zkadmin.ReadConfig(ctx, zk, e)
	if err != nil {
		return err
	}
	maps.Copy(props, add)
	for _, key := range c.Args.All("delete-config") {
		delete(props, strings.TrimSpace(key))
	}
	if err := zkadmin.WriteConfig(ctx, zk, e, props, c.DryRun()); err != nil {
		return err
	}
	if c.DryRun() {
		configs.PreviewChanges(c, "topic "+name, add, c.Args.All("delete-config"))
	} else if !c.JSON {
		fmt.Fprintf(c.Out, "Updated config for topic %s.\n", name)
	}
	return nil
}

// deleteOld marks topics for deletion in ZooKeeper, and does not wait for the controller to delete
// them. A topic that is already marked counts as a success. It stops at the first topic that it
// cannot mark, such as an internal one, and the earlier ones stay marked.
func deleteOld(ctx context.Context, c *cli.Call, zk *zookeeper.Client, names []string) error {
	if err := c.Confirm(fmt.Sprintf("This deletes %s and all records.", cli.Named("topic", names))); err != nil {
		return err
	}

	for _, name := range names {
		if topicname.IsInternal(name) {
			return &scriptError{cli.Errorf("The internal topic %s cannot be deleted with --zookeeper.", name),
				fmt.Sprintf("Topic %s is a kafka internal topic and is not allowed to be marked as deletion.", name)}
		}
		if err := zkadmin.CheckSchemasNotOwned(ctx, zk, name); err != nil {
			return err
		}

		if c.DryRun() {
			c.Would("delete topic %s", name)
			continue
		}

		_, _, err := zk.CreateRecursive(ctx, znode.DeleteTopicPath(name), nil, zookeeper.Persistent)
		switch {
		case errors.Is(err, jute.ErrNodeExists):
			err = nil
			if !c.JSON {
				fmt.Fprintf(c.Out, "Topic %s is already marked for deletion.\n", name)
			}
		case err == nil && !c.JSON:
			fmt.Fprintf(c.Out, "Topic %s is marked for deletion.\nNote: This will have no impact if delete.topic.enable is not set to true.\n", name)
		}
		if err != nil {
			return err
		}
	}

	if c.DryRun() {
		return c.EndDryRun(map[string]any{"wouldDelete": append([]string{}, names...)})
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"deleted": append([]string{}, names...)})
	}
	return nil
}
