//go:build bench

package bench

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// fsyncRow is one way in which records reach a cluster.
type fsyncRow struct {
	name    string
	slow    bool // it runs only if a pattern selects it
	noKafka bool // Kafka 4.4 lacks the feature or rejects the client
	// prepare does what is not measured, and returns what runs one round.
	prepare func(*contender) (round func() []figure)
}

// fsyncRun is what the systems of one run share. The test's goroutine owns it and its contenders.
type fsyncRun struct {
	t          *testing.T
	round      time.Duration
	disk       blockDevice
	contenders []*contender
	clients    map[string]*roundsClient // by name, once they are started
	afterRow   []func()
}

// TestCostOfFsync runs each row on each system in turn, and prints it as soon as its pairs are complete.
func TestCostOfFsync(t *testing.T) {
	run := &fsyncRun{
		t: t, round: time.Duration(positiveSetting(t, "BARNABAS_BENCH_ROUND_MS", 400)) * time.Millisecond,
		disk: deviceOf(t, t.TempDir()), clients: map[string]*roundsClient{},
	}
	if os.Getenv("BARNABAS_BENCH_KEEP") != "" {
		keepTempDirs(t, filepath.Dir(run.disk.dir))
	}
	pairs := positiveSetting(t, "BARNABAS_BENCH_PAIRS", 1)
	rows := selectRows(t, slices.Concat(clientRows(), featureRows, manyPartitionRows), func(row fsyncRow) (string, bool) { return row.name, row.slow })

	names := strings.Fields(os.Getenv("BARNABAS_BENCH_SYSTEMS"))
	if len(names) == 0 {
		names = []string{real.Binary(t) + ":no-fsync", real.Binary(t) + ":fsync"}
	}
	for _, name := range names {
		run.contenders = append(run.contenders, newContender(run, name))
	}

	if iops := positiveSetting(t, "BARNABAS_BENCH_IOPS", 0); iops > 0 {
		run.disk.checkWriteLimit(iops)
		for _, c := range run.contenders {
			c.iops = iops
		}
	}

	printFsyncHeader(names)
	for _, row := range rows {
		began := time.Now()
		results := run.alternate(row, pairs)
		printFsyncRow(row.name, results, time.Since(began))
	}
}

// keepTempDirs saves the parent of the test's directories from its removal, which can take longer than the run.
func keepTempDirs(t testing.TB, parent string) {
	t.Cleanup(func() {
		fixture.Check(t, os.Rename(parent, parent+"-kept"))
		t.Logf("the nodes' files are in %s-kept", parent)
	})
}

// positiveSetting is setting, but a mistyped value fails the test.
func positiveSetting(t testing.TB, name string, fallback int) int {
	if text := os.Getenv(name); text != "" && setting(name, 0) <= 0 {
		t.Fatalf("%s = %q, want a positive whole number", name, text)
	}
	return setting(name, fallback)
}

// selectRows returns the rows that ROWS matches, or without it those that are not optional.
func selectRows[Row any](t testing.TB, all []Row, describe func(Row) (name string, optional bool)) []Row {
	pattern := os.Getenv("BARNABAS_BENCH_ROWS")
	selected, err := regexp.Compile(pattern)
	if err != nil {
		t.Fatalf("ROWS is no regular expression: %v", err)
	}

	rows := slices.DeleteFunc(slices.Clone(all), func(row Row) bool {
		name, optional := describe(row)
		return !selected.MatchString(name) || optional && pattern == ""
	})
	if len(rows) == 0 {
		t.Fatalf("ROWS = %q matches no row; bench/README.md lists them", pattern)
	}
	return rows
}

// alternate returns the figures of a row by system and pair. A system that cannot run the row has none.
func (r *fsyncRun) alternate(row fsyncRow, pairs int) [][][]figure {
	turns := make([]func() []figure, len(r.contenders))
	for i, c := range r.contenders {
		if !c.isKafka() || !row.noKafka {
			turns[i] = row.prepare(c)
		}
	}

	results := make([][][]figure, len(r.contenders))
	for pair := range pairs {
		for i, figures := range runPair(pair, turns) {
			if figures != nil {
				results[i] = append(results[i], figures)
			}
		}
	}

	for _, release := range r.afterRow {
		release()
	}
	r.afterRow = nil
	return results
}
