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

// LeaderElectionCommand is kafka-leader-election
// (org.apache.kafka.tools.LeaderElectionCommand).
func LeaderElectionCommand() *cli.Command {
	return &cli.Command{
		Name: "leader-election", Script: "kafka-leader-election", Short: "Elect preferred or unclean leaders",
		Purpose: "This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported are preferred replicas and unclean replicas.",
		Example: []string{"barnabas leader-election --bootstrap-server localhost:9092 --election-type preferred --all-topic-partitions"},
		Options: []cli.Option{
			{Name: "admin.config", Arg: "String: config file", Text: "Configuration properties files to pass to the admin client"},
			{Name: "all-topic-partitions", Text: "Perform election on all of the eligible topic partitions based on the type of election (see the --election-type flag). Not allowed if --topic or --path-to-json-file is specified."},
			{Name: "bootstrap-server", Arg: "String: host:port", Required: true, Text: "A hostname and port for the broker to connect to, in the form host:port. Multiple comma separated URLs can be given."},
			{Name: "election-type", Arg: "[PREFERRED,UNCLEAN]: election type", Required: true, Values: []string{"preferred", "unclean"}, Text: "Type of election to attempt. Possible values are \"preferred\" for preferred leader election or \"unclean\" for unclean leader election. If preferred election is selection, the election is only performed if the current leader is not the preferred leader for the topic partition. If unclean election is selected, the election is only performed if there are no leader for the topic partition."},
			{Name: "partition", Arg: "Integer: partition id", Text: "Partition id for which to perform an election. REQUIRED if --topic is specified."},
			{Name: "path-to-json-file", Arg: "String: Path to JSON file", Text: "The JSON file with the list of partition for which leader elections should be performed. This is an example format.\n{\"partitions\": [{\"topic\": \"foo\", \"partition\": 1}, {\"topic\": \"foobar\", \"partition\": 2}]}\nNot allowed if --all-topic-partitions or --topic flags are specified."},
			{Name: "topic", Arg: "String: topic name", Topic: true, Text: "Name of topic for which to perform an election. Not allowed if --path-to-json-file or --all-topic-partitions is specified."},
			cli.Yes, cli.DryRun,
		},
		Run: runLeaderElection,
	}
}

func runLeaderElection(c *cli.Call) error {
	a := c.Args
	var missing []string
	for _, name := range []string{"bootstrap-server", "election-type"} {
		if !a.Has(name) {
			missing = append(missing, name)
		}
	}
	if missing != nil {
		return cli.Terse("Missing required option(s): %s", strings.Join(missing, ", "))
	}
	var how kadm.ElectLeadersHow
	switch strings.ToLower(a.Text("election-type")) {
	case "preferred":
		how = kadm.ElectPreferredReplica
	case "unclean":
		how = kadm.ElectLiveReplica
	default:
		return cli.Terse("Cannot parse argument '%s' of option election-type", a.Text("election-type"))
	}
	if a.Count("topic", "all-topic-partitions", "path-to-json-file") != 1 {
		return cli.Terse("One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file")
	}
	partition, ok, err := a.Integer("partition", 32)
	if err != nil {
		return err
	}
	if a.Has("topic") && !ok {
		return cli.Terse("Missing required option(s): partition")
	}
	if !a.Has("topic") && ok {
		return cli.Terse("Option partition is only allowed if topic is used")
	}
	var set kadm.TopicsSet
	switch {
	case a.Has("topic"):
		set = kadm.TopicsSet{}
		set.Add(a.Text("topic"), int32(partition))
	case a.Has("path-to-json-file"):
		if set, err = readElection(c, a.Text("path-to-json-file"), "Replica election data"); err != nil {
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
	if len(e.failed) > 0 {
		return cli.Terse("%d replica(s) could not be elected", len(e.failed))
	}
	return nil
}
