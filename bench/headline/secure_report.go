//go:build linux

package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// secureFigures are the rows of the secure cluster's table.
var secureFigures = []figure{
	{"Produce 1 KiB in 16 KiB batches: records/s", "produce", rate},
	{"Transactions of four producers over ten partitions: per second", "transactions", rate},
	{"Connect, log in and send one record: CPU, µs", "connect", cpuPerRecord},
	{"End to end at 200 records/s: p50, ms", "end-to-end", p50},
	{"End to end: p99, ms", "end-to-end", p99},
	{"Idle node, after those: % of a core", "idle", coreShare},
	{"Idle node: memory, MB", "idle", resident},
	{"Kafka Streams, exactly once, over 100 partitions: records/s", "streams", rate},
	{"Kafka Streams at 200 records/s, from input to committed output: p50, ms", "streams", p50},
	{"Kafka Streams: p99, ms", "streams", p99},
}

const methodPage = "bench/README.md"

func (r *results) renderSecure() error {
	section := r.secureTable() + "\n" + r.secureEnvironment("bench-secure", secureResultsName)
	return errors.Join(
		replaceSections(performancePage, map[string]string{"secure": section}),
		replaceSections(methodPage, map[string]string{"calibration": r.calibration()}))
}

func (r *results) secureTable() string {
	return r.byFigure([]string{barnabas, noFsync, slowDisk, kafka4, previous, previousFsync}, secureFigures...)
}

// calibration is about the harness and the disk, and how close the broker comes to that disk.
func (r *results) calibration() string {
	return strings.Join([]string{
		r.injectorCost(),
		"Making one append to each of many files durable, in ms:\n",
		r.appendTimes(),
		"The disk's *floor* is the records/s of a program that only appends and fsyncs three copies of the same batches. " +
			"A producer has at most five batches of a partition in flight, so one fsync can cover no more. " +
			"The last two rows write a single file for each node.\n",
		r.byFigure([]string{floor, slowFloor},
			figure{"3 × 48 files, an fsync for each batch", "disk-files", rate},
			figure{"3 × 48 files, an fsync for five batches", "disk-files-pipelined", rate},
			figure{"3 journals, an fsync for 48 batches", "disk-journal", rate},
			figure{"3 journals, an fsync for 5 × 48 batches", "disk-journal-pipelined", rate}),
		"What fsync costs, as ratios of medians:\n",
		r.fsyncRatios(),
	}, "\n")
}

// byFigure has a column for each of the systems that ran.
func (r *results) byFigure(systems []string, figures ...figure) string {
	systems = slices.DeleteFunc(systems, func(system string) bool {
		return !slices.ContainsFunc(r.Cells, func(c *cell) bool { return c.System == system })
	})
	if len(systems) == 0 {
		return "Not measured.\n"
	}
	rows := [][]string{secureHeader(systems)}
	for _, f := range figures {
		rows = append(rows, r.row(f, systems...))
	}
	return table(rows)
}

func secureHeader(systems []string) []string {
	header := []string{""}
	for _, system := range systems {
		if slices.Contains(defaultSystems, system) {
			system += ", defaults"
		}
		header = append(header, system)
	}
	return header
}

// quotient divides the medians of two cells. A JVM that is still warming up gives no ratio, since it would flatter Barnabas.
func quotient(a, b *cell, m metric) string {
	if b.StillWarming {
		return notEstablished
	}
	return ratio(a.median(m) / b.median(m))
}

func (r *results) fsyncRatios() string {
	row := func(title, workload string, m metric, base, slowBase *cell) []string {
		return []string{title, quotient(r.cell(workload, barnabas), base, m), quotient(r.cell(workload, slowDisk), slowBase, m)}
	}
	toSystem := func(title, workload string, m metric, system string) []string {
		base := r.cell(workload, system)
		return row(title, workload, m, base, base)
	}
	toFloor := func(title, workload string) []string {
		return row(title, "produce", rate, r.cell(workload, floor), r.cell(workload, slowFloor))
	}
	return table([][]string{
		secureHeader([]string{barnabas, slowDisk}),
		toSystem("Produced records/s, against no fsync", "produce", rate, noFsync),
		toSystem("Produced records/s in these short rounds, against Kafka without fsync", "produce", rate, kafka4),
		toFloor("Produced records/s, against the floor with an fsync for each batch", "disk-files"),
		toFloor("Produced records/s, against the floor with an fsync for five batches", "disk-files-pipelined"),
		toSystem("Transactions per second, against no fsync", "transactions", rate, noFsync),
	})
}

func (r *results) injectorCost() string {
	kept := func(workload string) string {
		return quotient(r.cell(workload, injectorAlone), r.cell(workload, barnabas), rate)
	}
	return fmt.Sprintf("The injector of the 2 ms adds %s ms to a call on an idle machine. Set to no delay, it adds %s ms, "+
		"and leaves %s of the records/s and %s of the transactions per second.\n",
		number(r.cell("injector", slowFloor).median(elapsed)), number(r.cell("injector", floor).median(elapsed)),
		kept("produce"), kept("transactions"))
}

func (r *results) appendTimes() string {
	row := func(title, workload, system string) []string {
		c := r.cell(workload, system)
		return []string{title, c.format(syncInTurn), c.format(syncAtOnce), c.format(syncFileSystem), c.format(syncOneFile)}
	}
	return table([][]string{
		{"", "`fdatasync` in turn", "16 at once", "One `syncfs`", "The same bytes in one file"},
		row("10 files, 1 KiB", "disk-append-10", floor),
		row("48 files, 16 KiB", "disk-append-48", floor),
		row("10 files, 1 KiB, + 2 ms", "disk-append-10", slowFloor),
		row("48 files, 16 KiB, + 2 ms", "disk-append-48", slowFloor),
	})
}

func (r *results) secureEnvironment(target, samples string) string {
	// There are several of each after -update.
	var builds, warmUps []string
	for _, c := range r.Cells {
		builds = append(builds, c.Build)
		if isKafka(c.System) {
			warmUps = append(warmUps, minutes(c.WarmUpSeconds))
		}
	}
	distinct := func(all []string) string {
		slices.Sort(all)
		return strings.Join(slices.Compact(all), "; ")
	}
	rows := [][]string{{"Last full run", "`make " + target + "`, " + minutes(r.Seconds)}}
	rows = append(rows, r.Environment...)
	return table(append(rows,
		[]string{"Build", distinct(builds)},
		[]string{"Kafka's warm-up", distinct(warmUps)},
		[]string{"Samples", fmt.Sprintf("[%s](performance/%[1]s)", samples)}))
}
