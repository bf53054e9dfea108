package group

import (
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
)

func describeGroups(c *cli.Call, admin cluster) error {
	names, err := groupNames(c, admin)
	if err != nil {
		return err
	}
	reports, err := groups.Describe(c.Context, admin.kafka, names...)
	if err != nil {
		return err
	}
	for i := range reports {
		keepKafkaLag(c, &reports[i])
	}
	if showsBacklog(c) {
		groups.AddBacklogs(c.Context, admin.kafka, reports)
	}

	for _, r := range reports {
		if !r.Exists() && !c.Script {
			c.Notef("%s", unknownGroup(c, admin, r.Group))
		}
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"groups": append([]groups.Report{}, reports...)})
	}
	for _, r := range reports {
		printGroup(c, r)
	}
	return nil
}

type consumerDocument struct {
	groups.Report
	groups.Kind
}

// describeConsumers is the describer of classic and consumer groups.
func describeConsumers(c *cli.Call, admin cluster, name string, kind groups.Kind) (description, error) {
	reports, err := groups.Describe(c.Context, admin.kafka, name)
	if err != nil {
		return description{}, err
	}
	r := reports[0]
	if !r.Exists() {
		return description{}, missingGroup(c, admin, name)
	}

	keepKafkaLag(c, &r)
	addBacklog(c, admin, &r)
	return consumerDescription(c, r, kind), nil
}

func consumerDescription(c *cli.Call, r groups.Report, kind groups.Kind) description {
	show := func() error {
		printGroup(c, r)
		if len(r.Rows) == 0 && c.Args.Count("members", "state") == 0 {
			c.Notef("Group '%s' has no offsets in a topic that you may see.", c.Escape(r.Group))
		}
		return nil
	}
	return description{consumerDocument{r, kind}, show}
}

// keepKafkaLag gives Kafka's script names Kafka's figure, which also counts the records that were deleted unread.
func keepKafkaLag(c *cli.Call, report interface{ UseKafkaLag() }) {
	if c.Script {
		report.UseKafkaLag()
	}
}

// showsBacklog reports whether the output has the backlog. Kafka's scripts show only the lag.
func showsBacklog(c *cli.Call) bool {
	printsOffsets := c.JSON || c.Args.Count("members", "state") == 0
	return printsOffsets && !c.Script
}

// addBacklog completes a report whose offsets are printed.
func addBacklog(c *cli.Call, admin cluster, r *groups.Report) {
	if showsBacklog(c) {
		r.AddBacklog(c.Context, admin.kafka)
	}
}

// noteBacklog reports the records that a group's lag leaves out.
func noteBacklog(c *cli.Call, r groups.Report) {
	if deleted := r.DeletedUnread(); deleted > 0 {
		c.Notef("The lag of group '%s' leaves out %s that retention or a deletion has removed unread.", r.Group, cli.Counted(int(deleted), "record"))
	}

	const uncommitted = "Group '%s' has no commit in %s, with a backlog of %d."
	partitions := cli.Counted(len(r.Uncommitted), "partition")
	switch {
	case r.UncommittedBacklog == nil || *r.UncommittedBacklog == 0:
	case *r.UncommittedBacklog == groups.Unknown:
		c.Notef("The backlog of group '%s' in partitions without a commit is unavailable.", r.Group)
	case *r.TotalBacklog == groups.Unknown:
		c.Notef(uncommitted, r.Group, partitions, *r.UncommittedBacklog)
	default:
		c.Notef(uncommitted+" Its total backlog is %d.", r.Group, partitions, *r.UncommittedBacklog, *r.TotalBacklog)
	}
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func dashNumber(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

func printGroup(c *cli.Call, r groups.Report) {
	r.Group = c.Escape(r.Group)
	switch r.State {
	case groups.Dead:
		if c.Script {
			fmt.Fprintf(c.Out, "\nError: Consumer group '%s' does not exist.\n", r.Group)
		}
		c.Hint(kerr.GroupIDNotFound)
		return
	case "Empty":
		fmt.Fprintf(c.Err, "\nConsumer group '%s' has no active members.\n", r.Group)
	case "PreparingRebalance", "CompletingRebalance":
		fmt.Fprintf(c.Err, "\nWarning: group '%s' is rebalancing, so its members may have no partitions yet.\n", r.Group)
	}
	switch {
	case c.Args.Has("members"):
		printMembers(c, r)
	case c.Args.Has("state"):
		coordinator := fmt.Sprintf("%s  (%d)", r.Coordinator, r.CoordinatorID)
		width := max(25, len(coordinator))
		fmt.Fprintf(c.Out, "\n%-*s %-25s %-20s %-15s %s", width, "GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS")
		fmt.Fprintf(c.Out, "\n%-*s %-25s %-20s %-15s %d\n", width, r.Group, coordinator, r.Strategy, r.State, len(r.Members))
	default:
		printRows(c, r)
	}
}

func printRows(c *cli.Call, r groups.Report) {
	if len(r.Rows) == 0 {
		return
	}
	group, topic, consumer, host := max(15, len(r.Group)), 15, 15, 15
	for _, row := range r.Rows {
		topic, consumer, host = max(topic, len(row.Topic)), max(consumer, len(row.Consumer)), max(host, len(row.Host))
	}
	line := func(g, t, p, current, end, lag, id, h, client string) {
		fmt.Fprintf(c.Out, "\n%-*s %-*s %-10s %-15s %-15s %-15s %-*s %-*s %s", group, g, topic, t, p, current, end, lag, consumer, c.Escape(id), host, h, c.Escape(client))
	}
	line("GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID")
	for _, row := range r.Rows {
		line(r.Group, row.Topic, cli.Itoa(row.Partition), dashNumber(row.Current), dashNumber(row.End), dashNumber(row.Lag), dash(row.Consumer), dash(row.Host), dash(row.Client))
	}
	fmt.Fprintln(c.Out)
	if c.Args.Has("totals") {
		printTotals(c, r.Group, r.Totals())
	}
	noteBacklog(c, r)
}

// printTotals prints the lag of each topic and of the group.
func printTotals(c *cli.Call, name string, totals groups.Totals) {
	group, topic := max(15, len(name)), 15
	for t := range totals.ByTopic {
		topic = max(topic, len(t))
	}
	number := func(lag int64, incomplete bool) string {
		if incomplete {
			return "-"
		}
		return strconv.FormatInt(lag, 10)
	}
	fmt.Fprintf(c.Out, "\n%-*s %-*s %s\n", group, "GROUP", topic, "TOPIC", "TOTAL-LAG")
	for _, t := range cli.SortedKeys(totals.ByTopic) {
		fmt.Fprintf(c.Out, "%-*s %-*s %s\n", group, name, topic, t, number(totals.ByTopic[t], totals.Incomplete[t]))
	}
	fmt.Fprintf(c.Out, "%-*s %-*s %s\n", group, name, topic, "(all)", number(totals.All, len(totals.Incomplete) > 0))
}

func printMembers(c *cli.Call, r groups.Report) {
	group, id, instance, host, client := max(15, len(r.Group)), 15, 17, 15, 15
	static := false
	for _, m := range r.Members {
		id, host, client, instance = max(id, len(m.ID)), max(host, len(m.Host)), max(client, len(m.Client)), max(instance, len(m.Instance))
		static = static || m.Instance != ""
	}
	line := func(g, i, s, h, cl, n, assignment string) {
		fmt.Fprintf(c.Out, "%-*s %-*s ", group, g, id, i)
		if static {
			fmt.Fprintf(c.Out, "%-*s ", instance, s)
		}
		fmt.Fprintf(c.Out, "%-*s %-*s %-15s ", host, h, client, cl, n)
		if c.Args.Has("verbose") {
			fmt.Fprint(c.Out, assignment)
		}
		fmt.Fprintln(c.Out)
	}
	fmt.Fprintln(c.Out)
	line("GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "ASSIGNMENT")
	for _, m := range r.Members {
		var parts []string
		for _, t := range cli.SortedKeys(m.Assigned) {
			parts = append(parts, t+"("+cli.JoinInts(m.Assigned[t], ",")+")")
		}
		line(r.Group, c.Escape(m.ID), c.Escape(m.Instance), m.Host, c.Escape(m.Client), strconv.Itoa(m.Count), dash(strings.Join(parts, ", ")))
	}
}
