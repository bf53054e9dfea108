package partition

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// PreferredElectionCommand is kafka-preferred-replica-election, which Kafka 3.0
// removed (kafka.admin.PreferredReplicaLeaderElectionCommand).
func PreferredElectionCommand() *cli.Command {
	return &cli.Command{
		Name: "preferred-replica-election", Script: "kafka-preferred-replica-election", Release: "2.8.2",
		Short: "Elect preferred leaders, with the options of Kafka 2.8",
		Actions: []cli.Action{{
			Details: "It hands each partition back to its first replica, if that is in sync. " +
				"It exists for runbooks that were written for Kafka 2.x; \"barnabas leader-election\" replaces it.",
			Options:  []string{"path-to-json-file", "zookeeper"},
			Rare:     []string{"admin.config"},
			Examples: []string{"barnabas preferred-replica-election --profile prod"},
		}},
		Options: []cli.Option{
			cli.Bootstrap, adminConfigOption, electionFileOption,
			{Name: "zookeeper", Arg: "host:port", Text: "Request the election through ZooKeeper in place of a broker, and do not wait for its result."},
		},
		IgnoresArguments: true,
		Run:              runPreferredElection,
	}
}

func runPreferredElection(c *cli.Call) (err error) {
	a := c.Args
	c.Printf("This tool is deprecated. Please use kafka-leader-election tool. Tracking issue: KAFKA-8405\n")
	if !a.Has("zookeeper") {
		if err := a.Require("bootstrap-server"); err != nil {
			return err
		}
	}
	if err := a.Exclude("zookeeper", "bootstrap-server", "admin.config"); err != nil {
		return err
	}

	var set kadm.TopicsSet
	if a.Has("path-to-json-file") {
		if set, err = readElection(c, a.Text("path-to-json-file")); err != nil {
			return err
		}
	}

	if a.Has("zookeeper") {
		c.Printf("Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.\nUse --bootstrap-server instead to specify a broker to connect to.\n")
		return zkadmin.WithSession(c, func(ctx context.Context, zk *zookeeper.Client) error { return electByZnode(ctx, c, zk, set) })
	}

	a.Set("command-config", a.All("admin.config")...)
	return c.WithAdmin(func(admin *kadm.Client, _ *kgo.Client) error {
		e, err := elect(c, admin, kadm.ElectPreferredReplica, set)
		if err != nil {
			return err
		}

		elected := strings.Join(e.elected, ", ")
		if elected != "" {
			c.Printf("Successfully completed preferred leader election for partitions %s\n", elected)
		}
		if len(e.notNeeded) > 0 && set != nil {
			c.Printf("Preferred replica already elected for partitions %s\n", elected) // Kafka prints this list here too
		}
		for _, tp := range cli.SortedKeys(e.failed) {
			c.Printf("Error completing preferred leader election for partition: %s: %s\n", tp, c.Cause(e.failed[tp]))
		}

		if err := e.failure(); err != nil {
			fmt.Fprintln(c.Err, err) // as an error it would add a second JSON document
			return cli.ErrReported
		}
		return nil
	})
}

func electByZnode(ctx context.Context, c *cli.Call, zk *zookeeper.Client, set kadm.TopicsSet) error {
	topics, err := zkadmin.Topics(ctx, zk)
	if err != nil {
		return err
	}
	existing := topics.TopicsSet()
	if set == nil {
		set = existing
	}

	var list []wire.TopicPartition
	started, skipped := []string{}, []string{}
	set.Sorted().Each(func(topic string, p int32) {
		if name := fmt.Sprint(topic, "-", p); existing.Lookup(topic, p) {
			list, started = append(list, wire.TopicPartition{Topic: topic, Partition: p}), append(started, name)
		} else {
			skipped = append(skipped, name)
		}
	})

	_, _, err = zk.CreateRecursive(ctx, znode.PreferredElection, znode.EncodePreferredElection(list), zookeeper.Persistent)
	if errors.Is(err, jute.ErrNodeExists) {
		return cli.Errorf("Admin command failed: a preferred replica leader election is in progress")
	} else if err != nil {
		return err
	}

	var failure error
	if len(skipped) > 0 {
		failure = cli.Errorf("There is no %s.", cli.Named("partition", skipped))
	}
	if c.JSON {
		if err := c.PrintJSON(map[string]any{"started": started, "skipped": skipped}); err != nil {
			return err
		}
	}

	class := "Set"
	if len(started)+len(skipped) > 4 { // Scala has special classes for smaller sets
		class = "HashSet"
	}
	c.Printf("Created preferred replica election path with %s\n", strings.Join(started, ","))
	c.Printf("Successfully started preferred replica election for partitions %s(%s)\n", class, strings.Join(started, ", "))
	for _, tp := range skipped {
		c.Printf("Skipping preferred replica leader election for partition %s since it doesn't exist.\n", tp)
	}
	return c.Fail(failure)
}
