package partition

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// These options are those of both election commands.
var (
	adminConfigOption  = cli.Option{Name: "admin.config", Arg: "file", Text: cli.CommandConfig.Text}
	electionFileOption = cli.Option{Name: "path-to-json-file", Aliases: []string{"f"}, Arg: "file",
		Text: `Hold the election in the partitions that a file lists, as in {"partitions": [{"topic": "orders", "partition": 0}]}.`}
)

// LeaderElectionCommand is kafka-leader-election
// (org.apache.kafka.tools.LeaderElectionCommand).
func LeaderElectionCommand() *cli.Command {
	return &cli.Command{
		Name: "leader-election", Script: "kafka-leader-election", Short: "Elect preferred or unclean leaders",
		Actions: []cli.Action{{
			Details: "A preferred election hands a partition back to its first replica, if that is in sync. " +
				"An unclean election revives a partition without a leader from a replica that is out of sync, " +
				"and loses the records which that replica lacks.",
			Options: []string{"election-type", "all-topic-partitions", "topic", "partition", "path-to-json-file", "dry-run", "yes"},
			Rare:    []string{"admin.config"},
			Examples: []string{
				"barnabas leader-election --election-type preferred --all-topic-partitions --profile prod",
				"barnabas leader-election --election-type unclean --topic orders -p 0 --dry-run",
			},
		}},
		Options: []cli.Option{
			cli.Bootstrap, adminConfigOption, electionFileOption,
			{Name: "election-type", Arg: "type", Required: true, Values: []string{"preferred", "unclean"}, Text: "Either preferred or unclean."},
			{Name: "all-topic-partitions", Text: "Hold the election in every partition that needs it."},
			{Name: "topic", Arg: "topic", Topic: true, Text: "Hold it in one partition of this topic."},
			{Name: "partition", Aliases: []string{"p"}, Arg: "partition", Text: "The partition of --topic."},
			cli.Yes, cli.DryRun,
		},
		IgnoresArguments: true,
		Run:              runLeaderElection,
	}
}

// runLeaderElection starts a preferred or an unclean election in the selected partitions and prints
// the results. An unclean election can lose records, so it needs confirmation.
func runLeaderElection(c *cli.Call) error {
	a := c.Args
	if err := a.Require("bootstrap-server", "election-type"); err != nil {
		return err
	}

	var how kadm.ElectLeadersHow
	switch strings.ToLower(a.Text("election-type")) {
	case "preferred":
		how = kadm.ElectPreferredReplica
	case "unclean":
		how = kadm.ElectLiveReplica
	default:
		return cli.Terse("--election-type takes preferred or unclean, not %q.", a.Text("election-type"))
	}

	if a.Count("topic", "all-topic-partitions", "path-to-json-file") != 1 {
		return cli.Usage("Select the partitions in one way: with --all-topic-partitions, --topic or --path-to-json-file.")
	}
	partition, ok, err := a.Integer("partition", 32)
	if err != nil {
		return err
	}
	if a.Has("topic") && !ok {
		return cli.Usage("--topic needs --partition.")
	}
	if !a.Has("topic") && ok {
		return cli.Usage("--partition needs --topic.")
	}

	// The set stays nil for --all-topic-partitions.
	var set kadm.TopicsSet
	switch {
	case a.Has("topic"):
		set = kadm.TopicsSet{}
		set.Add(a.Text("topic"), int32(partition))
	case a.Has("path-to-json-file"):
		if set, err = readElection(c, a.Text("path-to-json-file")); err != nil {
			return err
		}
	}

	if how == kadm.ElectLiveReplica {
		if err := c.Confirm("An unclean election loses the records that only the lost replicas have."); err != nil {
			return err
		}
	}

	a.Set("command-config", a.All("admin.config")...)
	return c.WithAdmin(func(admin *kadm.Client, _ *kgo.Client) error {
		if c.DryRun() {
			return previewElection(c, admin, how, set)
		}
		result, err := elect(c, admin, how, set)
		if err != nil {
			return err
		}
		return printElection(c, result, strings.ToUpper(a.Text("election-type")), set != nil)
	})
}

// previewElection names the partitions that need an election. The controller decides who wins it.
func previewElection(c *cli.Call, admin *kadm.Client, how kadm.ElectLeadersHow, set kadm.TopicsSet) error {
	all, err := admin.ListTopicsWithInternal(c.Context)
	if err != nil {
		return err
	}
	if set == nil {
		set = all.TopicsSet()
	}
	for _, t := range set.Sorted() {
		for _, index := range t.Partitions {
			switch p := all[t.Topic].Partitions[index]; {
			case len(p.Replicas) == 0:
				return cli.Wrapf(kerr.UnknownTopicOrPartition, "Partition %s-%d does not exist.", t.Topic, index)
			case how == kadm.ElectLiveReplica && p.Leader < 0:
				c.Would("request an unclean election for %s-%d", t.Topic, index)
			case how == kadm.ElectPreferredReplica && p.Leader != p.Replicas[0]:
				c.Would("request that broker %d lead %s-%d", p.Replicas[0], t.Topic, index)
			}
		}
	}
	return c.EndDryRun(nil)
}

// election is the outcome of ElectLeaders, by partition name.
type election struct {
	elected, notNeeded []string
	failed             map[string]error
}

// elect requests an election for a set of partitions, or for all if set is nil.
// With --output json it also prints the outcome.
func elect(c *cli.Call, admin *kadm.Client, how kadm.ElectLeadersHow, set kadm.TopicsSet) (election, error) {
	e, messages := election{[]string{}, []string{}, map[string]error{}}, map[string]string{}
	results, err := admin.ElectLeaders(c.Context, how, set)
	if err != nil {
		return e, err
	}

	for _, partitions := range results {
		for _, r := range partitions {
			tp := fmt.Sprint(r.Topic, "-", r.Partition)
			switch {
			case r.Err == nil:
				e.elected = append(e.elected, tp)
			case errors.Is(r.Err, kerr.ElectionNotNeeded):
				e.notNeeded = append(e.notNeeded, tp)
			default:
				e.failed[tp] = operation.WithMessage(r.Err, r.ErrMessage)
				messages[tp] = cli.ErrorText(e.failed[tp])
			}
		}
	}

	if c.JSON || !c.Merged { // otherwise the caller's lines show the causes in the same place
		for _, tp := range cli.SortedKeys(messages) {
			c.Notef("%s: %s", tp, messages[tp])
		}
	}

	slices.Sort(e.elected)
	slices.Sort(e.notNeeded)
	if c.JSON {
		err = c.PrintJSON(map[string]any{"elected": e.elected, "valid": e.notNeeded, "failed": messages})
	}
	return e, err
}

func printElection(c *cli.Call, e election, kind string, named bool) error {
	if len(e.elected) > 0 {
		c.Printf("Successfully completed leader election (%s) for partitions %s\n", kind, strings.Join(e.elected, ", "))
	}
	if len(e.notNeeded) > 0 && named {
		c.Printf("Valid replica already elected for partitions %s\n", strings.Join(e.notNeeded, ", "))
	}
	for _, tp := range cli.SortedKeys(e.failed) {
		c.Printf("Error completing leader election (%s) for partition: %s: %s\n", kind, tp, c.Cause(e.failed[tp]))
	}
	return e.failure()
}

// failure returns the error that ends an election in which some partitions failed, or nil.
func (e election) failure() error {
	if len(e.failed) == 0 {
		return nil
	}
	return cli.Terse("The election failed in %s.", cli.Counted(len(e.failed), "partition"))
}
