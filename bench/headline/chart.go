//go:build linux

package main

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

// chart has a panel of horizontal bars for each figure, in two columns.
type chart struct {
	*results
	title   string
	figures []figure
	systems []string
}

func (r *results) charts() map[string]chart {
	return map[string]chart{
		"throughput": {r, "Messages of 1 KiB per second, one client (higher is better)", throughputFigures(), peers},
		"latency":    {r, "Acknowledgement latency at 1,000 messages/s (lower is better)", latencyFigures, append(slices.Clone(peers), floor)},
	}
}

const (
	margin, header         = 16, 74
	panelWidth, lineHeight = 430, 18
	valueWidth             = 64
)

var colors = map[string]string{barnabas: "#2f81f7", floor: "#d8dee4"}

func (c chart) svg() string {
	var b strings.Builder
	panelHeight := (len(c.systems) + 2) * lineHeight
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="12" fill="#1f2328">
<title>%[3]s</title>
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%[4]d" y="26" font-size="16" font-weight="bold">%[3]s</text>
<text x="%[4]d" y="45" fill="#59636e">Bars are medians and lines are ranges. Each panel has its own scale, from zero.</text>
`, 2*(panelWidth+margin), header+(len(c.figures)+1)/2*panelHeight-margin, html.EscapeString(c.title), margin)
	for i, f := range c.figures {
		fmt.Fprintf(&b, "<g transform=\"translate(%d %d)\">\n", margin+i%2*panelWidth, header+i/2*panelHeight)
		c.panel(&b, f)
		b.WriteString("</g>\n")
	}
	return b.String() + "</svg>\n"
}

func (c chart) panel(b *strings.Builder, f figure) {
	var labelWidth, largest float64
	for _, system := range c.systems {
		labelWidth = max(labelWidth, float64(7*len(system)+4))
		if _, _, high := c.cell(f.workload, system).spread(f.metric); high > largest {
			largest = high
		}
	}
	x := func(v float64) float64 { return labelWidth + v/largest*(panelWidth-labelWidth-valueWidth) }
	fmt.Fprintf(b, "<text font-weight=\"bold\">%s</text>\n", html.EscapeString(f.title))
	for i, system := range c.systems {
		cell, y := c.cell(f.workload, system), (i+1)*lineHeight
		low, median, high := cell.spread(f.metric)
		fmt.Fprintf(b, `<text y="%d">%s</text>`, y, system)
		if math.IsNaN(median) {
			fmt.Fprintf(b, "<text x=\"%.1f\" y=\"%d\">%s</text>\n", labelWidth, y, cell.format(f.metric))
			continue
		}
		fmt.Fprintf(b, `<rect x="%.1f" y="%d" width="%.1f" height="13" fill="%s"/>`, labelWidth, y-11, x(median)-labelWidth, cmp.Or(colors[system], "#9aa5b1"))
		fmt.Fprintf(b, `<path d="M%.1f %d.5H%.1f" stroke="#1f2328"/>`, x(low), y-5, x(high))
		fmt.Fprintf(b, "<text x=\"%.1f\" y=\"%d\">%s</text>\n", x(high)+5, y, number(median))
	}
}
