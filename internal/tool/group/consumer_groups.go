package group

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ConsumerGroupsCommand is kafka-consumer-groups
// (org.apache.kafka.tools.consumer.group.ConsumerGroupCommand).
func ConsumerGroupsCommand() *cli.Command {
	return &cli.Command{
		Name: "consumer-groups", Script: "kafka-consumer-groups", Short: "List, describe, reset and delete consumer groups",
		Long: "Lag leaves out the partitions without a commit. " +
			"describe notes their backlog on standard error, and as uncommittedBacklog and totalBacklog in JSON.",
		Actions: consumerGroupsActions(),
		Options: append([]cli.Option{
			{Name: "list", Text: "List the consumer groups."},
			{Name: "describe", Text: "Show the lag, members or state of groups."},
			{Name: "reset-offsets", Text: "Move the offsets of groups that have no members."},
			{Name: "delete", Text: "Delete groups that have no members, with their offsets."},
			{Name: "delete-offsets", Text: "Delete one group's offsets in some topics."},
			{Name: "validate-regex", Arg: "pattern", Text: "Check the syntax of a subscription's regular expression, which is that of RE2."},
			groupOption,
			{Name: "all-groups", Text: "Take every consumer group, in place of a named one."},
			{Name: "topic", Arg: "name", Topic: true, Text: "A topic, or some of its partitions, as in orders:0,2. It may be repeated."},
			{Name: "all-topics", Text: "Reset every partition in which the group has an offset."},
			{Name: "offsets", Text: "Show the offset and the lag of each partition. This is the default."},
			{Name: "members", Text: "Show the members in place of the offsets."},
			{Name: "state", Arg: "states", Optional: true, Text: "Show each group's state. With a value such as Stable,Empty, list shows only those groups."},
			{Name: "type", Arg: "types", Optional: true, Text: "Show each group's type. With classic or consumer as its value, show only those groups."},
			{Name: "verbose", Text: "With --members, add the partitions of each."},
			timeoutOption("5000", "It has no effect, and is accepted for Kafka's script."),
			cli.Bootstrap, cli.CommandConfig, totalsOption,
			rewindOption, shiftByOption, byDurationOption, executeOption, exportOption, dryRunOption, cli.Yes,
		}, targetOptions...),
		IgnoresArguments: true,
		Run:              runConsumerGroups,
	}
}

func consumerGroupsActions() []cli.Action {
	return []cli.Action{{
		Word: "list", Summary: "List the consumer groups.", Effect: cli.Reads,
		Options:  []string{"state", "type"},
		Rare:     []string{"timeout"},
		Examples: []string{"barnabas consumer-groups list", "barnabas consumer-groups list --state Empty"},
	}, {
		Word: "describe", Summary: "Show a group's lag in each partition, or its members.", Effect: cli.Reads,
		Operands: "GROUP...", Operand: "group", Several: true,
		Options:  []string{"members", "state", "totals", "verbose", "all-groups"},
		Rare:     []string{"offsets"},
		Texts:    map[string]string{"state": "Show the state and the coordinator in place of the offsets. Here it takes no value."},
		Examples: []string{"barnabas consumer-groups describe billing --totals", "barnabas consumer-groups describe --all-groups --state"},
	}, {
		Word: "reset-offsets", Summary: "Rewind a group so that it reads records again, or move it ahead.",
		Details:  resetDetails + " It needs --all-topics or --topic, and creates a group that does not exist.",
		Operands: "GROUP", Operand: "group", EffectOf: resetEffect,
		Options: slices.Concat(usualTargets, []string{"shift-by", "all-topics", "topic", "execute"}),
		Rare:    slices.Concat(rareTargets, []string{"all-groups", "yes"}),
		Examples: []string{
			"barnabas consumer-groups reset-offsets billing --all-topics --rewind 90m",
			"barnabas consumer-groups reset-offsets billing --topic orders --to-earliest --execute --profile prod",
		},
	}, {
		Word: "delete-offsets", Summary: "Delete a group's offsets in topics that it no longer reads.",
		Operands: "GROUP --topic NAME", Operand: "group",
		Options:  []string{"topic", "dry-run", "yes"},
		Examples: []string{"barnabas consumer-groups delete-offsets billing --topic orders:1 --profile prod"},
	}, {
		Word: "delete", Summary: "Delete a group that has no members, with its offsets.",
		Operands: "GROUP", Operand: "group",
		Options:  []string{"all-groups", "dry-run", "yes"},
		Examples: []string{"barnabas consumer-groups delete billing --profile prod"},
	}, {
		Word: "validate-regex", Summary: "Check a regular expression for a subscription. It needs no broker.", Effect: cli.Reads,
		Operands: "PATTERN", Operand: "validate-regex",
		Examples: []string{"barnabas consumer-groups --validate-regex 'orders.*'"},
	}}
}

const executionException = "java.util.concurrent.ExecutionException: "

// checkGroups rejects the command lines that Kafka's ConsumerGroupCommandOptions.checkArgs does.
func checkGroups(c *cli.Call) error {
	a := c.Args
	if err := cmp.Or(checkAction(a), a.Require("bootstrap-server")); err != nil {
		return err
	}

	var err error
	switch {
	case a.Has("describe"):
		err = cmp.Or(checkGroupNamed(a), checkView(a))
	case a.Has("delete"):
		err = checkGroupNamed(a)
		if err == nil && a.Has("topic") {
			err = cli.Terse("delete removes whole groups. For the offsets of one --topic, use --delete-offsets.")
		}
	case a.Has("delete-offsets"):
		err = a.Require("group", "topic")
	case a.Has("reset-offsets"):
		err = cmp.Or(a.Exclude("dry-run", "execute"), checkGroupNamed(a), a.Exclude("rewind", resetWays...), checkAtMostOne(a, resetWays...))
	}
	return cmp.Or(err, a.Exclude("group", "all-groups", "list"), a.Exclude("topic", "list", "describe"))
}

// validateRegex prints its verdict as Kafka's script does, which succeeds for an invalid expression too.
func validateRegex(c *cli.Call) error {
	if err := c.Args.Exclude("validate-regex", groupActions...); err != nil {
		return err
	}
	pattern := c.Args.Text("validate-regex")
	if pattern == "" {
		return cli.Usage("--validate-regex needs a value.")
	}

	_, err := regexp.Compile(pattern)
	switch {
	case err != nil && c.Script:
		c.Printf("The regular expression `%s` is invalid: %v.\n", pattern, err)
	case err != nil:
		return cli.Errorf("The regular expression `%s` is invalid: %v.", pattern, err)
	case c.JSON:
		return c.PrintJSON(map[string]any{"pattern": pattern, "valid": true})
	default:
		c.Printf("The regular expression `%s` is valid.\n", pattern)
	}
	return nil
}

func runConsumerGroups(c *cli.Call) error {
	if c.Args.Has("validate-regex") {
		return validateRegex(c)
	}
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
		case c.Args.Has("describe") && namesSeveral(c.Args):
			return describeEach(c, admin, c.Args.All("group"), describeConsumers)
		case c.Args.Has("describe"):
			return onCoordinator(c, func() error { return describeGroups(c, admin) })
		case c.Args.Has("delete"):
			return deleteGroups(c, admin)
		case c.Args.Has("delete-offsets"):
			return onCoordinator(c, func() error { return deleteOffsets(c, admin) })
		case !c.Args.Has("reset-offsets"):
			return cli.ErrUnhandledAction
		}
		var rows []resetRow
		if c.Args.Has("from-file") {
			if rows, err = readFromFile(c); err != nil {
				return err
			}
		}
		return onCoordinator(c, func() error { return resetOffsets(c, admin, rows) })
	})
	if c.Args.Has("reset-offsets") && c.Args.Count("dry-run", "execute") == 0 && err == nil {
		notePreview(c)
	}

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
				return nil, nil, badStates(s, groupStates)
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
				return nil, nil, cli.Terse("--type takes a list of Classic or Consumer, not %q.", s)
			}
		}
	}
	return states, types, nil
}

func listGroups(c *cli.Call, admin cluster, states, types []string) error {
	listed, err := admin.listGroups(c.Context, c, nil, states...)
	if err != nil {
		return err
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
	return nil
}

// groupNames are those of --group, or all.
func groupNames(c *cli.Call, admin cluster) ([]string, error) {
	if !c.Args.Has("all-groups") {
		return c.Args.All("group"), nil
	}
	listed, err := admin.listGroups(c.Context, c, func(g kadm.ListedGroup) bool { return !groups.IsShare(g) && !groups.IsStreams(g) })
	return listed.Groups(), err
}
