//go:build bench

package bench

import (
	"fmt"
	"slices"
	"time"
)

// figure is one result of a round.
type figure struct {
	unit   string
	value  float64
	isCost bool   // less is better
	each   *usage // of one record, commit or job; nil beside a cost
}

// worseThan reports whether the figure is over 10% worse than another.
func (f figure) worseThan(other figure) bool {
	if f.isCost {
		return f.value > 1.1*other.value
	}
	return f.value < 0.9*other.value
}

// usageColumns follow the rates.
var usageColumns = []struct {
	title, format string
	of            func(*usage) float64
}{
	{"CPU µs", " %9.1f", func(u *usage) float64 { return u.cpuSeconds * 1e6 }},
	{"writes", " %9.4f", func(u *usage) float64 { return u.during.writes }},
	{"later", " %9.4f", func(u *usage) float64 { return u.later.writes }},
}

func printFsyncHeader(systems []string) {
	for i, name := range systems {
		fmt.Printf("%c is %s\n", 'A'+i, name)
	}

	line := fmt.Sprintf("%-27s %-15s %9s", "row", "unit", "A")
	for i := 1; i < len(systems); i++ {
		line += fmt.Sprintf(" %9c   %c/A worse", 'A'+i, 'A'+i)
	}
	for _, column := range usageColumns {
		line += " |"
		for i := range systems {
			line += fmt.Sprintf(" %7s %c", column.title, 'A'+i)
		}
	}
	fmt.Println(line + " | row took")
}

// printFsyncRow prints a line for each of a row's figures.
func printFsyncRow(name string, results [][][]figure, took time.Duration) {
	measured := slices.IndexFunc(results, func(pairs [][]figure) bool { return len(pairs) > 0 })
	if measured < 0 {
		return
	}

	for index, sample := range results[measured][0] {
		bySystem := make([][]figure, len(results))
		for system, pairs := range results {
			for _, figures := range pairs {
				bySystem[system] = append(bySystem[system], figures[index])
			}
		}

		line := fmt.Sprintf("%-27s %-15s%s", name, sample.unit, comparisonCells(bySystem))
		if sample.each != nil {
			line += usageCells(bySystem)
		}
		if index == 0 {
			line += fmt.Sprintf(" | %.1f s", took.Seconds())
		}
		fmt.Println(line)
	}
}

func medianOf(figures []figure, value func(figure) float64) float64 {
	var values series
	for _, f := range figures {
		values = append(values, value(f))
	}
	return values.median()
}

// comparisonCells has each system's median, and compares the later systems with the first.
func comparisonCells(bySystem [][]figure) (cells string) {
	value := func(f figure) float64 { return f.value }
	first := bySystem[0]
	for system, pairs := range bySystem {
		median := medianOf(pairs, value)
		switch {
		case len(pairs) == 0:
			cells += fmt.Sprintf(" %9s", "-")
		case median < 100:
			cells += fmt.Sprintf(" %9.2f", median)
		default:
			cells += fmt.Sprintf(" %9.0f", median)
		}

		if system == 0 {
			continue
		}
		if len(pairs) == 0 || len(first) == 0 {
			cells += fmt.Sprintf(" %5s %5s", "-", "-")
			continue
		}

		worse := 0
		for pair, f := range pairs {
			if f.worseThan(first[pair]) {
				worse++
			}
		}
		cells += fmt.Sprintf(" %5.2f %5s", median/medianOf(first, value), fmt.Sprint(worse, "/", len(pairs)))
	}
	return cells
}

func usageCells(bySystem [][]figure) (cells string) {
	for _, column := range usageColumns {
		cells += " |"
		for _, pairs := range bySystem {
			if len(pairs) == 0 {
				cells += fmt.Sprintf(" %9s", "-")
			} else {
				cells += fmt.Sprintf(column.format, medianOf(pairs, func(f figure) float64 { return column.of(f.each) }))
			}
		}
	}
	return cells
}
