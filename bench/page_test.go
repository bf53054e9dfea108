package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// rowWith has these ratios of the rate, and half of the baseline's CPU time.
func rowWith(title, baseline string, ratios ...float64) *rowResult {
	row := &rowResult{Name: title, Title: title, Baseline: baseline}
	for _, ratio := range ratios {
		row.Pairs = append(row.Pairs, []sample{
			{rateFigure: 1000, cpuFigure: 20, memoryFigure: 1200},
			{rateFigure: 1000 * ratio, cpuFigure: 10, memoryFigure: 80},
		})
	}
	return row
}

func TestPagesClaimOnlyEstablishedRatiosAndShowTheWorstRow(t *testing.T) {
	results := sustainedResults{Rows: []*rowResult{
		rowWith("steady", besideKafka, 1.40, 1.45, 1.47, 1.50, 1.53),
		rowWith("scattered", besideKafka, 1, 1.5, 2, 2.5, 3),
		rowWith("slow", besideKafka, 0.7, 0.8, 0.9, 1.1, 1.3),
		rowWith("limited", besideFloor, 0.5, 0.5, 0.5, 0.5, 0.5),
	}}
	want := map[string][]string{
		"README.md": {"|---|\n| steady | 1.47 | 0.50 |\n| slow (the lowest rate) | between 0.74 and 1.19 | 0.50 |\n\n", "at 80 MB, and Kafka's at 1200 MB"},
		"docs/reference/performance.md": {
			"| steady | Kafka 4.4 | 5 | **1.47** (1.40–1.53) | **0.50** (0.50–0.50) | – |",
			"| scattered | Kafka 4.4 | 5 | not established (1.00–3.00) |",
			"| limited | 500 / 1000 | 10 / 20 |",
		},
	}

	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "docs/reference"), os.DirFS("../docs/reference")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "README.md"), []byte(readPage(t, "../README.md")), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := results.publish(root); err != nil {
		t.Fatal(err)
	}

	for name, parts := range want {
		section := sustainedSection.FindString(readPage(t, filepath.Join(root, name)))
		for _, part := range parts {
			if !strings.Contains(section, part) {
				t.Errorf("section of %s = %s\nwant it to contain %q", name, section, part)
			}
		}
	}
}

func readPage(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestARowEndsOnceItIsEstablishedOrHasTenPairs(t *testing.T) {
	for name, c := range map[string]struct {
		ratios series
		want   bool
	}{
		"no pair":           {nil, false},
		"four that agree":   {series{1, 1, 1, 1}, false},
		"five that agree":   {series{1, 1, 1, 1, 1}, true},
		"nine that scatter": {series{1, 2, 3, 1, 2, 3, 1, 2, 3}, false},
		"ten that scatter":  {series{1, 2, 3, 1, 2, 3, 1, 2, 3, 1}, true},
	} {
		if got := rowWith(name, besideKafka, c.ratios...).finished(); got != c.want {
			t.Errorf("%s: finished = %v, want %v", name, got, c.want)
		}
	}
}
