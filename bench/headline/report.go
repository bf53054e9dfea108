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
// The kinds of run have no section in common.
func render(path string) error {
	r, err := readResults(path)
	if err != nil {
		return err
	}
	if r.Secure {
		return r.renderSecure()
	}
	if r.Sustained {
		return r.renderSustained()
	}
	r.deriveReplicatedFloor()
	for name, c := range r.charts() {
		err = errors.Join(err, os.WriteFile("docs/reference/performance/"+name+".svg", []byte(c.svg()), 0o644))
	}
	timeline := r.timeline("sustained", "Longest acknowledgement in each second, RF 3 at 20 MB/s (lower is better)")
	err = errors.Join(err, os.WriteFile("docs/reference/performance/sustained.svg", []byte(timeline), 0o644))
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

// deriveReplicatedFloor adds up three writes and two transfers to followers.
func (r *results) deriveReplicatedFloor() {
	build := r.cell("rf3", barnabas).Build
	if r.cell("plain", floor).Build != build || r.cell("consume", floor).Build != build {
		return
	}
	cost := 3*r.cell("plain", floor).median(cpuPerRecord) + 2*r.cell("consume", floor).median(cpuPerRecord)
	r.Cells = append(r.Cells, &cell{Workload: "rf3", System: floor, Rounds: []sample{{cpuPerRecord: cost}}})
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
	cpu := [][]string{{"Workload", barnabas, kafka3, kafka4, "Floor", "Barnabas / 3.9.1"}}
	var cpuFigures []figure
	for _, w := range titled(cpuSuite, clusterSuite) {
		f := figure{w.title, w.name, cpuPerRecord}
		cpuFigures = append(cpuFigures, f)
		cpu = append(cpu, append(r.row(f, barnabas, kafka3, kafka4, floor), ratio(r.relative(w.name, kafka3, cpuPerRecord))))
	}
	return map[string]string{
		"end-to-end": r.bySystem(clusterSystems,
			figure{"One group: p50, ms", "one-group", p50}, figure{"p99, ms", "one-group", p99},
			figure{"Machine idle, %", "one-group", idleShare},
			figure{"Ten groups: p50, ms", "ten-groups", p50}, figure{"p99, ms", "ten-groups", p99},
			figure{"Machine idle, %", "ten-groups", idleShare}),
		"fsync": r.bySystem(clusterSystems,
			figure{"Records/s", "rf3-fsync", rate}, figure{"CPU per record, µs", "rf3-fsync", cpuPerRecord}),
		"quiet": r.bySystem([]string{barnabas, kafka3, kafka4},
			figure{"CPU per record, µs", "quiet", cpuPerRecord}, figure{"Largest broker, MB", "quiet", resident}),
		"sustained": r.bySystem(clusterSystems, figure{"p50, ms", "sustained", p50}, figure{"p99, ms", "sustained", p99}, figure{"p99.9, ms", "sustained", p999},
			figure{"Maximum, ms", "sustained", longest}, figure{"Broker CPU, µs", "sustained", cpuPerRecord},
			figure{"Machine CPU, µs", "sustained", machinePerRecord}, figure{"Machine idle, %", "sustained", idleShare}) +
			"\n![Longest acknowledgement in each second](performance/sustained.svg)\n",
		"distance": r.bySystem([]string{barnabas, kafka3}, figure{"p50, ms", "distance-10ms", p50},
			figure{"p99, ms", "distance-10ms", p99}, figure{"Records/s", "distance-10ms-rate", rate}),
		"recovery": r.bySystem(clusterSystems, figure{"p99 alone, ms", "trickle", p99}, figure{"p99 beside the catch-up, ms", "catch-up", p99},
			figure{"Maximum, ms", "catch-up", longest}, figure{"Catch-up, ms", "catch-up", elapsed}, figure{"Failover, ms", "failover", elapsed}),
		"environment": r.environmentTable(),
		"cpu":         table(cpu) + r.builds(barnabas, cpuFigures),
		"throughput":  r.bySystem(peers, throughputFigures()...),
		"latency":     r.bySystem(append(slices.Clone(peers), floor), latencyFigures...),
		"replay": r.bySystem(peers[:2], figure{"p99 alone, ms", "replay", p99Alone}, figure{"p99 beside the replay, ms", "replay", p99},
			figure{"Floor, ms", "replay", p99Floor}, figure{"Replay, MB/s", "replay", replayRate}, figure{"Disk reads, MB/s", "replay", diskRate}),
		"restart": r.bySystem(peers[:2], figure{"Longest wait, ms", "restart", elapsed}),
		"footprint": r.bySystem([]string{barnabas, kafka3, kafka4, jetStream, rabbitClassic, activeMQ},
			figure{"Startup, ms", "startup", elapsed}, figure{"Idle, MB", "startup", resident},
			figure{"After produce and consume, MB", "memory-mixed", resident}, figure{"After compaction and 1,000 producers, MB", "memory-final", resident}),
		"scrape": r.bySystem([]string{withMetrics}, figure{"Idle, MB", "startup", resident}, figure{"After a scrape, MB", "startup", scraped},
			figure{"CPU per later scrape, ms", "startup", scrapeCPU}),
		"overhead": r.bySystem([]string{withACLs, withMetrics}, figure{"Produce, %", "overhead-produce", overhead}, figure{"Fetch, %", "overhead-fetch", overhead}),
	}
}

func (r *results) environmentTable() string {
	rows := [][]string{{"Last full run", "`make bench`, " + minutes(r.Seconds)}}
	rows = append(rows, r.Environment...)
	rows = append(rows, []string{"Build", r.pageBuild()})
	return table(rows)
}

func minutes(seconds int) string { return fmt.Sprintf("%d min %d s", seconds/60, seconds%60) }

// relative divides Barnabas' median by another system's.
func (r *results) relative(workload, system string, m metric) float64 {
	return r.cell(workload, barnabas).median(m) / r.cell(workload, system).median(m)
}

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

// warmingMark is explained at the top of the page.
const warmingMark = "†"

func table(rows [][]string) (text string) {
	for i, row := range rows {
		text += "| " + strings.Join(row, " | ") + " |\n"
		if i == 0 {
			text += strings.Repeat("|---", len(row)) + "|\n"
		}
	}
	return text
}

func (c *cell) mark() string {
	if c.StillWarming {
		return warmingMark
	}
	return ""
}

// format returns the median and the range.
func (c *cell) format(m metric) string {
	if c.Error != "" {
		return "failed"
	}
	low, median, high := c.spread(m)
	if len(c.Rounds) < 2 || math.IsNaN(median) {
		return number(median) + c.mark()
	}
	to := "–"
	if low < 0 {
		to = " to "
	}
	return fmt.Sprintf("%s%s (%s%s%s)", number(median), c.mark(), number(low), to, number(high))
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

func ratio(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return fmt.Sprintf("%.2f", v)
}
