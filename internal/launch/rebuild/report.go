package rebuild

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"barnabas/internal/config"
)

// Print shows the plan, what it cannot recover, and its obstacles.
func (p *Plan) Print(out io.Writer, c *config.Broker) {
	fmt.Fprintf(out, "Cluster %s, from the logs of nodes %v\n\n", p.ClusterID, p.Nodes)
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "TOPIC\tPARTITIONS\tREPLICAS\tCLEANUP")
	for _, t := range p.Topics {
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\n", t.Name, len(t.Partitions), t.replicaCounts(), t.cleanup())
	}
	_ = table.Flush() // the caller's next line fails too

	if len(p.updates) > 0 {
		fmt.Fprintln(out, "\nThese topics are updated, because they have changed since the metadata was copied:")
	}
	for _, u := range p.updates {
		configs := "Its configs stay as in the copy"
		if u.configs != nil {
			configs = "Set its configs again: its retention is off"
		}
		fmt.Fprintf(out, "- %s: %s. %s.\n", u.name, strings.Join(u.reasons, "; "), configs)
	}

	fmt.Fprintln(out, "\nThe logs do not show:")
	for _, line := range p.unrecovered(c) {
		fmt.Fprintln(out, "-", line)
	}

	fmt.Fprintln(out)
	for _, line := range p.Warnings {
		fmt.Fprintln(out, "warning:", line)
	}
	for _, line := range p.Obstacles {
		fmt.Fprintln(out, "error:", line)
	}
}

func (t Topic) replicaCounts() string {
	var counts []int
	for _, partition := range t.Partitions {
		counts = append(counts, len(partition.Replicas))
	}
	if slices.Min(counts) == slices.Max(counts) {
		return fmt.Sprint(counts[0])
	}
	return fmt.Sprintf("%d-%d", slices.Min(counts), slices.Max(counts))
}

func (t Topic) cleanup() string {
	switch {
	case t.Internal && t.Configs["cleanup.policy"] == "compact":
		return "compacted"
	case t.Internal:
		return "by its coordinator"
	case t.Tiered != nil:
		return "off (tiered)"
	case t.WasCompacted:
		return "off (it was compacted)"
	}
	return "off"
}

func (p *Plan) unrecovered(c *config.Broker) []string {
	lines := []string{
		"Topic configs. Retention and compaction stay off until you set them, so the disks fill.",
		"Topics and last partitions that only a missing broker had. A deleted topic returns if a broker still has its logs.",
	}
	if c.Bool(config.TierEnable) {
		lines = append(lines,
			"Which topics were tiered but had uploaded nothing. The others are tiered again, and keep all their local records.",
			"That the remote store is this cluster's. It is only read until you run the command that barnabas status prints.",
		)
	}
	if p.addsOnly {
		return lines
	}

	lines = append(lines,
		"Users, ACLs, quotas, delegation tokens, dynamic broker and group configs, and feature levels.",
		"Mirror links and unfinished restores. Their topics become ordinary ones, with the records that had arrived.",
		"The name of the backup. A new one begins, and restore --backup still reads the earlier one.",
		"Whether open transactions would have committed. They are aborted.",
		"The offsets of consumer groups that keep them in ZooKeeper. Other offsets, and schemas, are in the topics above.",
	)

	if c.HasAuthorizer() {
		lines = append(lines, "Who had access. Until the ACLs are back, only super.users are admitted.")
	}
	if p.skipsFirstUsers {
		lines = append(lines, "Any password, the admin's included. Once the nodes run, a node's certificate can set a new one.")
	} else if c.RestrictsClients() {
		lines = append(lines, "SCRAM passwords. Only the first users of barnabas storage format return, with their first passwords.")
	}
	return lines
}
