//go:build linux

package main

import (
	"errors"
	"strings"
)

func (r *results) renderSustained() error {
	// The latency rounds have no warm-up of their own, and take their rate from those with default batches.
	for _, kafka := range []string{kafka4, kafkaFsync} {
		if r.cell("default-batches", kafka).StillWarming {
			r.cell("half-rate", kafka).StillWarming = true
		}
	}

	section := r.sustainedTable() + "\n" + r.secureEnvironment("bench-sustained", sustainedResultsName)
	return errors.Join(
		replaceSections(performancePage, map[string]string{"perf-test": section}),
		replaceSections("README.md", map[string]string{"headline": r.headline()}))
}

func (r *results) sustainedTable() string {
	halfRate := "Acknowledgement at " + number(r.halfOfKafkasRate()) + " records/s, half of Kafka's rate: "
	return r.byFigure([]string{barnabas, noFsync, kafkaFsync, kafka4, previousFsync, previous, floor},
		figure{"Default batches: records/s", "default-batches", rate},
		figure{"Default batches: CPU per record, µs", "default-batches", cpuPerRecord},
		figure{"Default batches: cores busy, %", "default-batches", coresBusy},
		figure{"Default batches: disk busy, %", "default-batches", diskBusy},
		figure{"Batches of 128 KiB: records/s", "large-batches", rate},
		figure{"Batches of 128 KiB: CPU per record, µs", "large-batches", cpuPerRecord},
		figure{"Consume: records/s", "consume", rate},
		figure{"Consume: CPU per record, µs", "consume", cpuPerRecord},
		figure{halfRate + "p50, ms", "half-rate", p50},
		figure{halfRate + "p99, ms", "half-rate", p99},
		// A higher rate means that the client was catching up, which inflates the latencies.
		figure{"The records/s in those rounds", "half-rate", rate},
		figure{"Peak memory of a node, MB", "half-rate", peakResident})
}

func (r *results) sustainedRatios() string {
	row := func(title, workload string, m metric, system string) []string {
		base := r.cell(workload, system)
		return []string{title, quotient(r.cell(workload, barnabas), base, m), quotient(r.cell(workload, noFsync), base, m)}
	}
	return table([][]string{
		secureHeader([]string{barnabas, noFsync}),
		row("Default batches: records/s, against Kafka", "default-batches", rate, kafka4),
		row("Default batches: records/s, against Kafka with fsync", "default-batches", rate, kafkaFsync),
		row("Batches of 128 KiB: records/s, against Kafka", "large-batches", rate, kafka4),
		row("Batches of 128 KiB: records/s, against Kafka with fsync", "large-batches", rate, kafkaFsync),
		row("Batches of 128 KiB: records/s, against the floor", "large-batches", rate, floor),
		row("Batches of 128 KiB: CPU per record, against Kafka", "large-batches", cpuPerRecord, kafka4),
	})
}

// headline is the README's table, with the text that depends on it.
func (r *results) headline() string {
	systems := []string{barnabas, kafkaFsync, noFsync, kafka4}
	rows := [][]string{{"", barnabas + ", fsync (default)", kafkaFsync, noFsync, kafka4 + ", no fsync (default)"}}
	for _, f := range []figure{
		{"Records a second", "default-batches", rate},
		{"Acknowledgement p99 at " + number(r.halfOfKafkasRate()) + " records/s, ms", "half-rate", p99},
		{"Peak memory of a node, MB", "half-rate", peakResident},
	} {
		row := []string{f.title}
		for _, system := range systems {
			c := r.cell(f.workload, system)
			// Below that rate, a latency is only the time in the client's buffer.
			if f.metric == p99 && c.median(rate) < 0.95*r.halfOfKafkasRate() {
				row = append(row, "cannot keep that rate")
				continue
			}
			row = append(row, c.withoutRange(f.metric))
		}
		rows = append(rows, row)
	}

	text := table(rows)
	if strings.Contains(text, warmingMark) {
		text += "\n† Kafka's rounds had not settled, so it may be faster than this, and no ratio is claimed.\n"
	}
	return text
}

// withoutRange returns a cell's median, with its mark if that is not established.
func (c *cell) withoutRange(m metric) string {
	if m == peakResident {
		return c.format(m)
	}
	return number(c.median(m)) + c.mark()
}
