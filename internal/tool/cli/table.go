package cli

import (
	"fmt"
	"slices"
	"strings"
)

// Table prints padded cells that each end in a tab, as kafka-transactions does.
func (c *Call) Table(headers []string, rows [][]string) {
	all := append([][]string{headers}, rows...)
	widths := c.columnWidths(0, all)
	for _, row := range all {
		var line strings.Builder
		for i, cell := range row {
			fmt.Fprintf(&line, "%-*s\t", widths[i], c.Escape(cell))
		}
		fmt.Fprintln(c.Out, line.String())
	}
}

// PrintColumns prints rows in columns of at least the given width, separated by a space.
func (c *Call) PrintColumns(least int, rows [][]string) {
	widths := c.columnWidths(least, rows)
	for _, row := range rows {
		last := len(row) - 1
		for i, cell := range row[:last] {
			fmt.Fprintf(c.Out, "%-*s ", widths[i], c.Escape(cell))
		}
		fmt.Fprintln(c.Out, c.Escape(row[last]))
	}
}

func (c *Call) columnWidths(least int, rows [][]string) []int {
	widths := slices.Repeat([]int{least}, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], len(c.Escape(cell)))
		}
	}
	return widths
}
