package group

import (
	"cmp"
	"slices"

	"barnabas/internal/tool/cli"
)

var groupTypes = []string{"classic", "consumer", "share", "streams"}

const howToRewind = "The targets are --to-earliest, --rewind 90m, --to-latest, --to-offset OFFSET and --to-datetime TIME, " +
	"for all of the group's topics or for each --topic. To read everything again: " +
	"barnabas groups reset-offsets GROUP --to-earliest --execute --bootstrap-server HOST:PORT"

// GroupsCommand is kafka-groups (org.apache.kafka.tools.GroupsCommand), which only lists. Under the
// name barnabas it also does what the commands for the single types have in common.
func GroupsCommand() *cli.Command {
	listing := []cli.Option{
		cli.Bootstrap, cli.CommandConfig,
		{Name: "consumer", Text: "Show only consumer groups, of either protocol, and those of standalone consumers."},
		{Name: "group-type", Arg: "type", Values: groupTypes, Text: "Show only groups of this type: classic, consumer, share or streams."},
		{Name: "list", Text: "List the groups."},
		{Name: "protocol", Arg: "name", Text: "Show only groups of this protocol type, such as connect."},
		{Name: "share", Text: "Show only share groups."},
		{Name: "streams", Text: "Show only streams groups."},
	}
	ours := append([]cli.Option{
		{Name: "describe", Text: "Show the lag, members or state of groups."},
		{Name: "reset-offsets", Text: "Move a group's offsets."},
		{Name: "delete", Text: "Delete groups with their offsets."},
		{Name: "long", Aliases: []string{"l"}, Text: "Add each group's state and lag. A dash stands for no offsets, or for what is denied or unavailable."},
		groupOption,
		{Name: "all-groups", Text: "Describe every group."},
		{Name: "offsets", Text: "Show the offset and the lag of each partition. This is the default."},
		{Name: "members", Text: "Show the members in place of the offsets."},
		{Name: "state", Text: "Show the state and the coordinator in place of the offsets."},
		{Name: "totals", Text: "For a consumer group, add the lag of each topic and of the group."},
		{Name: "verbose", Aliases: []string{"v"}, Text: "Add the epochs and the assignments that the group's type has."},
		{Name: "topic", Arg: "name", Topic: true, Text: "Reset only this topic, or some of its partitions, as in orders:0,2. It may be repeated."},
		{Name: "all-topics", Text: "Reset only the partitions that have an offset."},
		timeoutOption("30000", "How long to wait for each response about a share or streams group."),
		rewindOption, shiftByOption, byDurationOption, executeOption, exportOption, cli.DryRun, cli.Yes,
	}, targetOptions...)
	for i := range ours {
		ours[i] = ours[i].OutsideScript()
	}

	return &cli.Command{
		Name: "groups", Script: "kafka-groups", Release: "4.4.0", Short: "List groups of any type, show their lag, rewind or delete them",
		Long: "It finds out a group's type, and then shows the tables of consumer-groups, share-groups or streams-groups. " +
			"Those commands also delete single offsets, and set the first offsets of a new group. Kafka's script only lists.",
		Actions: groupsActions(),
		Options: slices.Concat(listing, ours),
		Instead: map[string]string{
			"create": "A group exists once it has a member, as after \"barnabas consume TOPIC -g GROUP --bootstrap-server HOST:PORT\". " +
				"For a queue, see \"barnabas share-groups create --help\".",
			"delete-offsets":   "consumer-groups, share-groups and streams-groups each have it.",
			"rewind":           howToRewind,
			"--to":             howToRewind,
			"--topics":         "Use --topic, once for each topic. " + howToRewind,
			"--from-beginning": howToRewind,
		},
		IgnoresArguments: true,
		Run:              runGroups,
	}
}

func groupsActions() []cli.Action {
	return []cli.Action{{
		Word: "list", Summary: "List the groups with their types, and with -l their state and lag.", Effect: cli.Reads,
		Options:  []string{"long", "consumer", "share", "streams", "group-type", "protocol"},
		Examples: []string{"barnabas groups list -l", "barnabas groups list --consumer -o json"},
	}, {
		Word: "describe", Aliases: []string{"lag"}, Summary: "Show a group's lag in each partition, or its members.", Effect: cli.Reads,
		Operands: "GROUP...", Operand: "group", Several: true,
		Options:  []string{"members", "state", "totals", "verbose", "all-groups"},
		Rare:     []string{"offsets", "timeout"},
		Examples: []string{"barnabas groups describe billing", "barnabas groups describe billing audit --members"},
	}, {
		Word: "reset-offsets", Aliases: []string{"reset", "seek"}, Summary: "Rewind a group so that it reads records again, or move it ahead.",
		Details: resetDetails + " It moves the group in all its topics, unless --topic names some. " +
			"On a terminal, it asks before it moves several that no option selects.",
		Operands: "GROUP", Operand: "group", EffectOf: resetEffect,
		Options: slices.Concat(usualTargets, []string{"shift-by", "topic", "execute"}),
		Rare:    slices.Concat(rareTargets, []string{"all-topics", "timeout", "yes"}),
		Examples: []string{
			"barnabas groups reset-offsets billing --to-earliest --execute -b localhost:9092",
			"barnabas groups reset-offsets billing --rewind 90m",
			"barnabas groups reset-offsets billing --topic orders:0 --to-offset 2 --execute --profile prod",
		},
	}, {
		Word: "delete", Summary: "Delete a group that has no members, with its offsets.",
		Details:  "The topics stay. To delete the internal topics of a streams group with it, use streams-groups.",
		Operands: "GROUP", Operand: "group",
		Options: []string{"group", "dry-run", "yes"},
		Texts:   map[string]string{"group": "The group, in place of GROUP. Repeat it to delete several."},
		Examples: []string{
			"barnabas groups delete billing --dry-run",
			"barnabas groups delete -g billing -g audit -b localhost:9092",
		},
	}}
}

func runGroups(c *cli.Call) error {
	a := c.Args
	if c.Script {
		return listAllGroups(c)
	}
	if err := checkGroupsLine(c); err != nil {
		return err
	}

	switch {
	case a.Has("describe"):
		return withCluster(c, func(admin cluster) error { return describeAnyGroups(c, admin) })
	case a.Has("reset-offsets"):
		return withCluster(c, func(admin cluster) error { return resetAnyGroup(c, admin) })
	case a.Has("delete"):
		return withCluster(c, func(admin cluster) error { return deleteAnyGroups(c, admin) })
	}
	return listAllGroups(c)
}

func checkGroupsLine(c *cli.Call) error {
	a := c.Args
	if err := checkOneOf(a, "an action", c.Command.ActionWords()...); err != nil {
		return err
	}

	// An option that was ignored could make a deletion or a reset wider than it was meant.
	action := c.Command.Actions[slices.IndexFunc(c.Command.Actions, func(action cli.Action) bool { return a.Has(action.Word) })]
	for _, option := range c.Command.Options {
		if a.Has(option.Name) && option.Name != action.Word && !action.Takes(option.Name) && !cli.IsShared(option.Name) {
			return cli.Usage("%s does not take --%s.", action.Word, option.Name)
		}
	}

	_, _, err := a.Integer("timeout", 32)
	switch {
	case a.Has("list"):
	case slices.Contains(a.All("group"), ""):
		err = cli.Usage("The name of the group is empty.")
	case a.Has("describe"):
		err = cmp.Or(err, checkGroupNamed(a), checkView(a))
	case !a.Has("group"):
		err = cli.Usage("Name a group.")
	case a.Has("reset-offsets"):
		_, repeated := a.One("group")
		err = cmp.Or(err, repeated, checkTarget(c), a.Exclude("dry-run", "execute"), checkAtMostOne(a, "topic", "all-topics", "from-file"))
	}
	return cmp.Or(err, a.Require("bootstrap-server"))
}
