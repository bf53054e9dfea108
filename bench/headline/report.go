//go:build linux

package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const performancePage = "docs/reference/performance.md"

var peers = []string{barnabas, kafka3, kafka4, jetStream, rabbitClassic, rabbitLog, activeMQ}

// render writes the charts, and the sections between <!-- bench:NAME --> and <!-- /bench -->.
func render(path string) error {
	r, err := readResults(path)
	if err != nil {
		return err
	}

	for name, c := range r.charts() {
		err = errors.Join(err, os.WriteFile("docs/reference/performance/"+name+".svg", []byte(c.svg()), 0o644))
	}
	return errors.Join(err, replaceSections(performancePage, r.sections()))
}

func replaceSections(path string, sections map[string]string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for name, text := range sections {
		at := regexp.MustCompile(`(?s)<!-- bench:` + name + ` -->\n(.*?)<!-- /bench -->`).FindSubmatchIndex(page)
		if at == nil {
			return fmt.Errorf("%s has no section bench:%s", path, name)
		}
		page = slices.Concat(page[:at[2]], []byte("\n"+text+"\n"), page[at[3]:])
	}
	return os.WriteFile(path, page, 0o644)
}

func titled(suites ...suite) (workloads []workload) {
	for _, s := range suites {
		workloads = append(workloads, s.workloads...)
	}
	return slices.DeleteFunc(workloads, func(w workload) bool { return w.title == "" })
}

// figure is one metric of one workload.
type figure struct {
	title, workload string
	metric          metric
}

func throughputFigures() (figures []figure) {
	for _, w := range titled(peerSuite) {
		figures = append(figures, figure{w.title, w.name, rate})
	}
	return append(figures, figure{"Consume", "batch", consumeRate})
}

var latencyFigures = []figure{{"p50, ms", "latency", p50}, {"p99, ms", "latency", p99}}

func (r *results) sections() map[string]string {
	return map[string]string{
		"environment": r.environmentTable(),
		"throughput":  r.bySystem(peers, throughputFigures()...),
		"latency":     r.bySystem(append(slices.Clone(peers), floor), latencyFigures...),
		"footprint": r.bySystem([]string{barnabas, kafka3, kafka4, jetStream, rabbitClassic, activeMQ},
			figure{"Startup, ms", "startup", elapsed}, figure{"Idle, MB", "startup", resident}),
	}
}

func (r *results) environmentTable() string {
	rows := [][]string{{"Last full run", "`make bench`, " + minutes(r.Seconds)}}
	rows = append(rows, r.Environment...)
	rows = append(rows, []string{"Build", r.pageBuild()})
	return table(rows)
}

func minutes(seconds int) string { return fmt.Sprintf("%d min %d s", seconds/60, seconds%60) }

func (r *results) row(f figure, systems ...string) []string {
	row := []string{f.title}
	for _, system := range systems {
		row = append(row, r.cell(f.workload, system).format(f.metric))
	}
	return row
}

func (r *results) bySystem(systems []string, figures ...figure) string {
	rows := [][]string{{""}}
	for _, system := range systems {
		rows = append(rows, []string{system})
	}
	for _, f := range figures {
		for i, text := range r.row(f, systems...) {
			rows[i] = append(rows[i], text)
		}
	}
	return table(rows) + r.builds(systems[0], figures)
}

func table(rows [][]string) (text string) {
	for i, row := range rows {
		text += "| " + strings.Join(row, " | ") + " |\n"
		if i == 0 {
			text += strings.Repeat("|---", len(row)) + "|\n"
		}
	}
	return text
}

// format returns the median and the range.
func (c *cell) format(m metric) string {
	if c.Error != "" {
		return "failed"
	}
	low, median, high := c.spread(m)
	if len(c.Rounds) < 2 || math.IsNaN(median) {
		return number(median)
	}
	return fmt.Sprintf("%s (%s–%s)", number(median), number(low), number(high))
}

// number rounds to about three significant digits.
func number(v float64) string {
	switch size := math.Abs(v); {
	case math.IsNaN(v):
		return "–"
	case size >= 999_500:
		return number(v/1e6) + "M"
	case size >= 10_000:
		return number(v/1e3) + "k"
	case size >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case size >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	case size >= 1:
		return strconv.FormatFloat(v, 'f', 2, 64)
	}
	return strconv.FormatFloat(v, 'f', 3, 64)
}
