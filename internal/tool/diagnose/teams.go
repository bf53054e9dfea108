package diagnose

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/operation/teams"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/sys/prose"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TeamsCommand shows what each team uses. Kafka has no counterpart.
func TeamsCommand() *cli.Command {
	return &cli.Command{
		Name: "teams", Short: "Show what each team uses, against its limits",
		Long: "Teams are declared in the files of barnabas apply. An insider sees its own team, and Describe on the cluster shows all.",
		Actions: []cli.Action{{
			Word: "list", Summary: "Show each team's contact, partitions, reserved and stored bytes, rates, limits and quotas.", Effect: cli.Reads,
			Details: "RESERVED is what counts against max.total.bytes. STORED is the size of all replicas on the brokers' disks. " +
				"Rates cover the last half minute or more. A figure that could not be measured is -, and -1 in JSON, as is a limit that is not set.",
			Examples: []string{"barnabas teams list"},
		}},
		Options: []cli.Option{cli.Bootstrap, cli.CommandConfig},
		Run:     runTeams,
	}
}

func runTeams(c *cli.Call) error {
	if rest := c.Args.Rest[1:]; len(rest) > 0 {
		return cli.Usage("Unexpected argument %q.", rest[0])
	}

	return c.WithAdmin(func(_ *kadm.Client, k *kgo.Client) error {
		listing, err := teams.List(c.Context, k, cli.WhyTimeout)
		if err != nil {
			return err
		}
		for _, warning := range listing.Warnings {
			c.Warnf("%s", warning)
		}
		if c.JSON {
			return c.PrintJSON(listing)
		}
		printTeams(c, listing.Teams)
		return nil
	})
}

func printTeams(c *cli.Call, all []adminreq.Team) {
	if len(all) == 0 {
		c.Printf("The cluster has no team that you may see.\n")
		return
	}

	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	rows := [][]string{{"TEAM", "PREFIXES", "CONTACT", "PARTITIONS", "RESERVED", "STORED", "IN/S", "OUT/S"}}
	for _, t := range all {
		reserved := formatFigure(t.ReservedBytes, prose.Bytes)
		if t.UnboundedTopics > 0 {
			reserved += "+"
		}
		rows = append(rows, []string{
			t.Name, cmp.Or(strings.Join(t.Prefixes, ","), "-"), cmp.Or(t.Contact, "-"),
			formatFigure(t.Partitions, count) + formatLimit(t.MaxPartitions, count), reserved + formatLimit(t.MaxBytes, prose.Bytes),
			formatFigure(t.StoredBytes, prose.Bytes), formatFigure(t.BytesIn, prose.Bytes), formatFigure(t.BytesOut, prose.Bytes),
		})
	}
	c.PrintColumns(0, rows)

	for _, t := range all {
		if limits := teams.DescribeLimits(t); len(limits) > 0 {
			c.Printf("\nLimits of team %s:\n  %s\n", t.Name, strings.Join(limits, "\n  "))
		}
	}

	if slices.ContainsFunc(all, func(t adminreq.Team) bool { return t.UnboundedTopics > 0 }) {
		c.Notef("A team with + also has topics that reserve nothing, because no retention.bytes bounds them.")
	}
}

func formatFigure(n int64, format func(int64) string) string {
	if n == adminreq.Unknown {
		return "-"
	}
	return format(n)
}

func formatLimit(limit int64, format func(int64) string) string {
	if limit == config.NoLimit {
		return ""
	}
	return " of " + format(limit)
}
