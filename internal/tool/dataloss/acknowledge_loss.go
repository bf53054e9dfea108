package dataloss

import (
	"cmp"
	"errors"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/sys/prose"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// AcknowledgeLossCommand ends the report of a possible loss. Kafka has no equivalent.
func AcknowledgeLossCommand() *cli.Command {
	return &cli.Command{
		Name: "acknowledge-loss", Short: "End the report of a possible loss of records",
		Actions: []cli.Action{{
			Details: "It ends the reports that a topic may have lost acknowledged records, and of the transactions that were aborted because of it. " +
				"The records that late replicas have set aside then expire after log.set.aside.retention.ms, counted from their truncation, " +
				"so restore what you need first. A broker that is down keeps its files, and reports them when it is back. " +
				"With --group, it ends the warning that the group has lost unread records. A later loss is reported again. " +
				"It needs Alter on the cluster, and with --group also Describe on the group.",
			Options:          []string{"topic", "all-topics", "group", "dry-run"},
			Examples:         []string{"barnabas acknowledge-loss --topic orders --profile prod"},
			NoDefaultCluster: true,
		}},
		Options: []cli.Option{
			bootstrapOption, cli.CommandConfig,
			{Name: "topic", Arg: "topic", Topic: true, Text: "The topic."},
			{Name: "all-topics", Text: "Acknowledge the losses of all topics, including the internal ones."},
			{Name: "group", Arg: "name", Text: "The group that has lost unread records."},
			cli.DryRun,
		},
		IgnoresArguments: true,
		Run:              runAcknowledgeLoss,
	}
}

// runAcknowledgeLoss asks every live broker to end its reports of possible data loss in one topic
// or all, and to let the records that it has set aside expire. It prints the totals. A dry run
// checks only that the cluster is reachable, and not what there is to acknowledge.
func runAcknowledgeLoss(c *cli.Call) error {
	if c.Args.Count("topic", "all-topics", "group") != 1 {
		return cli.Usage("Specify either --topic or --all-topics, or else --group.")
	}
	if c.Args.Has("group") {
		return acknowledgeGroup(c)
	}

	var request adminreq.AcknowledgeRequest
	if c.Args.Has("topic") {
		topic, err := c.Args.One("topic")
		if err != nil {
			return err
		}
		if topic == "" {
			return cli.Usage("--topic must not be empty.")
		}
		request.Topic = topic
	}

	return c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		cluster, err := admin.BrokerMetadata(c.Context)
		if err != nil {
			return err
		}
		if c.DryRun() {
			c.Would("end any reports of a possible loss in %s, and let the records that are set aside expire", cmp.Or(request.Topic, "all topics"))
			return c.EndDryRun(nil)
		}

		total, err := acknowledgeOnAll(c, k, cluster.Brokers.NodeIDs(), request)
		switch {
		case err != nil:
			return err
		case c.JSON:
			return c.PrintJSON(total)
		case total == adminreq.Acknowledged{}:
			c.Printf("There is nothing to acknowledge.\n")
		default:
			c.Printf("Acknowledged: %d partitions, %d aborted transactions, %d set-aside files.\n",
				total.Partitions, total.Transactions, total.Files)
		}
		return nil
	})
}

// acknowledgeGroup asks a group's coordinator to end its warnings of lost records.
func acknowledgeGroup(c *cli.Call) error {
	group, err := c.Args.One("group")
	if err != nil {
		return err
	}

	return c.WithAdmin(func(_ *kadm.Client, k *kgo.Client) error {
		coordinator, err := operation.AskCoordinator(k, func(admin *kadm.Client) (kadm.FindCoordinatorResponse, error) {
			found := admin.FindGroupCoordinators(c.Context, group)[group]
			return found, found.Err
		})
		if err != nil {
			return err
		}
		if c.DryRun() {
			c.Would("end any warning that group %q has lost unread records", group)
			return c.EndDryRun(nil)
		}

		var records int64
		request := eventreq.AcknowledgeRequest{Group: group}
		switch err := command.Call(c.Context, k.Broker(int(coordinator.NodeID)).Request, eventreq.AcknowledgeCommand, request, &records); {
		case err != nil:
			return err
		case c.JSON:
			return c.PrintJSON(map[string]int64{"records": records})
		case records == 0:
			c.Printf("There is nothing to acknowledge.\n")
		default:
			c.Printf("Acknowledged: %s.\n", prose.Count(records, "unread record"))
		}
		return nil
	})
}

// acknowledgeOnAll skips brokers that run Kafka, unless all do.
func acknowledgeOnAll(c *cli.Call, k *kgo.Client, brokers []int32, request adminreq.AcknowledgeRequest) (adminreq.Acknowledged, error) {
	var total adminreq.Acknowledged
	var failures []error
	unsupported := 0
	for _, id := range brokers {
		var done adminreq.Acknowledged
		err := command.Call(c.Context, k.Broker(int(id)).Request, adminreq.AcknowledgeCommand, request, &done)
		switch {
		case errors.Is(err, command.ErrUnsupported):
			unsupported++
		case err != nil:
			failures = append(failures, cli.Wrapf(err, "broker %d: %v", id, cli.ErrorText(err)))
		}
		total.Partitions += done.Partitions
		total.Transactions += done.Transactions
		total.Files += done.Files
	}
	if unsupported == len(brokers) {
		return total, command.ErrUnsupported
	}
	return total, errors.Join(failures...)
}
