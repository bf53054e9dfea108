package group

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"
)

// ConsumerGroupsCommand is kafka-consumer-groups
// (org.apache.kafka.tools.consumer.group.ConsumerGroupCommand).
func ConsumerGroupsCommand() *cli.Command {
	flag := func(name, text string) cli.Option { return cli.Option{Name: name, Text: text} }
	return &cli.Command{
		Name: "consumer-groups", Script: "kafka-consumer-groups", Short: "List, describe, reset and delete consumer groups",
		Purpose: "This tool helps to list all consumer groups, describe a consumer group, delete consumer group info, or reset consumer group offsets.",
		Long: "--totals adds the lag of each topic and of the whole group. Lag leaves out the partitions without a commit; " +
			"--describe notes their backlog on standard error, and as uncommittedBacklog and totalBacklog in JSON.",
		Example: []string{
			"barnabas consumer-groups --bootstrap-server localhost:9092 --describe --group g --totals",
			"barnabas consumer-groups --bootstrap-server localhost:9092 --reset-offsets --group g --topic orders --to-earliest --execute",
			"barnabas consumer-groups reset-offsets billing --all-topics --rewind 90m --execute --profile prod",
		},
		Options: []cli.Option{
			flag("all-groups", "Apply to all consumer groups."),
			flag("all-topics", "Consider all topics assigned to a group in the `reset-offsets` process."),
			cli.Bootstrap,
			{Name: "by-duration", Arg: "String: duration", Text: "Reset offsets to offset by duration from current timestamp. Format: 'PnDTnHnMnS'. Under the name barnabas, also 90m or 7d."},
			cli.CommandConfig,
			flag("delete", "Pass in groups to delete topic partition offsets and ownership information over the entire consumer group. For instance --group g1 --group g2"),
			flag("delete-offsets", "Delete offsets of consumer group. Supports one consumer group at the time, and multiple topics."),
			flag("describe", "Describe consumer group and list offset lag (number of messages not yet processed) related to given group."),
			flag("dry-run", "Only show results without executing changes on Consumer Groups. Supported operations: reset-offsets and, under the name barnabas, delete and delete-offsets."),
			flag("execute", "Execute operation. Supported operations: reset-offsets."),
			flag("export", "Export operation execution to a CSV file. Supported operations: reset-offsets."),
			{Name: "from-file", Arg: "String: path to CSV file", Text: "Reset offsets to values defined in CSV file."},
			{Name: "group", Arg: "String: consumer group", Group: true, Text: "The consumer group we wish to act on."},
			flag("list", "List all consumer groups."),
			flag("members", "Describe members of the group."),
			flag("offsets", "Describe the group and list all topic partitions in the group along with their offset lag. This is the default sub-action of --describe."),
			flag("reset-offsets", "Reset offsets of consumer group. Supports one consumer group at the time, and instances should be inactive. Has 2 execution options: --dry-run (the default) to plan which offsets to reset, and --execute to update the offsets. Additionally, the --export option is used to export the results to a CSV format. You must choose one of the following reset specifications: --to-datetime, --by-duration, --to-earliest, --to-latest, --shift-by, --from-file, --to-current, --to-offset. To define the scope use --all-topics or --topic. One scope must be specified unless you use '--from-file'."),
			rewindOption,
			{Name: "shift-by", Arg: "Long: number-of-offsets", Text: "Reset offsets shifting current offset by 'n', where 'n' can be positive or negative."},
			{Name: "state", Arg: "String", Optional: true, Text: "When specified with '--describe', includes the state of the group. When specified with '--list', it displays the state of all groups. It can also be used to list groups with specific states."},
			{Name: "timeout", Arg: "Long: timeout (ms)", Default: "5000", Text: "The timeout that can be set for some use cases."},
			flag("to-current", "Reset offsets to current offset."),
			{Name: "to-datetime", Arg: "String: datetime", Text: "Reset offsets to offset from datetime. Format: 'YYYY-MM-DDTHH:mm:SS.sss', in UTC. Under the name barnabas, also 2026-01-02T12:00:00Z, a date, or an age such as 90m."},
			flag("to-earliest", "Reset offsets to earliest offset."),
			flag("to-latest", "Reset offsets to latest offset."),
			{Name: "to-offset", Arg: "Long: offset", Text: "Reset offsets to a specific offset."},
			{Name: "topic", Arg: "String: topic", Topic: true, Text: "The topic whose consumer group information should be deleted or topic whose should be included in the reset offset process. In `reset-offsets` case, partitions can be specified using this format: `topic1:0,1,2`, where 0,1,2 are the partition to be included in the process. Reset-offsets also supports multiple topic inputs."},
			{Name: "totals", Ours: true, Text: "With --describe, add the lag of each topic and of the group."},
			{Name: "type", Arg: "String", Optional: true, Text: "When specified with '--list', it displays the types of all the groups. It can also be used to list groups with specific types."},
			flag("verbose", "Provide additional information, if any, when describing the group."),
			cli.Yes,
		},
		Run: runConsumerGroups,
	}
}

var (
	groupActions = []string{"list", "describe", "delete", "reset-offsets", "delete-offsets"}
	resetWays    = []string{"to-offset", "shift-by", "to-datetime", "by-duration", "to-earliest", "to-latest", "to-current", "from-file"}
)

const executionException = "java.util.concurrent.ExecutionException: "

const notExecuted = "WARN: No action will be performed as the --execute option is missing.In a future major release, the default behavior of this command will be to prompt the user before executing the reset rather than doing a dry run. You should add the --dry-run option explicitly if you are scripting this command and want to keep the current default behavior without prompting."

// checkGroups is ConsumerGroupCommandOptions.checkArgs.
func checkGroups(c *cli.Call) error {
	a := c.Args
	if a.Count(groupActions...) != 1 {
		return cli.Usage("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets")
	}
	if err := a.Require("bootstrap-server"); err != nil {
		return err
	}
	groups := a.Count("group", "all-groups")
	switch {
	case a.Has("describe"):
		if groups == 0 {
			return cli.Usage("Option [describe] takes one of these options: [reset-offsets], [describe], [delete], [list]")
		}
		if a.Count("members", "offsets", "state") > 1 {
			return cli.Usage("Option [describe] takes at most one of these options: [members], [offsets], [state]")
		}
		if a.Text("state") != "" {
			return cli.Usage("Option [describe] does not take a value for [state]")
		}
	case a.Has("delete"):
		if groups == 0 {
			return cli.Usage("Option [delete] takes one of these options: [all-groups], [group]")
		}
		if a.Has("topic") {
			return cli.Usage("The consumer does not support topic-specific offset deletion from a consumer group.")
		}
	case a.Has("delete-offsets"):
		if !a.Has("group") || !a.Has("topic") {
			return cli.Usage("Option [delete-offsets] takes the following options: [topic], [group]")
		}
	case a.Has("reset-offsets"):
		if a.Has("dry-run") && a.Has("execute") {
			return cli.Usage("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
		}
		if a.Count("dry-run", "execute") == 0 {
			warning := "Nothing is changed without --execute."
			if c.Script {
				warning = notExecuted
			}
			fmt.Fprintln(c.Err, warning)
		}
		if groups == 0 {
			return cli.Usage("Option [reset-offsets] takes one of these options: [all-groups], [group]")
		}
		if err := a.Exclude("rewind", resetWays...); err != nil {
			return err
		}
		for _, way := range resetWays {
			if err := a.Exclude(way, resetWays...); err != nil {
				return err
			}
		}
	}
	if err := a.Exclude("group", "all-groups"); err != nil {
		return err
	}
	if err := a.Exclude("group", "list"); err != nil {
		return err
	}
	return a.Exclude("topic", "list", "describe")
}

func runConsumerGroups(c *cli.Call) error {
	if err := checkGroups(c); err != nil {
		return err
	}
	states, types, err := listFilters(c)
	if err != nil {
		return err
	}
	err = withCluster(c, func(admin cluster) error {
		switch {
		case c.Args.Has("list"):
			return listGroups(c, admin, states, types)
		case c.Args.Has("describe"):
			return onCoordinator(c, func() error { return describeGroups(c, admin) })
		case c.Args.Has("delete"):
			return deleteGroups(c, admin)
		case c.Args.Has("delete-offsets"):
			return onCoordinator(c, func() error { return deleteOffsets(c, admin) })
		}
		var rows []resetRow
		if c.Args.Has("from-file") {
			if rows, err = readResets(c.Args.Text("from-file")); err != nil {
				return err
			}
		}
		return onCoordinator(c, func() error { return resetOffsets(c, admin, rows) })
	})
	// Without an offset the script's name exits with 1 too, so that nothing goes on as if a reset were done.
	if !c.Script || errors.Is(err, groups.ErrUnavailable) {
		return err
	}
	var bad *cli.UsageError
	if err == nil || errors.Is(err, cli.ErrReported) || errors.As(err, &bad) || c.JSON || c.Args.Has("from-file") {
		return err
	}
	fmt.Fprintf(c.Out, "\nError: Executing consumer group command failed due to %s\n", executionException+cli.WithClass(err))
	fmt.Fprintln(c.Err, cli.ErrorText(err))
	c.Hint(err)
	return nil // as Kafka's script: the exit status is 0
}

var groupStates = []string{"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling"}

func listFilters(c *cli.Call) (states, types []string, err error) {
	if !c.Args.Has("list") {
		return nil, nil, nil
	}
	if s := c.Args.Text("state"); s != "" {
		for part := range strings.SplitSeq(s, ",") {
			at := slices.IndexFunc(groupStates, func(g string) bool { return strings.EqualFold(g, strings.TrimSpace(part)) })
			if at < 0 {
				return nil, nil, cli.Usage("Invalid state list '%s'. Valid states are: %s", s, strings.Join(groupStates, ", "))
			}
			states = append(states, groupStates[at])
		}
	}
	if s := c.Args.Text("type"); s != "" {
		for part := range strings.SplitSeq(s, ",") {
			switch strings.ToLower(strings.TrimSpace(part)) {
			case "classic":
				types = append(types, "Classic")
			case "consumer":
				types = append(types, "Consumer")
			default:
				return nil, nil, cli.Usage("Invalid types list '%s'. Valid types are: Consumer, Classic", s)
			}
		}
	}
	return states, types, nil
}

func listGroups(c *cli.Call, admin cluster, states, types []string) error {
	listed, incomplete := admin.ListGroups(c.Context, states...)
	if incomplete != nil && (c.JSON || !cli.PartialFailure(incomplete)) {
		return incomplete
	}
	type group struct {
		Group string `json:"group"`
		State string `json:"state"`
		Type  string `json:"type"`
	}
	groups := []group{}
	width := 25
	for _, g := range listed.Sorted() {
		if g.ProtocolType != "consumer" && g.ProtocolType != "" {
			continue
		}
		kind := "Classic" // also from a broker that names no type
		if strings.EqualFold(g.GroupType, "consumer") {
			kind = "Consumer"
		}
		if types != nil && !slices.Contains(types, kind) {
			continue
		}
		groups = append(groups, group{g.Group, g.State, kind})
		width = max(width, len(g.Group))
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"groups": groups})
	}
	state, kind := c.Args.Has("state"), c.Args.Has("type")
	row := func(g, t, s string) {
		switch {
		case state && kind:
			fmt.Fprintf(c.Out, "%-*s %-20s %-20s\n", width, g, t, s)
		case state:
			fmt.Fprintf(c.Out, "%-*s %-20s\n", width, g, s)
		case kind:
			fmt.Fprintf(c.Out, "%-*s %-20s\n", width, g, t)
		default:
			fmt.Fprintln(c.Out, g)
		}
	}
	if state || kind {
		row("GROUP", "TYPE", "STATE")
	}
	for _, g := range groups {
		row(c.Escape(g.Group), g.Type, g.State)
	}
	return incomplete
}

// groupNames are those of --group, or all.
func groupNames(c *cli.Call, admin cluster) ([]string, error) {
	if !c.Args.Has("all-groups") {
		return c.Args.All("group"), nil
	}
	listed, err := admin.ListGroups(c.Context)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(listed.Groups(), func(name string) bool { return groups.IsShare(listed[name]) || groups.IsStreams(listed[name]) }), nil
}
