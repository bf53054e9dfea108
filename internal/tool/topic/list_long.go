package topic

import (
	"context"
	"strconv"
	"strings"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/operation/topics"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// printLongList is "topics list -l".
func printLongList(c *cli.Call, k *kgo.Client, all kadm.TopicDetails, names []string) error {
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	summaries := topics.Summarize(ctx, k, all, names)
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
func formatSize(bytes int64) string { return strings.ReplaceAll(balance.FormatBytes(bytes), " ", "") }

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
