//go:build linux

package main

import (
	"fmt"
	"math"
	"strings"
)

var lineColors = map[string]string{barnabas: colors[barnabas], kafka3: "#9aa5b1", kafka4: "#d1843b"}

// timeline draws the longest wait in each second of a workload's first round.
func (r *results) timeline(workload, title string) string {
	const left, top, width, height, decades = 70, 70, 780, 250, 4
	series, seconds := map[string][]float64{}, 2
	for _, system := range clusterSystems {
		for rounds := r.cell(workload, system).Rounds; len(rounds) > 0; {
			ms, ok := rounds[0][inSecond(len(series[system]))]
			if !ok {
				break
			}
			series[system] = append(series[system], ms)
		}
		seconds = max(seconds, len(series[system]))
	}
	x := func(second int) float64 { return left + width*float64(second)/float64(seconds-1) }
	y := func(ms float64) float64 { return top + height*(1-min(max(math.Log10(ms), 0), decades)/decades) }
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="Helvetica, Arial, sans-serif" font-size="12" fill="#1f2328">
<title>%[3]s</title>
<rect width="100%%" height="100%%" fill="#fff"/>
<text x="%[4]d" y="26" font-size="16" font-weight="bold">%[3]s</text>
`, 2*(panelWidth+margin), top+height+36, title, margin)
	for decade := range decades + 1 {
		ms := math.Pow10(decade)
		fmt.Fprintf(&b, `<path d="M%d %.1fh%d" stroke="#d8dee4"/><text x="%d" y="%.1f" text-anchor="end">%.0f ms</text>`+"\n", left, y(ms), width, left-6, y(ms)+4, ms)
	}
	for second := 0; second < seconds; second += 10 {
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="middle">%d s</text>`+"\n", x(second), top+height+18, second)
	}
	for i, system := range clusterSystems {
		fmt.Fprintf(&b, `<text x="%d" y="48" font-weight="bold" fill="%s">%s</text><polyline fill="none" stroke-width="2" stroke="%[2]s" points="`, left+110*i, lineColors[system], system)
		for second, ms := range series[system] {
			fmt.Fprintf(&b, "%.1f,%.1f ", x(second), y(ms))
		}
		b.WriteString("\"/>\n")
	}
	return b.String() + "</svg>\n"
}
