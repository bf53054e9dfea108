package group

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (t streamsTool) describe(names []string) error {
	documents := []any{}
	for _, name := range names {
		d, err := describeStreams(t.Call, t.admin, name, groups.Kind{})
		if err == nil && !t.JSON {
			err = d.print()
		}
		if err != nil {
			return err
		}
		documents = append(documents, d.document)
	}

	if t.JSON {
		return t.PrintJSON(map[string]any{"groups": documents})
	}
	return nil
}

// describeStreams is the describer of streams groups.
func describeStreams(c *cli.Call, admin cluster, name string, kind groups.Kind) (description, error) {
	t := streamsTool{c, admin}
	g, err := t.find(name)
	switch {
	case err != nil:
		return description{}, err
	case c.Args.Has("topology"):
		return description{}, cli.Errorf("Group '%s' has no stored description of its topology. --output json shows its subtopologies.", name)
	case !c.JSON:
		return description{print: func() error { return t.printGroup(g) }}, nil
	}

	document := struct {
		groups.Report
		groups.Kind
		Subtopologies []groups.Subtopology `json:"subtopologies"`
		Tasks         map[string]string    `json:"tasksByMember"`
	}{Kind: kind, Subtopologies: g.Subtopologies(), Tasks: map[string]string{}}
	for _, m := range g.Members {
		document.Tasks[m.MemberID] = formatTasks("", m.Assignment)
	}
	if document.Report, err = g.Report(c.Context, admin.kafka); err != nil {
		return description{}, err
	}
	keepKafkaLag(c, &document.Report)

	addBacklog(c, admin, &document.Report)
	t.explainNotReady(g)
	return description{document: document}, nil
}

func (t streamsTool) printGroup(g *groups.StreamsGroup) error {
	switch {
	case t.Args.Has("members"):
		t.printMembers(g)
	case t.Args.Has("state"):
		t.printState(g)
	default:
		if err := t.printOffsets(g); err != nil {
			return err
		}
	}
	t.explainNotReady(g)
	return nil
}

// explainNotReady shows the topics that a group waits for. The description has neither the
// coordinator's reason nor the joins, so it cannot tell which partition count is wrong.
func (t streamsTool) explainNotReady(g *groups.StreamsGroup) {
	if g.State != "NotReady" {
		return
	}

	fmt.Fprintf(t.Err, "\nWarning: Streams group '%s' is not ready. The log of broker %d has the reason.\n", g.Group, g.Coordinator.NodeID)
	var names []string
	for _, sub := range g.Subtopologies() {
		names = slices.Concat(names, sub.Sources, sub.RepartitionSources, sub.Changelogs)
	}
	if len(names) == 0 { // kadm would list all topics
		return
	}
	topics, err := t.admin.ListTopics(t.Context, names...)
	if err != nil {
		return // the warning is still true
	}
	var counts []string
	for _, topic := range topics.Sorted() {
		switch {
		case errors.Is(topic.Err, kerr.UnknownTopicOrPartition):
			counts = append(counts, topic.Topic+" (missing)")
		case topic.Err == nil:
			counts = append(counts, fmt.Sprintf("%s (%d)", topic.Topic, len(topic.Partitions)))
		}
	}
	fmt.Fprintf(t.Err, "Its topics and their partition counts: %s\n", strings.Join(counts, ", "))
}

// streamsColumn is a column of a table of --describe.
type streamsColumn struct {
	title   string
	width   int  // at least
	verbose bool // it needs --verbose
}

func (t streamsTool) printTable(g *groups.StreamsGroup, columns []streamsColumn, rows [][]any) {
	if len(g.Members) == 0 && takesAnyType(t.Call) {
		t.Notef("\nStreams group '%s' has no active members.", t.Escape(g.Group))
	} else if len(g.Members) == 0 {
		fmt.Fprintf(t.Out, "\nError: Streams group '%s' has no active members.\n", g.Group)
	}
	if len(rows) == 0 {
		return
	}
	table := make([][]string, 1+len(rows))
	for i, column := range columns {
		if column.verbose && !t.Args.Has("verbose") {
			continue
		}
		if i < len(columns)-1 {
			column.title = fmt.Sprintf("%-*s", column.width, column.title)
		}
		table[0] = append(table[0], column.title)
		for j, row := range rows {
			table[1+j] = append(table[1+j], fmt.Sprint(row[i]))
		}
	}
	t.PrintColumns(0, table)
}

func (t streamsTool) printState(g *groups.StreamsGroup) {
	coordinator := fmt.Sprintf("%s:%d (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.NodeID)
	t.printTable(g, []streamsColumn{
		{"GROUP", 15, false}, {"COORDINATOR (ID)", 25, false}, {"ASSIGNOR", 15, false}, {"STATE", 25, false},
		{"GROUP-EPOCH", 15, true}, {"TARGET-ASSIGNMENT-EPOCH", 25, true}, {"#MEMBERS", 0, false},
	}, [][]any{{g.Group, coordinator, g.Assignor(), g.State, g.Epoch, g.AssignmentEpoch, len(g.Members)}})
}

func (t streamsTool) printMembers(g *groups.StreamsGroup) {
	var rows [][]any
	for _, m := range g.Members {
		protocol := "streams"
		if m.IsClassic {
			protocol = "classic"
		}
		tasks := formatTasks("", m.Assignment)
		if t.Args.Has("verbose") {
			tasks += formatTasks("TARGET-", m.TargetAssignment)
		}
		rows = append(rows, []any{
			g.Group, g.AssignmentEpoch, g.Topology.Epoch, m.MemberID, protocol, m.MemberEpoch, m.ProcessID, m.ClientID, tasks,
		})
	}
	t.printTable(g, []streamsColumn{
		{"GROUP", 15, false}, {"TARGET-ASSIGNMENT-EPOCH", 25, true}, {"TOPOLOGY-EPOCH", 0, true}, {"MEMBER", 15, false},
		{"MEMBER-PROTOCOL", 15, true}, {"MEMBER-EPOCH", 15, true}, {"PROCESS", 15, false}, {"CLIENT-ID", 15, false},
		{"ASSIGNMENTS", 0, false},
	}, rows)
}

// formatTasks writes tasks as Kafka does: "ACTIVE: 0:[0,1]; 1:[0]; STANDBY: 1:[1]; ".
func formatTasks(prefix string, a kmsg.StreamsAssignment) string {
	var text strings.Builder
	add := func(role string, tasks []kmsg.TaskIDs) {
		if len(tasks) > 0 {
			fmt.Fprintf(&text, "%s%s: ", prefix, role)
		}
		for _, ids := range tasks {
			fmt.Fprintf(&text, "%s:%s; ", ids.SubtopologyID, strings.ReplaceAll(fmt.Sprint(ids.Partitions), " ", ","))
		}
	}
	add("ACTIVE", a.ActiveTasks)
	add("STANDBY", a.StandbyTasks)
	add("WARMUP", a.WarmupTasks)
	return text.String()
}

// printOffsets also lists the partitions that no member has, which Kafka's tool leaves out.
func (t streamsTool) printOffsets(g *groups.StreamsGroup) error {
	r, err := g.Report(t.Context, t.admin.kafka)
	if err != nil {
		return err
	}
	committed, err := groups.FetchCommitted(t.Context, t.admin.kafka, g.Group)
	if err != nil {
		return err
	}

	shown := kadm.TopicsSet{}
	for _, row := range r.Rows {
		shown.Add(row.Topic, row.Partition)
	}
	keepKafkaLag(t.Call, &r)
	r.AddBacklog(t.Context, t.admin.kafka)

	var rows [][]any
	for _, row := range r.Partitions() {
		if !shown.Lookup(row.Topic, row.Partition) {
			continue
		}
		epoch := "-"
		if o, ok := committed.Lookup(row.Topic, row.Partition); ok && o.LeaderEpoch >= 0 {
			epoch = fmt.Sprint(o.LeaderEpoch)
		}
		rows = append(rows, []any{g.Group, row.Topic, row.Partition, dashNumber(row.Current), epoch, dashNumber(row.End), dashNumber(row.Lag)})
	}

	t.printTable(g, []streamsColumn{
		{"GROUP", 15, false}, {"TOPIC", 15, false}, {"PARTITION", 10, false}, {"CURRENT-OFFSET", 15, true},
		{"LEADER-EPOCH", 15, true}, {"LOG-END-OFFSET", 15, true}, {"OFFSET-LAG", 0, false},
	}, rows)
	noteBacklog(t.Call, r)
	return nil
}
