package topics

import (
	"strings"

	"barnabas/internal/protocol/topicname"
)

// QuoteNames rewrites a comma-separated list of patterns so that each entry that is a legal topic
// name matches only that topic. A comma within brackets belongs to its pattern.
func QuoteNames(list string) string {
	entries := strings.Split(list, ",")
	depth := 0
	for i, entry := range entries {
		// Kafka's topic filter drops spaces and surrounding quotes.
		if depth <= 0 && topicname.IsLegal(strings.Trim(entry, " \t\r\n\"'")) {
			entries[i] = strings.ReplaceAll(entry, ".", `\.`)
		}
		depth += strings.Count(entry, "(") + strings.Count(entry, "[")
		depth -= strings.Count(entry, ")") + strings.Count(entry, "]")
	}
	return strings.Join(entries, ",")
}
