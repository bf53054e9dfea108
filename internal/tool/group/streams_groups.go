package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"
)

// StreamsGroupsCommand is kafka-streams-groups (org.apache.kafka.tools.streams.StreamsGroupCommand).
func StreamsGroupsCommand() *cli.Command {
	return &cli.Command{
		Name: "streams-groups", Script: "kafka-streams-groups", Release: "4.4.0", Short: "List, describe, reset and delete streams groups",
		Long:    "The name of a streams group is the application.id of its Kafka Streams application.",
		Actions: streamsGroupsActions(),
		Options: append([]cli.Option{
			{Name: "list", Text: "List the streams groups."},
			{Name: "describe", Text: "Show the lag, members or state of groups."},
			{Name: "reset-offsets", Text: "Move the offsets of groups that have no members."},
			{Name: "delete", Text: "Delete groups that have no members, with their offsets and topologies."},
			{Name: "delete-offsets", Text: "Delete one group's offsets in some input topics."},
			groupOption,
			{Name: "all-groups", Text: "Take every streams group, in place of a named one."},
			{Name: "input-topic", Arg: "name", Topic: true, Text: "An input topic, or some of its partitions, as in orders:0,2. It may be repeated."},
			{Name: "all-input-topics", Text: "Take every partition of the topology's sources in which the group has an offset."},
			{Name: "delete-all-internal-topics", Text: "Also delete the group's changelog and repartition topics."},
			{Name: "delete-internal-topic", Arg: "name", Topic: true, Text: "After a reset, delete this changelog or repartition topic of the group."},
			{Name: "offsets", Text: "Show the lag of each input partition. This is the default."},
			{Name: "members", Text: "Show the members and their tasks in place of the offsets."},
			{Name: "state", Arg: "states", Optional: true, Text: "Show each group's state. With a value such as Stable,NotReady, list shows only those groups."},
			{Name: "topology", Text: "This fails, because only a plugin of Kafka stores that description. The JSON of describe has the subtopologies."},
			{Name: "verbose", Text: "Add the epochs, the offsets and the target assignments."},
			timeoutOption("30000", "How long to wait for a group's description."),
			{Name: "execute", Text: "Make the reset."},
			cli.Bootstrap, cli.CommandConfig,
			rewindOption, shiftByOption, byDurationOption, exportOption, dryRunOption, cli.Yes,
		}, targetOptions...),
		IgnoresArguments: true,
		Run:              runStreamsGroups,
	}
}

func streamsGroupsActions() []cli.Action {
	return []cli.Action{{
		Word: "list", Summary: "List the streams groups.", Effect: cli.Reads,
		Options:  []string{"state"},
		Examples: []string{"barnabas streams-groups list --state"},
	}, {
		Word: "describe", Summary: "Show a group's lag in each input partition, or its members.", Effect: cli.Reads,
		Operands: "GROUP...", Operand: "group", Several: true,
		Options:  []string{"members", "state", "verbose", "all-groups"},
		Rare:     []string{"offsets", "topology", "timeout"},
		Texts:    map[string]string{"state": "Show the state and the coordinator in place of the offsets. Here it takes no value."},
		Examples: []string{"barnabas streams-groups describe wordcount --verbose"},
	}, {
		Word: "reset-offsets", Summary: "Rewind a group so that it processes its input again, or move it ahead.",
		Details:  "Stop the application first. It needs --all-input-topics or --input-topic, and either --dry-run or --execute.",
		Operands: "GROUP", Operand: "group",
		Options: slices.Concat(usualTargets, []string{"all-input-topics", "input-topic", "delete-all-internal-topics", "dry-run", "execute"}),
		Rare:    []string{"shift-by", "to-datetime", "by-duration", "from-file", "to-current", "export", "delete-internal-topic", "all-groups", "timeout", "yes"},
		Examples: []string{
			"barnabas streams-groups reset-offsets wordcount --all-input-topics --to-earliest --dry-run",
			"barnabas streams-groups reset-offsets wordcount --input-topic orders --to-earliest --execute --profile prod",
		},
	}, {
		Word: "delete-offsets", Summary: "Delete a group's offsets in some input topics.",
		Operands: "GROUP", Operand: "group",
		Options:  []string{"input-topic", "all-input-topics", "dry-run", "yes"},
		Rare:     []string{"timeout"},
		Examples: []string{"barnabas streams-groups delete-offsets wordcount --input-topic orders --profile prod"},
	}, {
		Word: "delete", Summary: "Delete a group that has no members, with its offsets and its topology.",
		Operands: "GROUP", Operand: "group",
		Options:  []string{"delete-all-internal-topics", "all-groups", "dry-run", "yes"},
		Rare:     []string{"timeout"},
		Examples: []string{"barnabas streams-groups delete wordcount --delete-all-internal-topics --profile prod"},
	}}
}

var streamsStates = []string{"Empty", "NotReady", "Stable", "Assigning", "Reconciling", "Dead"}

// checkStreamsGroups returns the first usage error in the options of streams-groups. The dry run of
// a reset accepts the options that delete internal topics, as --execute does. When run as Kafka's
// script, the command rejects --dry-run for a deletion.
func checkStreamsGroups(c *cli.Call) error {
	a := c.Args
	err := checkAction(a)
	if !a.Has("list") {
		err = cmp.Or(err, checkGroupNamed(a))
	}

	resets := a.Has("reset-offsets")
	executesReset := resets && (a.Has("execute") || c.DryRun() && !c.Script)
	badScope := checkOneOf(a, "the topics", "all-input-topics", "input-topic")
	switch {
	case err != nil:
	case a.Has("describe"):
		err = checkView(a)
	case a.Has("delete") && a.Has("input-topic"):
		err = cli.Terse("delete removes whole groups. For the offsets of one --input-topic, use --delete-offsets.")
	case a.Has("delete-offsets") && len(a.All("group")) != 1:
		err = cli.Usage("delete-offsets takes one group.")
	case a.Has("delete-offsets"):
		err = badScope
	case resets && a.Count("dry-run", "execute") != 1:
		err = cli.Usage("A reset needs either --dry-run or --execute.")
	case resets && a.Has("from-file"):
		err = checkTarget(c)
	case resets:
		err = cmp.Or(checkTarget(c), badScope)
	}

	switch {
	case err != nil:
		return err
	case a.Has("delete-all-internal-topics") && !a.Has("delete") && !executesReset:
		return cli.Usage("--delete-all-internal-topics is only for a deletion, or for a reset with --execute.")
	case a.Has("delete-internal-topic") && !executesReset:
		return cli.Usage("--delete-internal-topic is only for a reset with --execute.")
	}

	_, _, err = a.Integer("timeout", 32)
	err = cmp.Or(err, a.Require("bootstrap-server"), a.Exclude("group", "list"), a.Exclude("input-topic", "list", "describe"))
	if err == nil && c.Script {
		return a.Exclude("dry-run", "delete", "delete-offsets")
	}
	return err
}

// streamsTool is one run of streams-groups.
type streamsTool struct {
	*cli.Call
	admin cluster
}

func runStreamsGroups(c *cli.Call) error {
	if err := checkStreamsGroups(c); err != nil {
		return err
	}
	return withCluster(c, func(admin cluster) error {
		t := streamsTool{c, admin}
		if c.Args.Has("list") {
			return t.list()
		}

		names := c.Args.All("group")
		if c.Args.Has("all-groups") {
			listed, err := admin.listGroups(c.Context, c, groups.IsStreams)
			if err != nil {
				return err
			}
			names = listed.Groups()
		}

		switch {
		case c.Args.Has("describe") && namesSeveral(c.Args):
			return describeEach(c, admin, names, describeStreams)
		case c.Args.Has("describe"):
			return t.describe(names)
		case c.Args.Has("delete"):
			return t.delete(names)
		case c.Args.Has("delete-offsets"):
			return t.deleteOffsets(names[0])
		case c.Args.Has("reset-offsets"):
			return t.resetOffsets(names)
		}
		return cli.ErrUnhandledAction
	})
}

// find describes a group within --timeout.
func (t streamsTool) find(name string) (g *groups.StreamsGroup, err error) {
	millis, _ := cli.Atoi(t.Args.Text("timeout")) // the command has checked it
	ctx, cancel := context.WithTimeout(t.Context, time.Duration(millis)*time.Millisecond)
	defer cancel()
	g, err = groups.FindStreams(ctx, t.admin.kafka, name)
	return g, withNearestGroup(t.Call, t.admin, name, err)
}

func (t streamsTool) list() error {
	states := strings.FieldsFunc(t.Args.Text("state"), func(r rune) bool { return r == ',' || r == ' ' })
	for _, state := range states {
		if !slices.ContainsFunc(streamsStates, func(known string) bool { return strings.EqualFold(known, state) }) {
			return badStates(t.Args.Text("state"), streamsStates)
		}
	}
	listed, err := t.admin.listGroups(t.Context, t.Call, groups.IsStreams, states...)
	if err != nil {
		return err
	}
	groups := []map[string]string{}
	rows := [][]string{{"GROUP", "STATE"}}
	for _, g := range listed.Sorted() {
		groups = append(groups, map[string]string{"group": g.Group, "state": g.State})
		rows = append(rows, []string{g.Group, g.State})
	}
	switch {
	case t.JSON:
		return t.PrintJSON(map[string]any{"groups": groups})
	case t.Args.Has("state"):
		t.PrintColumns(15, rows)
	default:
		for _, name := range listed.Groups() {
			fmt.Fprintln(t.Out, t.Escape(name))
		}
	}
	return nil
}
