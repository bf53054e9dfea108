package partition

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/operation"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ReassignPartitionsCommand is kafka-reassign-partitions
// (org.apache.kafka.tools.reassign.ReassignPartitionsCommand).
func ReassignPartitionsCommand() *cli.Command {
	return &cli.Command{
		Name: "reassign-partitions", Script: "kafka-reassign-partitions", Short: "Move partitions to other brokers",
		Long: "It runs a plan that names the brokers of each partition. " +
			"\"barnabas rebalance\" and \"barnabas decommission\" make their own plans, with fewer moves.",
		Actions: reassignActions,
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "zookeeper", Arg: "host:port",
				Text: "Find the brokers in this ZooKeeper, for tools that were written for Kafka 2.8. --bootstrap-server takes precedence."},
			{Name: "generate", Text: "Print a plan that spreads topics over some brokers."},
			{Name: "execute", Text: "Start the moves of a plan."},
			{Name: "verify", Text: "Show how far a plan is, and remove its throttles once nothing moves."},
			{Name: "cancel", Text: "Stop the moves of a plan."},
			{Name: "list", Text: "List the partitions that are moving."},
			{Name: "topics-to-move-json-file", Arg: "file", Text: `The topics to plan for, as in {"topics": [{"topic": "orders"}]}.`},
			{Name: "broker-list", Arg: "ids", Text: "The brokers that are to hold the topics, as in 1,2,3."},
			{Name: "disable-rack-aware", Text: "Plan as if the brokers had no racks."},
			{Name: "reassignment-json-file", Aliases: []string{"f"}, Arg: "file",
				Text: `The plan, as in {"partitions": [{"topic": "orders", "partition": 0, "replicas": [2, 3]}]}. ` +
					`An entry may also have "log_dirs", with an absolute path or "any" for each replica.`},
			{Name: "throttle", Arg: "rate", Default: "-1",
				Text: "How many bytes of moving replicas each broker may send, and receive, in a second. -1 sets no throttle."},
			{Name: "replica-alter-log-dirs-throttle", Arg: "rate", Default: "-1",
				Text: "How many bytes each broker may copy between its own log directories in a second. -1 sets no throttle."},
			{Name: "additional", Text: "Start although partitions are already moving. Repeat a plan with it to change the throttle."},
			{Name: "disallow-replication-factor-change", Text: "Reject a plan that changes the number of a partition's replicas."},
			{Name: "wait", Ours: true, Text: "Show progress until the moves are done, and then remove the throttles."},
			{Name: "preserve-throttles", Text: "Leave the throttles in place."},
			{Name: "timeout", Arg: "ms", Default: "10000", Unit: time.Millisecond,
				Text: "How long to retry a move between log directories on a broker that does not have the replica yet."},
			cli.DryRun,
		},
		IgnoresArguments: true,
		Run:              runReassign,
	}
}

var reassignActions = []cli.Action{{
	Word: "generate", Summary: "Print the present assignment of topics, and a plan that spreads them over brokers.",
	Details:  "It places the partitions as those of a new topic, so most of them would move. It changes nothing.",
	Options:  []string{"topics-to-move-json-file", "broker-list", "disable-rack-aware"},
	Rare:     []string{"zookeeper"},
	Examples: []string{"barnabas reassign-partitions generate --topics-to-move-json-file topics.json --broker-list 1,2,3"},
	Effect:   cli.Reads,
}, {
	Word: "execute", Summary: "Start the moves of a plan, and print the plan that undoes them.",
	Details: "Without --wait, a throttle stays until verify finds that nothing moves.",
	Options: []string{"reassignment-json-file", "throttle", "wait", "additional", "dry-run"},
	Rare:    []string{"replica-alter-log-dirs-throttle", "timeout", "zookeeper", "disallow-replication-factor-change"},
	Examples: []string{
		"barnabas reassign-partitions execute -f plan.json --dry-run",
		"barnabas reassign-partitions execute -f plan.json --throttle 50000000 --wait --profile prod",
	},
}, {
	Word: "verify", Summary: "Show how far a plan is, and remove the throttles once nothing moves.",
	Options:  []string{"reassignment-json-file", "preserve-throttles", "dry-run"},
	Rare:     []string{"zookeeper"},
	Examples: []string{"barnabas reassign-partitions verify -f plan.json --profile prod"},
}, {
	Word: "cancel", Summary: "Stop the unfinished moves of a plan, and remove the throttles.",
	Options:  []string{"reassignment-json-file", "preserve-throttles", "dry-run"},
	Rare:     []string{"timeout", "zookeeper"},
	Examples: []string{"barnabas reassign-partitions cancel -f plan.json --profile prod"},
}, {
	Word: "list", Summary: "List the partitions that are moving.",
	Rare:     []string{"zookeeper"},
	Examples: []string{"barnabas reassign-partitions list"},
	Effect:   cli.Reads,
}}

// checkReassign returns the word of the command line's action.
func checkReassign(c *cli.Call) (string, error) {
	a, words := c.Args, c.Command.ActionWords()
	if a.Count(words...) != 1 {
		return "", cli.Usage("Name one action: --%s.", strings.Join(words, ", --"))
	}
	action := c.Command.Action(words[slices.IndexFunc(words, a.Has)])

	var required []string
	if !a.Has("zookeeper") {
		required = append(required, "bootstrap-server")
	}
	switch action.Word {
	case "generate":
		required = append(required, "broker-list", "topics-to-move-json-file")
	case "execute", "verify", "cancel":
		required = append(required, "reassignment-json-file")
	}
	if err := a.Require(required...); err != nil {
		return "", err
	}

	for _, o := range a.Options {
		suitsAll := cli.IsShared(o.Name) || o.Name == cli.DryRun.Name
		if a.Has(o.Name) && !suitsAll && o.Name != action.Word && !action.Takes(o.Name) {
			return "", cli.Usage("--%s does not apply to %s.", o.Name, action.Word)
		}
	}
	return action.Word, nil
}

func runReassign(c *cli.Call) error {
	action, err := checkReassign(c)
	if err != nil {
		return err
	}

	if c.Args.Has("zookeeper") {
		if err := bootstrapFromZooKeeper(c); err != nil {
			return err
		}
	}

	err = c.WithAdmin(func(admin *kadm.Client, k *kgo.Client) error {
		switch action {
		case "generate":
			return generateMoves(c, admin)
		case "execute":
			return executeMoves(c, admin, k)
		case "verify":
			return verifyMoves(c, admin, k)
		case "cancel":
			return cancelMoves(c, admin, k)
		}
		return listMoves(c, k)
	})

	if !c.Script || c.JSON {
		return err
	}
	if err == nil || errors.Is(err, cli.ErrReported) {
		return err
	}

	if bare, ok := errors.AsType[*bareError](err); ok {
		fmt.Fprintln(c.Out, bare.Message)
	} else if file, ok := errors.AsType[*input.Error](err); ok {
		fmt.Fprintln(c.Out, "Error: "+file.Cause) // as Kafka's script, which has no position
		fmt.Fprintln(c.Err, file)
	} else if file, ok := errors.AsType[input.UnreadableError](err); ok {
		fmt.Fprintln(c.Out, "Error: Unable to read file "+file.Path)
	} else if _, ok := errors.AsType[*operation.BrokerError](err); ok {
		fmt.Fprintln(c.Out, "Error: "+cli.WithClass(err))
	} else {
		fmt.Fprintln(c.Out, "Error: "+cli.ErrorText(err))
	}
	c.Hint(err)
	return cli.ErrReported
}

// bareError is printed without the "Error: " prefix (TerseException).
type bareError struct{ operation.WordedError }

func bare(format string, args ...any) error {
	return &bareError{operation.WordedError{Message: fmt.Sprintf(format, args...)}}
}

// byName chooses between two wordings of an error. Kafka's script prints its errors on standard
// output, where a program may match them.
func byName[T any](c *cli.Call, kafkas, ours T) T {
	if c.Script {
		return kafkas
	}
	return ours
}

func topicNotFound(c *cli.Call, name string) error {
	return cli.Errorf("%s", c.Cause(operation.WithMessage(kerr.UnknownTopicOrPartition, "Topic "+name+" not found.")))
}

// move is one partition of a reassignment.
type move struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas"`
	LogDirs   []string `json:"log_dirs,omitempty"`
}

func (m move) String() string { return fmt.Sprintf("%s-%d", m.Topic, m.Partition) }

type plan struct {
	Version    int    `json:"version"`
	Partitions []move `json:"partitions"`
}

// planText writes a plan as Kafka does, which names no log directory.
func planText(moves []move) string {
	for i := range moves {
		moves[i].LogDirs = slices.Repeat([]string{"any"}, len(moves[i].Replicas))
	}
	data, err := json.Marshal(plan{1, append([]move{}, moves...)})
	if err != nil {
		return err.Error()
	}
	return string(data)
}

func sortMoves(moves []move) {
	slices.SortFunc(moves, func(a, b move) int {
		if n := strings.Compare(a.Topic, b.Topic); n != 0 {
			return n
		}
		return int(a.Partition) - int(b.Partition)
	})
}

func generateMoves(c *cli.Call, admin *kadm.Client) error {
	var brokers []int32
	for s := range strings.SplitSeq(c.Args.Text("broker-list"), ",") {
		id, err := cli.Atoi(strings.TrimSpace(s))
		if err != nil {
			return byName(c, cli.Errorf("For input string: \"%s\"", s), notBrokerID(s))
		}
		if slices.Contains(brokers, id) {
			return cli.Errorf(byName(c, "Broker list contains duplicate entries: [%d]", "--broker-list names broker %d twice."), id)
		}
		brokers = append(brokers, id)
	}

	topics, err := readTopicsToMove(c, c.Args.Text("topics-to-move-json-file"))
	if err != nil {
		return err
	}

	meta, err := admin.Metadata(c.Context, topics...)
	if err != nil {
		return err
	}
	current, proposed, err := proposeMoves(c, meta, topics, brokers)
	if err != nil {
		return err
	}

	sortMoves(current)
	sortMoves(proposed)
	if c.JSON {
		return c.PrintJSON(map[string]any{"current": plan{1, current}, "proposed": plan{1, proposed}})
	}
	fmt.Fprintf(c.Out, "Current partition replica assignment\n%s\n\nProposed partition reassignment configuration\n%s\n", planText(current), planText(proposed))
	return nil
}

// proposeMoves spreads each topic over the brokers as a new topic would be.
func proposeMoves(c *cli.Call, meta kadm.Metadata, topics []string, brokers []int32) (current, proposed []move, err error) {
	var live []assign.BrokerRack
	racks := 0
	for _, b := range meta.Brokers {
		if !slices.Contains(brokers, b.NodeID) {
			continue
		}
		one := assign.BrokerRack{ID: b.NodeID}
		if b.Rack != nil && !c.Args.Has("disable-rack-aware") {
			one.Rack = *b.Rack
			racks++
		}
		live = append(live, one)
	}

	if racks > 0 && racks < len(live) {
		return nil, nil, byName(c,
			cli.Errorf("Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment without rack information."),
			cli.Errorf("Only some of the brokers have a rack. Set broker.rack on the others, or plan with --disable-rack-aware."))
	}

	for _, name := range topics {
		t := meta.Topics[name]
		if t.Err != nil || len(t.Partitions) == 0 {
			return nil, nil, topicNotFound(c, name)
		}
		parts := t.Partitions.Sorted()
		lists, err := assign.Replicas(live, assign.Placement{
			Partitions: len(parts), ReplicationFactor: len(parts[0].Replicas), Start: rand.IntN(max(len(live), 1)), Shift: rand.IntN(max(len(live), 1)),
		})
		if err != nil {
			return nil, nil, err
		}
		for i, p := range parts {
			current = append(current, move{Topic: name, Partition: p.Partition, Replicas: p.Replicas})
			proposed = append(proposed, move{Topic: name, Partition: p.Partition, Replicas: lists[i]})
		}
	}
	return current, proposed, nil
}
