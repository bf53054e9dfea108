package spec

import (
	"strings"
	"testing"
)

func TestTooManyEntriesAreRejectedBeforeTheyAreRead(t *testing.T) {
	for _, text := range []string{
		"topics:\n" + strings.Repeat("- name: a\n  partitions: 1\n", 450_000),
		`{"topics": [` + strings.Repeat(`{"name":"a","partitions":1},`, 450_000) + "]}",
		"topics:\n" + strings.Repeat("-\n", maxEntries+1),
	} {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), "several runs") {
			t.Errorf("loading %.40q: error = %.200v, want the advice to use several runs", text, err)
		}
	}
}

func TestTheTextOfASchemaCountsOnce(t *testing.T) {
	for _, value := range []string{`'{"a": [1, 2], "it''s": 3}'`, `"{\"a\": [1, 2]}"`, "|-\n    {\"a\":\n\n     [1, 2]}"} {
		if got := estimateNodes([]byte("- schema: " + value + "\n  subject: a\n")); got != 5 {
			t.Errorf("%s: estimated nodes = %d, want 5", value, got)
		}
	}
}
