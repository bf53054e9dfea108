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

	"github.com/twmb/franz-go/pkg/kadm"
)

// StreamsGroupsCommand is kafka-streams-groups (org.apache.kafka.tools.streams.StreamsGroupCommand).
func StreamsGroupsCommand() *cli.Command {
	flag := func(name, text string) cli.Option { return cli.Option{Name: name, Text: text} }
	return &cli.Command{
		Name: "streams-groups", Script: "kafka-streams-groups", Release: "4.4.0", Short: "List, describe, reset and delete streams groups",
		Purpose: "This tool helps to list, describe, delete and manage the offsets of streams groups.",
		Example: []string{
			"barnabas streams-groups --bootstrap-server localhost:9092 --list --state",
		},
		Options: []cli.Option{
			flag("all-groups", "Apply to all streams groups."),
			flag("all-input-topics", "With --reset-offsets or --delete-offsets, apply to all source topics of the group's topology."),
			cli.Bootstrap,
			{Name: "by-duration", Arg: "String: duration", Text: "Reset to the offset at this time before now. Format: 'PnDTnHnMnS'. Under the name barnabas, also 90m or 7d."},
			cli.CommandConfig,
			flag("delete", "Delete streams groups that have no members, with their offsets and topologies."),
			flag("delete-all-internal-topics",
				"With --delete, or --reset-offsets --execute, also delete the group's changelog and repartition topics."),
			{Name: "delete-internal-topic", Arg: "String", Topic: true,
				Text: "With --reset-offsets --execute, also delete this changelog or repartition topic of the group."},
			flag("delete-offsets", "Delete the offsets that one streams group has of its input topics."),
			flag("describe", "Show the lag, members or state of streams groups."),
			flag("dry-run", "With --reset-offsets, show the new offsets without setting them. Under the name barnabas, it also previews --delete and --delete-offsets."),
			rewindOption,
			flag("execute", "With --reset-offsets, set the new offsets."),
			flag("export", "With --reset-offsets, print the new offsets as CSV."),
			{Name: "from-file", Arg: "String: path to CSV file", Text: "Reset to the offsets in a CSV file."},
			{Name: "group", Arg: "String: streams group", Group: true, Text: "The group, which is the application.id."},
			{Name: "input-topic", Arg: "String: topic", Topic: true,
				Text: "A topic whose offsets are reset or deleted. For some partitions, write topic:0,1,2."},
			flag("list", "List all streams groups."),
			flag("members", "With --describe, show the members and their tasks."),
			flag("offsets", "With --describe, show the lag of each input partition. This is the default."),
			flag("reset-offsets", "Set the offsets of a streams group that has no members. It needs --dry-run or --execute."),
			{Name: "shift-by", Arg: "Long: number-of-offsets", Text: "Move the offsets by this number, which may be negative."},
			{Name: "state", Arg: "String", Optional: true,
				Text: "With --describe, show the group's state. With --list, show the states, or only the groups in the given ones: " +
					strings.Join(streamsStates, ", ") + "."},
			{Name: "timeout", Arg: "Long: timeout (ms)", Default: "30000", Text: "How long to wait for a group's description."},
			flag("to-current", "Reset to the current offset."),
			{Name: "to-datetime", Arg: "String: datetime", Text: "Reset to the offset at a time. Format: 'YYYY-MM-DDThh:mm:ss.sss', in UTC. Under the name barnabas, also 2026-01-02T12:00:00Z, a date, or an age such as 90m."},
			flag("to-earliest", "Reset to the earliest offset."),
			flag("to-latest", "Reset to the latest offset."),
			{Name: "to-offset", Arg: "Long: offset", Text: "Reset to this offset."},
			flag("topology", "With --describe, show the topology description that a plugin of Kafka stores. "+
				"Without one this fails; --describe --output json has the subtopologies."),
			flag("verbose", "With --describe, also show epochs, offsets and target assignments."),
			cli.Yes,
		},
		Run: runStreamsGroups,
	}
}

var streamsStates = []string{"Empty", "NotReady", "Stable", "Assigning", "Reconciling", "Dead"}

func checkStreamsGroups(c *cli.Call) error {
	a := c.Args
	if a.Count(groupActions...) != 1 {
		return cli.Usage("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.")
	}
	resets := a.Has("reset-offsets")
	executesReset := resets && (a.Has("execute") || c.DryRun())
	hasScope := a.Count("input-topic", "all-input-topics") == 1
	switch {
	case !a.Has("list") && a.Count("group", "all-groups") != 1:
		return cli.Usage("Exactly one of --group and --all-groups is required.")
	case a.Has("describe") && (a.Count("members", "offsets", "state", "topology") > 1 || a.Text("state") != ""):
		return cli.Usage("Option [describe] takes at most one of these options, without a value: [members], [offsets], [state], [topology]")
	case a.Has("delete") && a.Has("input-topic"):
		return cli.Usage("Kafka Streams does not support topic-specific offset deletion from a streams group.")
	case a.Has("delete-offsets") && (len(a.All("group")) != 1 || !hasScope):
		return cli.Usage("Option [delete-offsets] takes one [group] and one of these options: [all-input-topics], [input-topic]")
	case resets && a.Count("dry-run", "execute") != 1:
		return cli.Usage("Option [reset-offsets] takes exactly one of [execute] and [dry-run]")
	case resets && countScenarios(a) != 1:
		return cli.Usage("Option [reset-offsets] requires one of the following scenarios: --%s", strings.Join(resetWays, ", --"))
	case resets && !hasScope && !a.Has("from-file"):
		return cli.Usage("One of the reset scopes should be defined: --all-input-topics, --input-topic.")
	case a.Has("delete-all-internal-topics") && !a.Has("delete") && !executesReset:
		return cli.Usage("Option [delete-all-internal-topics] takes [delete], or [reset-offsets] with [execute].")
	case a.Has("delete-internal-topic") && !executesReset:
		return cli.Usage("Option [delete-internal-topic] takes [reset-offsets] with [execute].")
	}
	_, _, err := a.Integer("timeout", 32)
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
			listed, err := t.listed()
			if err != nil {
				return err
			}
			names = listed.Groups()
		}
		switch {
		case c.Args.Has("describe"):
			return t.describe(names)
		case c.Args.Has("delete"):
			return t.delete(names)
		case c.Args.Has("delete-offsets"):
			return t.deleteOffsets(names[0])
		}
		return t.resetOffsets(names)
	})
}

func (t streamsTool) listed(states ...string) (kadm.ListedGroups, error) {
	listed, err := t.admin.ListGroups(t.Context, states...)
	for name, g := range listed {
		if !groups.IsStreams(g) {
			delete(listed, name)
		}
	}
	return listed, err
}

// find describes a group within --timeout.
func (t streamsTool) find(name string) (g *groups.StreamsGroup, err error) {
	millis, _ := cli.Atoi(t.Args.Text("timeout")) // checkStreamsGroups has checked it
	ctx, cancel := context.WithTimeout(t.Context, time.Duration(millis)*time.Millisecond)
	defer cancel()
	g, err = groups.FindStreams(ctx, t.admin.kafka, name)
	return g, withNearestGroup(t.Call, t.admin, name, err)
}

func (t streamsTool) list() error {
	states := strings.FieldsFunc(t.Args.Text("state"), func(r rune) bool { return r == ',' || r == ' ' })
	for _, state := range states {
		if !slices.ContainsFunc(streamsStates, func(known string) bool { return strings.EqualFold(known, state) }) {
			return cli.Usage("Invalid state list '%s'. Valid states are: %s", t.Args.Text("state"), strings.Join(streamsStates, ", "))
		}
	}
	listed, err := t.listed(states...)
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
