package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// publishedSamples is relative to the repository's root.
const publishedSamples = "docs/reference/performance/sustained.json"

// publish rewrites the section of the performance page and the README's table.
func (s *sustainedResults) publish(root string) error {
	return errors.Join(
		replaceSection(filepath.Join(root, "docs/reference/performance.md"), s.pageSection()),
		replaceSection(filepath.Join(root, "README.md"), s.readmeSection()))
}

var sustainedSection = regexp.MustCompile(`(?s)<!-- bench:sustained -->\n(.*?)<!-- /bench -->`)

func replaceSection(path, text string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := sustainedSection.FindSubmatchIndex(page)
	if at == nil {
		return fmt.Errorf("%s has no section bench:sustained", path)
	}
	return os.WriteFile(path, slices.Concat(page[:at[2]], []byte("\n"+text+"\n"), page[at[3]:]), 0o644)
}

func (s *sustainedResults) pageSection() string {
	ratios := [][]string{{"Barnabas ÷ baseline", "Baseline", "Pairs", "Rate", "CPU time for a record", "Bytes written"}}
	medians := [][]string{{"Barnabas / baseline", "Records a second", "CPU time for a record, µs", "Bytes written for a record", "Disk writes for 1,000 records"}}
	latencies := [][]string{{"Barnabas / baseline", "p50, ms", "p99, ms"}}
	var builds, dates []string
	for _, r := range s.Rows {
		rate := ratioCell(r.ratios(rateFigure))
		if r.Paced {
			rate = "the same"
		}
		ratios = append(ratios, []string{r.Title, r.Baseline, fmt.Sprint(len(r.Pairs)), rate, ratioCell(r.ratios(cpuFigure)), ratioCell(r.ratios(bytesFigure))})
		medians = append(medians, []string{r.Title, r.medians(rateFigure), r.medians(cpuFigure), r.medians(bytesFigure), r.medians(writesFigure)})
		if len(r.ratios(p50Figure)) > 0 {
			latencies = append(latencies, []string{r.Title, r.medians(p50Figure), r.medians(p99Figure)})
		}
		builds = append(builds, r.Build)
		dates = append(dates, r.Date)
	}

	parts := []string{markdownTable(ratios), "The medians behind those ratios drift with the machine's speed:\n", markdownTable(medians)}
	if len(latencies) > 1 {
		parts = append(parts, markdownTable(latencies))
	}
	return strings.Join(append(parts, s.memory(), markdownTable([][]string{
		{"Machine", s.Machine},
		{"Build", distinct(builds)},
		{"Date", distinct(dates)},
		{"Samples", "[sustained.json](performance/sustained.json)"},
	})), "\n")
}

// readmeSection has the rows beside Kafka whose rate is established. It has the worst one in any case.
func (s *sustainedResults) readmeSection() string {
	rows := slices.DeleteFunc(slices.Clone(s.Rows), func(r *rowResult) bool { return r.Baseline != besideKafka || r.Paced })
	worst := slices.MinFunc(rows, func(a, b *rowResult) int {
		return cmp.Compare(a.ratios(rateFigure).median(), b.ratios(rateFigure).median())
	})

	table := [][]string{{"Barnabas with fsync ÷ " + besideKafka + " without", "Rate", "CPU time for a record"}}
	for _, r := range rows {
		title := r.Title
		if r == worst {
			title += " (the lowest rate)"
		}
		if r == worst || r.ratios(rateFigure).established() {
			table = append(table, []string{title, claim(r.ratios(rateFigure)), claim(r.ratios(cpuFigure))})
		}
	}
	return markdownTable(table) + "\n" + s.memory()
}

func (s *sustainedResults) memory() string {
	var peaks [2]float64
	for _, r := range s.Rows {
		for system := range peaks {
			if r.Baseline == besideKafka {
				peaks[system] = slices.Max(append(r.of(system, memoryFigure), peaks[system]))
			}
		}
	}
	return fmt.Sprintf("A node's memory peaked at %.0f MB, and Kafka's at %.0f MB with its default heap.\n", peaks[1], peaks[0])
}

// claim returns what some ratios establish: their median, or else only its confidence interval.
func claim(ratios series) string {
	if ratios.established() {
		return fmt.Sprintf("%.2f", ratios.median())
	}
	low, high := ratios.interval()
	return fmt.Sprintf("between %.2f and %.2f", low, high)
}

func ratioCell(ratios series) string {
	if len(ratios) == 0 {
		return "–"
	}
	median := "not established"
	if ratios.established() {
		median = fmt.Sprintf("**%.2f**", ratios.median())
	}
	return fmt.Sprintf("%s (%.2f–%.2f)", median, slices.Min(ratios), slices.Max(ratios))
}

func (r *rowResult) medians(figure string) string {
	return rounded(r.of(1, figure)) + " / " + rounded(r.of(0, figure))
}

// rounded returns the median with about three significant digits.
func rounded(values series) string {
	switch median := values.median(); {
	case len(values) == 0:
		return "–"
	case median >= 100_000:
		return fmt.Sprintf("%.0fk", median/1000)
	case median >= 10_000:
		return fmt.Sprintf("%.1fk", median/1000)
	case median >= 100:
		return fmt.Sprintf("%.0f", median)
	default:
		return fmt.Sprintf("%.3g", median)
	}
}

func distinct(all []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), "; ")
}

func markdownTable(rows [][]string) string {
	var text strings.Builder
	for i, row := range rows {
		text.WriteString("| " + strings.Join(row, " | ") + " |\n")
		if i == 0 {
			text.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return text.String()
}
