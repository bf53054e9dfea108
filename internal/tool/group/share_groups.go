package group

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/queues"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ShareGroupsCommand is kafka-share-groups
// (org.apache.kafka.tools.consumer.group.ShareGroupCommand).
func ShareGroupsCommand() *cli.Command {
	ours := func(name, arg, text string) cli.Option {
		return cli.Option{Name: name, Arg: arg, Text: text}.OutsideScript()
	}
	return &cli.Command{
		Name: "share-groups", Script: "kafka-share-groups", Release: "4.4.0", Short: "Create and manage work queues, and replay their dead letters",
		Long: "create sets up a work queue: the topic if it is missing, a start at the earliest record, a backoff, and the dead-letter topic " +
			"dlq.GROUP with copies and no expiry. It keeps the configs that the group has, and a repeat changes only what its options name.\n" +
			"replay commits its progress in the consumer group GROUP.replay, deletes nothing, and exits with 1 if it cannot send a letter.",
		Actions: shareGroupsActions(),
		Options: append([]cli.Option{
			ours("create", "", "Set up the group as a work queue on --topic."),
			{Name: "list", Text: "List the share groups."},
			{Name: "describe", Text: "Show the offsets, members or state of groups."},
			ours("replay", "", "Send the group's dead letters back to their topics."),
			{Name: "reset-offsets", Text: "Move the start offsets of groups that have no members."},
			{Name: "delete", Text: "Delete groups that have no members, with their offsets."},
			{Name: "delete-offsets", Text: "Delete one group's offsets in some topics."},
			groupOption,
			{Name: "all-groups", Text: "Take every share group, in place of a named one."},
			{Name: "topic", Arg: "name", Topic: true, Text: "A topic. A reset also takes some of its partitions, as in jobs:0,2."},
			{Name: "all-topics", Text: "Reset every partition in which the group has an offset."},
			ours("attempts", "count", "The most deliveries of a job. The brokers' default is 5."),
			ours("backoff", "duration", "The pause before a job's second attempt, which doubles with each further one. A new queue has "+queues.DefaultBackoff.String()+"."),
			cli.Option{Name: "config", Aliases: []string{"c"}, Arg: "name=value", Property: true,
				Text: "A config of the topic, if it is missing, such as retention.bytes=1GiB. It can be repeated."}.OutsideScript(),
			ours("dead-letter-topic", "name", "The dead-letter topic, in place of dlq.GROUP."),
			ours("delay", "duration", "How long each job waits before its first attempt. 0s removes the delay."),
			ours("lock-duration", "duration", "The time that a worker has to finish a job or to renew its lock. The brokers' default is 30s."),
			cli.Option{Name: "partitions", Aliases: []string{"p"}, Arg: "count", Text: "The partitions of the topic, if it is missing."}.OutsideScript(),
			{Name: "offsets", Text: "Show the start offset and the lag of each partition. This is the default."},
			{Name: "members", Text: "Show the members in place of the offsets."},
			{Name: "state", Arg: "states", Optional: true, Text: "Show each group's state. With a value such as Stable,Empty, list shows only those groups."},
			{Name: "verbose", Text: "Add the epochs."},
			timeoutOption("30000", "How long to wait for each response of the brokers."),
			cli.Bootstrap, cli.CommandConfig,
			rewindOption, byDurationOption.OutsideScript(), executeOption, exportOption, dryRunOption, cli.Yes,
		}, targetOptions...),
		IgnoresArguments: true,
		Run:              runShareGroups,
	}
}

// shareGroupsActions declares the actions of "barnabas share-groups", with the options and the help
// of each. runShareGroups carries them out.
func shareGroupsActions() []cli.Action {
	return []cli.Action{{
		Word: "create", Summary: "Set up a work queue, with retries and a dead-letter topic.", Effect: cli.Adds,
		Details:  "It creates the topic if that is missing. The group starts at the oldest record. A repeat changes only what its options name, and then needs a named cluster.",
		Operands: "GROUP --topic NAME", Operand: "group",
		Options:  []string{"topic", "partitions", "config", "attempts", "backoff", "delay", "lock-duration", "dead-letter-topic", "dry-run"},
		Texts:    map[string]string{"topic": "The topic that holds the jobs."},
		Examples: []string{"barnabas share-groups create workers --topic jobs -p 3", "barnabas share-groups create workers --topic jobs --attempts 8 --backoff 5s --profile prod"},
	}, {
		Word: "list", Summary: "List the share groups.", Effect: cli.Reads,
		Options:  []string{"state"},
		Rare:     []string{"timeout"},
		Examples: []string{"barnabas share-groups list --state"},
	}, {
		Word: "describe", Summary: "Show how many jobs are waiting, in flight and dead-lettered, or the members.", Effect: cli.Reads,
		Operands: "GROUP...", Operand: "group", Several: true,
		Options:  []string{"members", "state", "verbose", "all-groups"},
		Rare:     []string{"offsets", "timeout"},
		Texts:    map[string]string{"state": "Show the state and the coordinator in place of the offsets. Here it takes no value."},
		Examples: []string{"barnabas share-groups describe workers"},
	}, {
		Word: "replay", Summary: "Send a group's dead letters back to their topics.", Effect: cli.Adds,
		Details:  "Each is sent at least once, as a new record that other groups see too. The next replay goes on where this one ends.",
		Operands: "GROUP", Operand: "group",
		Options:  []string{"dry-run", "yes"},
		Rare:     []string{"timeout"},
		Examples: []string{"barnabas share-groups replay workers --dry-run", "barnabas share-groups replay workers"},
	}, {
		Word: "reset-offsets", Summary: "Rewind a group so that it gets records again, or move it ahead.",
		Details:  resetDetails + " It needs --all-topics or --topic, and discards the delivery state of the partitions' records.",
		Operands: "GROUP", Operand: "group", EffectOf: resetEffect,
		Options:  slices.Concat(usualTargets, []string{"all-topics", "topic", "execute"}),
		Rare:     slices.Concat(rareTargets, []string{"all-groups", "timeout", "yes"}),
		Examples: []string{"barnabas share-groups reset-offsets workers --topic jobs --to-earliest --execute --profile prod"},
	}, {
		Word: "delete-offsets", Summary: "Delete a group's offsets in whole topics.",
		Operands: "GROUP --topic NAME", Operand: "group",
		Options:  []string{"topic", "dry-run", "yes"},
		Rare:     []string{"timeout"},
		Texts:    map[string]string{"topic": "A topic. It may be repeated."},
		Examples: []string{"barnabas share-groups delete-offsets workers --topic jobs --profile prod"},
	}, {
		Word: "delete", Summary: "Delete a group that has no members, with its offsets.",
		Operands: "GROUP", Operand: "group",
		Options:  []string{"all-groups", "dry-run", "yes"},
		Rare:     []string{"timeout"},
		Examples: []string{"barnabas share-groups delete workers --profile prod"},
	}}
}

// checkQueueAction checks the actions that Kafka's script lacks.
func checkQueueAction(a *cli.Args) error {
	if len(a.All("group")) != 1 || strings.TrimSpace(a.Text("group")) == "" {
		return cli.Usage("Name one share group.")
	}

	others := slices.Concat(groupActions, resetWays,
		[]string{"all-groups", "all-topics", rewindOption.Name, "execute", "export", "members", "offsets", "state"})
	return cmp.Or(a.Require("bootstrap-server"), a.Exclude("create", others...), a.Exclude("replay", append(others, "create", "topic")...))
}

func checkShareGroups(c *cli.Call) error {
	a := c.Args
	for _, option := range queueSettings {
		if a.Has(option) && !a.Has("create") {
			return cli.Usage("--%s is only for create.", option)
		}
	}
	if a.Count("create", "replay") > 0 {
		return checkQueueAction(a)
	}

	err := checkAction(a)
	if !a.Has("list") {
		err = cmp.Or(err, checkGroupNamed(a))
	}
	switch {
	case err != nil:
	case a.Has("describe"):
		err = checkView(a)
	case a.Has("delete-offsets") && (len(a.All("group")) != 1 || !a.Has("topic")):
		err = cli.Usage("delete-offsets needs one group, and at least one --topic.")
	case a.Has("reset-offsets"):
		err = checkTarget(c)
	}
	return cmp.Or(err, a.Require("bootstrap-server"), a.Exclude("dry-run", "execute"), a.Exclude("group", "list"), a.Exclude("topic", "list", "describe", "delete", "all-topics"))
}

// runShareGroups validates the options and runs the chosen action. With --all-groups it first
// lists the share groups, and acts on those.
func runShareGroups(c *cli.Call) error {
	if err := checkShareGroups(c); err != nil {
		return err
	}
	if _, _, err := c.Args.Integer("timeout", 32); err != nil {
		return err
	}

	switch {
	case c.Args.Has("create"):
		return createQueue(c)
	case c.Args.Has("replay"):
		return replayDeadLetters(c)
	}

	return withCluster(c, func(admin cluster) error {
		if c.Args.Has("list") {
			return listShareGroups(c, admin)
		}
		names := c.Args.All("group")
		if c.Args.Has("all-groups") {
			listed, err := shareGroupsIn(c, admin, nil)
			if err != nil {
				return err
			}
			names = listed.Groups()
		}
		if c.Args.Has("describe") && namesSeveral(c.Args) {
			return describeEach(c, admin, names, describeShare)
		}
		return onCoordinator(c, func() error {
			switch {
			case c.Args.Has("describe"):
				return describeShareGroups(c, admin, names)
			case c.Args.Has("delete"):
				return deleteShareGroups(c, admin, names)
			case c.Args.Has("delete-offsets"):
				return deleteShareOffsets(c, admin, names[0])
			case c.Args.Has("reset-offsets"):
				return resetShareOffsets(c, admin, names)
			}
			return cli.ErrUnhandledAction
		})
	})
}

func shareGroupsIn(c *cli.Call, admin cluster, states []string) (kadm.ListedGroups, error) {
	ctx, cancel := shareTimeout(c)
	defer cancel()
	return admin.listGroups(ctx, c, groups.IsShare, states...)
}

func listShareGroups(c *cli.Call, admin cluster) error {
	states := strings.FieldsFunc(strings.ToLower(c.Args.Text("state")), func(r rune) bool { return r == ',' || r == ' ' })
	if slices.ContainsFunc(states, func(s string) bool { return s != "empty" && s != "stable" && s != "dead" }) {
		return badStates(c.Args.Text("state"), []string{"Empty", "Stable", "Dead"})
	}
	listed, err := shareGroupsIn(c, admin, states)
	if err != nil {
		return err
	}
	groups, rows := []map[string]string{}, [][]string{{"GROUP", "STATE"}}
	for _, g := range listed.Sorted() {
		groups, rows = append(groups, map[string]string{"group": g.Group, "state": g.State}), append(rows, []string{g.Group, g.State})
	}
	switch {
	case c.JSON:
		return c.PrintJSON(map[string]any{"groups": groups})
	case c.Args.Has("state"):
		c.PrintColumns(15, rows)
	default:
		for _, row := range rows[1:] {
			fmt.Fprintln(c.Out, c.Escape(row[0]))
		}
	}
	return nil
}

func describeShareGroup(c *cli.Call, admin cluster, name string) (groups.ShareReport, error) {
	ctx, cancel := shareTimeout(c)
	defer cancel()
	r, err := groups.DescribeShare(ctx, admin.kafka, name)
	keepKafkaLag(c, &r)
	return r, err
}

func describeShareGroups(c *cli.Call, admin cluster, names []string) error {
	var found []description
	documents := []any{}
	for _, name := range names {
		d, err := describeShare(c, admin, name, groups.Kind{})
		if err != nil {
			return err
		}
		found = append(found, d)
		documents = append(documents, d.document)
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"groups": documents})
	}
	for _, d := range found {
		if err := d.print(); err != nil {
			return err
		}
	}
	return nil
}

// describeShare is the describer of share groups.
func describeShare(c *cli.Call, admin cluster, name string, kind groups.Kind) (description, error) {
	r, err := describeShareGroup(c, admin, name)
	if err != nil {
		return description{}, withNearestGroup(c, admin, name, err)
	}
	if r.Unavailable != nil {
		fmt.Fprintln(c.Err, "Warning:", r.Unavailable)
	}
	if !c.Script && c.Args.Count("members", "state") == 0 {
		r.CountRecords(c.Context, admin.kafka)
	}

	document := struct {
		groups.ShareReport
		groups.Kind
	}{r, kind}
	show := func() error {
		printShareGroup(c, r)
		return nil
	}
	return description{document, show}, nil
}

func printShareGroup(c *cli.Call, r groups.ShareReport) {
	switch rows := shareTable(r, c.Args); {
	case len(rows) > 1:
		fmt.Fprintln(c.Out)
		c.PrintColumns(10, rows)
	case c.Args.Has("members"):
		fmt.Fprintf(c.Out, "\nShare group '%s' has no active members.\n", r.Group)
	default:
		fmt.Fprintf(c.Out, "\nShare group '%s' has no offset information.\n", r.Group)
	}
	if r.Records != nil {
		noteRecords(c, r.Records)
	}
}

// noteRecords writes to standard error, so that standard output stays Kafka's table.
func noteRecords(c *cli.Call, r *groups.ShareRecords) {
	number := func(n int64) string {
		if n == groups.Unknown {
			return "unknown"
		}
		return fmt.Sprint(n)
	}
	c.Notef("\nWaiting: %s. In flight: %s. Dead-lettered: %s (to replay: %s). Dropped: %s.",
		number(r.Waiting), number(r.InFlight), number(r.DeadLettered), number(r.ToReplay), number(r.Dropped))
	if r.DelayMillis > 0 {
		c.Notef("%s Waiting includes the jobs that are not due yet.", describeDelay(r.DelayMillis))
	}
}

// shareTable returns the rows of --describe, with a header. Only --verbose shows epochs.
func shareTable(r groups.ShareReport, a *cli.Args) (rows [][]string) {
	number := func(n int64) string {
		if n < 0 {
			return "-"
		}
		return fmt.Sprint(n)
	}

	switch g := &r.Described; {
	case a.Has("state"):
		rows = [][]string{{"GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS"},
			{r.Group, fmt.Sprintf("%s  (%d)", r.Coordinator, g.Coordinator.NodeID), r.State, cli.Itoa(g.GroupEpoch), cli.Itoa(g.AssignmentEpoch), fmt.Sprint(len(r.Members))}}
	case a.Has("members"):
		rows = [][]string{{"GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT"}}
		for i, m := range r.Members {
			var topics []string
			for _, topic := range cli.SortedKeys(m.Assigned) {
				topics = append(topics, topic+":"+strings.ReplaceAll(strings.Trim(fmt.Sprint(m.Assigned[topic]), "[]"), " ", ","))
			}
			rows = append(rows, []string{r.Group, m.ID, m.Host, m.Client, fmt.Sprint(m.Count), cli.Itoa(g.Members[i].MemberEpoch), dash(strings.Join(topics, ";"))})
		}
	default:
		rows = [][]string{{"GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG"}}
		for _, o := range r.Offsets {
			rows = append(rows, []string{r.Group, o.Topic, cli.Itoa(o.Partition), number(int64(o.LeaderEpoch)), number(o.Start), number(o.Lag)})
		}
	}

	for column := len(rows[0]) - 1; column >= 0 && !a.Has("verbose"); column-- {
		if strings.HasSuffix(rows[0][column], "-EPOCH") {
			for i := range rows {
				rows[i] = slices.Delete(rows[i], column, column+1)
			}
		}
	}
	return rows
}
