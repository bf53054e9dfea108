package topic

import (
	"testing"

	"barnabas/internal/operation/topics"
)

func TestTheRetentionColumnHasWhatRemovesRecords(t *testing.T) {
	const week = 7 * 86_400_000
	for _, c := range []struct {
		policy    string
		ms, bytes int64
		want      string
	}{
		{"delete", week, -1, "7d"},
		{"delete", 90 * 60_000, 1 << 30, "90m,1.0GiB"},
		{"delete", 1500, -1, "1500ms"},
		{"delete", 0, -1, "0ms"},
		{"delete", -1, -1, "forever"},
		{"compact", week, 1 << 30, "compact"},
		{"compact,delete", week, -1, "compact,7d"},
		{"", week, -1, "forever"},
	} {
		if got := formatRetention(topics.Summary{CleanupPolicy: c.policy, RetentionMs: &c.ms, RetentionBytes: &c.bytes}); got != c.want {
			t.Errorf("retention of %+v = %s, want %s", c, got, c.want)
		}
	}
	if got := formatRetention(topics.Summary{}); got != "-" {
		t.Errorf("retention without configs = %s, want -", got)
	}
}

func TestASortedListBeginsWithTheLargestAndEndsWithTheUnknown(t *testing.T) {
	for column, want := range map[string]string{"name": "abcde", "size": "cdeba", "partitions": "baecd"} {
		summaries := []topics.Summary{
			{Name: "a", Partitions: 9},
			{Name: "b", Partitions: 10, Size: new(int64(0))},
			{Name: "c", Partitions: 1, Size: new(int64(1 << 40))},
			{Name: "d", Partitions: 1, Size: new(int64(900))},
			{Name: "e", Partitions: 2, Size: new(int64(900))},
		}
		sortSummaries(summaries, column)

		got := ""
		for _, s := range summaries {
			got += s.Name
		}
		if got != want {
			t.Errorf("order by %s = %s, want %s", column, got, want)
		}
	}
}
