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
	flag := func(name, text string) cli.Option { return cli.Option{Name: name, Text: text} }
	ours := func(name, arg, text string) cli.Option {
		return cli.Option{Name: name, Arg: arg, Text: text}.OutsideScript()
	}
	return &cli.Command{
		Name: "share-groups", Script: "kafka-share-groups", Release: "4.4.0", Short: "Create, describe, reset and delete queues, and replay their dead letters",
		Purpose: "This tool helps to list, describe, delete and manage the offsets of share groups.",
		Long: "create sets up a work queue: the topic if it is missing, a start at the earliest record, a backoff, and the dead-letter topic " +
			"dlq.GROUP with copies and no expiry. It keeps the configs that the group has, and a repeat changes only what its options name.\n" +
			"replay sends the group's dead letters back to their topics, at least once. Other groups see them too. It commits its progress " +
			"in the consumer group GROUP.replay, deletes nothing, and exits with 1 if it cannot send a letter.",
		Example: []string{
			"barnabas share-groups create workers --topic jobs",
			"barnabas share-groups replay workers --dry-run",
			"barnabas share-groups --bootstrap-server localhost:9092 --describe --group workers",
			"barnabas share-groups --bootstrap-server localhost:9092 --reset-offsets --group workers --topic jobs --to-earliest --execute",
		},
		Options: []cli.Option{
			flag("all-groups", "Apply to all share groups."),
			flag("all-topics", "With --reset-offsets, apply to all topics of the group."),
			ours("attempts", "count", "With --create, the most deliveries of a job. The brokers' default is 5."),
			ours("backoff", "duration", "With --create, the pause before a job's second attempt, which doubles with each further one. A new queue has "+queues.DefaultBackoff.String()+"."),
			cli.Bootstrap, cli.CommandConfig,
			cli.Option{Name: "by-duration", Arg: "String: duration", Text: "Reset to the offset at this time before now, such as 90m."}.OutsideScript(),
			ours("create", "", "Set up the group as a work queue on --topic."),
			ours("dead-letter-topic", "topic", "With --create, the dead-letter topic, in place of dlq.GROUP."),
			flag("delete", "Delete share groups that have no members, with their offsets."),
			flag("delete-offsets", "Delete the offsets that one share group has of the given topics."),
			flag("describe", "Show the offsets, members or state of share groups."),
			flag("dry-run", "With --reset-offsets, show the new offsets without setting them. This is the default. Under the name barnabas, it also previews --create, --replay, --delete and --delete-offsets."),
			rewindOption,
			flag("execute", "With --reset-offsets, set the new offsets."),
			flag("export", "With --reset-offsets, print the new offsets as CSV."),
			{Name: "from-file", Arg: "String: path to CSV file", Text: "Reset to the offsets in a CSV file."},
			{Name: "group", Arg: "String: group id", Group: true, Text: "The share group id."},
			flag("list", "List all share groups."),
			ours("lock-duration", "duration", "With --create, the time that a worker has to finish a job or to renew its lock. The brokers' default is 30s."),
			flag("members", "With --describe, show the members."),
			flag("offsets", "With --describe, show each partition's start offset and lag. This is the default."),
			ours("partitions", "count", "With --create, the partitions of the topic if it is missing."),
			ours("replay", "", "Send the group's dead letters back to their topics."),
			flag("reset-offsets", "Set the start offsets of a share group that has no members. The delivery state of all its records is discarded."),
			{Name: "state", Arg: "String", Optional: true, Text: "With --describe, show the group's state. With --list, show the states, or only the groups in the given ones: Empty, Stable, Dead."},
			{Name: "timeout", Arg: "Long: timeout (ms)", Default: "30000", Text: "How long to wait for the brokers."},
			flag("to-current", "Reset to the current start offset."),
			{Name: "to-datetime", Arg: "String: datetime", Text: "Reset to the offset at a time. Format: 'YYYY-MM-DDThh:mm:ss.sss', in UTC. Under the name barnabas, also 2026-01-02T12:00:00Z, a date, or an age such as 90m."},
			flag("to-earliest", "Reset to the earliest offset."),
			flag("to-latest", "Reset to the latest offset."),
			{Name: "to-offset", Arg: "Long: offset", Text: "Reset to this offset."},
			{Name: "topic", Arg: "String: topic", Topic: true, Text: "The topic of a new queue, or one whose offsets are reset or deleted. To reset some partitions, write topic:0,1,2."},
			flag("verbose", "With --describe, also show epochs."),
			cli.Yes,
		},
		Run: runShareGroups,
	}
}

var shareResetWays = []string{"to-offset", "to-datetime", "to-earliest", "to-latest", "to-current", "from-file"}

// checkQueueAction checks the actions that Kafka's script lacks.
func checkQueueAction(a *cli.Args) error {
	if len(a.All("group")) != 1 || strings.TrimSpace(a.Text("group")) == "" {
		return cli.Usage("Name one share group.")
	}

	others := slices.Concat(groupActions, shareResetWays,
		[]string{"all-groups", "all-topics", "by-duration", rewindOption.Name, "execute", "export", "members", "offsets", "state"})
	return cmp.Or(a.Require("bootstrap-server"), a.Exclude("create", others...), a.Exclude("replay", append(others, "create", "topic")...))
}

func checkShareGroups(a *cli.Args) error {
	for _, option := range queueSettings {
		if a.Has(option) && !a.Has("create") {
			return cli.Usage("--%s is only for create.", option)
		}
	}
	if a.Count("create", "replay") > 0 {
		return checkQueueAction(a)
	}

	if a.Count(groupActions...) != 1 {
		return cli.Usage("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets.")
	}
	switch {
	case !a.Has("list") && a.Count("group", "all-groups") != 1:
		return cli.Usage("Exactly one of --group and --all-groups is required.")
	case a.Has("describe") && (a.Count("members", "offsets", "state") > 1 || a.Text("state") != ""):
		return cli.Usage("Option [describe] takes at most one of these options, without a value: [members], [offsets], [state]")
	case a.Has("delete-offsets") && (len(a.All("group")) != 1 || !a.Has("topic")):
		return cli.Usage("Option [delete-offsets] takes one [group] and at least one [topic]")
	case a.Has("reset-offsets") && countScenarios(a) != 1:
		return cli.Usage("Option [reset-offsets] requires one of the following scenarios: --%s", strings.Join(shareResetWays, ", --"))
	}
	return cmp.Or(a.Require("bootstrap-server"), a.Exclude("dry-run", "execute"), a.Exclude("group", "list"), a.Exclude("topic", "list", "describe", "delete", "all-topics"))
}

func runShareGroups(c *cli.Call) error {
	if err := checkShareGroups(c.Args); err != nil {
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
		return onCoordinator(c, func() error {
			switch {
			case c.Args.Has("describe"):
				return describeShareGroups(c, admin, names)
			case c.Args.Has("delete"):
				return deleteShareGroups(c, admin, names)
			case c.Args.Has("delete-offsets"):
				return deleteShareOffsets(c, admin, names[0])
			}
			return resetShareOffsets(c, admin, names)
		})
	})
}

func shareGroupsIn(c *cli.Call, admin cluster, states []string) (kadm.ListedGroups, error) {
	ctx, cancel := shareTimeout(c)
	defer cancel()
	listed, err := admin.ListGroups(ctx, states...)
	for name, g := range listed {
		if !groups.IsShare(g) {
			delete(listed, name)
		}
	}
	return listed, err
}

func listShareGroups(c *cli.Call, admin cluster) error {
	states := strings.FieldsFunc(strings.ToLower(c.Args.Text("state")), func(r rune) bool { return r == ',' || r == ' ' })
	if slices.ContainsFunc(states, func(s string) bool { return s != "empty" && s != "stable" && s != "dead" }) {
		return cli.Usage("Invalid state list '%s'. Valid states are: Empty, Stable, Dead", c.Args.Text("state"))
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
	return groups.DescribeShare(ctx, admin.kafka, name)
}

func describeShareGroups(c *cli.Call, admin cluster, names []string) error {
	reports := []groups.ShareReport{}
	for _, name := range names {
		r, err := describeShareGroup(c, admin, name)
		if err != nil {
			return withNearestGroup(c, admin, name, err)
		}
		if r.Unavailable != nil {
			fmt.Fprintln(c.Err, "Warning:", r.Unavailable)
		}
		if !c.Script && c.Args.Count("members", "state") == 0 {
			r.CountRecords(c.Context, admin.kafka)
		}
		reports = append(reports, r)
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"groups": reports})
	}
	for _, r := range reports {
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
	return nil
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
