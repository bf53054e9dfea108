package topic

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation/topics"
	"barnabas/internal/sys/prose"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sortColumns are the values of --sort.
var sortColumns = []string{"name", "size", "partitions"}

func checkSortColumn(a *cli.Args) error {
	if !a.Has("sort") {
		return nil
	}
	column, err := a.One("sort")
	if err == nil && !slices.Contains(sortColumns, strings.ToLower(column)) {
		return cli.Terse("--sort takes %s, not %q.", cli.JoinOr(sortColumns), column)
	}
	return err
}

// summarize returns the summaries of topics in the order of --sort. The names must be sorted.
func summarize(c *cli.Call, k *kgo.Client, all kadm.TopicDetails, names []string) []topics.Summary {
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	summaries := topics.Summarize(ctx, k, all, names)

	column := strings.ToLower(c.Args.Text("sort"))
	sortSummaries(summaries, column)
	if column == "size" && len(summaries) > 0 && summaries[len(summaries)-1].Size == nil {
		c.Warnf("the topics whose size is denied or unavailable come last.")
	}
	return summaries
}

// sortSummaries puts the largest first, and keeps the order of equal ones.
func sortSummaries(summaries []topics.Summary, column string) {
	measure := func(s topics.Summary) int64 {
		switch {
		case column == "partitions":
			return int64(s.Partitions)
		case column == "size" && s.Size != nil:
			return *s.Size
		}
		return -1
	}
	slices.SortStableFunc(summaries, func(a, b topics.Summary) int { return cmp.Compare(measure(b), measure(a)) })
}

// printLongList is "topics list -l".
func printLongList(c *cli.Call, summaries []topics.Summary) error {
	if c.JSON {
		return c.PrintJSON(map[string]any{"topics": summaries})
	}

	rows := [][]string{{"TOPIC", "PARTITIONS", "REPLICAS", "RETENTION", "SIZE"}}
	for _, s := range summaries {
		size := "-"
		if s.Size != nil {
			size = formatSize(*s.Size)
		}
		rows = append(rows, []string{s.Name, formatCount(s.Partitions), formatCount(s.Replicas), formatRetention(s), size})
	}
	c.PrintColumns(0, rows)
	return nil
}

// formatCount is for partitions and replicas, of which a topic has none only if its metadata has an error.
func formatCount(n int) string {
	if n == 0 {
		return "-"
	}
	return strconv.Itoa(n)
}

// formatSize leaves out the space, so that each column is one word.
func formatSize(bytes int64) string { return strings.ReplaceAll(prose.Bytes(bytes), " ", "") }

// formatRetention returns all that removes a topic's records, as in "7d" and "compact,7d,10.0GiB".
func formatRetention(s topics.Summary) string {
	if s.RetentionMs == nil || s.RetentionBytes == nil {
		return "-"
	}

	var limits []string
	if strings.Contains(s.CleanupPolicy, "compact") {
		limits = append(limits, "compact")
	}
	deletes := strings.Contains(s.CleanupPolicy, "delete")
	if deletes && *s.RetentionMs >= 0 {
		limits = append(limits, formatMillis(*s.RetentionMs))
	}
	if deletes && *s.RetentionBytes >= 0 {
		limits = append(limits, formatSize(*s.RetentionBytes))
	}

	if limits == nil {
		return "forever"
	}
	return strings.Join(limits, ",")
}

// formatMillis returns a time in the largest unit that divides it, which -c retention.ms takes too.
func formatMillis(ms int64) string {
	for _, unit := range []struct {
		suffix string
		ms     int64
	}{{"d", 86_400_000}, {"h", 3_600_000}, {"m", 60_000}, {"s", 1000}} {
		if ms > 0 && ms%unit.ms == 0 {
			return strconv.FormatInt(ms/unit.ms, 10) + unit.suffix
		}
	}
	return strconv.FormatInt(ms, 10) + "ms"
}
